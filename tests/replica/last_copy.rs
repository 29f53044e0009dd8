//! A replica seals itself if a leader lacks entries that it has committed, or leads another cluster.

use raftbare::replica::{Problem, ReplicaOptions, SEAL};
use raftbare_tests::values::id;

use crate::site::{Disk, NOBODY, Site, compacting};

/// Only node 1 has the write `PRECIOUS`. Node 2 was rolled back, and has elected a leader with node 3. Node 1 is cut off.
fn rolled_back() -> Site {
    let mut site = Site::new(&[1, 2, 3], compacting(10), 1);
    let older = site.at(2).disk.clone();
    site.cut = [3].into();
    assert!(site.write("PRECIOUS"));
    site.cut = [1].into();
    site.restore(2, older);
    site.run(2_000);
    assert!(site.write("other"));
    site
}

/// Node 1 has also met that leader.
fn contradicted() -> Site {
    let mut site = rolled_back();
    site.cut.clear();
    site.run(500);
    assert_eq!(site.sealed(), [1]);
    site
}

#[test]
fn a_last_copy_outlasts_a_restart_and_later_snapshots() {
    let mut site = contradicted();
    site.reboot(1);
    (0..30).for_each(|_| assert!(site.write("later")));
    site.run(1_000);
    assert!(site.at(1).disk.has("PRECIOUS"));
    assert_eq!(site.sealed(), [1]);
}

#[test]
fn a_runtime_that_exits_at_the_report_has_stored_the_seal() {
    let mut site = rolled_back();
    site.cut.clear();
    let is_contradicted = (0..500).any(|_| {
        site.run(1);
        site.deliver_to(1);
        site.replica(1).node().voted_for() == Some(SEAL)
    });
    assert!(is_contradicted);
    assert_eq!(site.sealed(), NOBODY);
    site.run(1);
    assert_eq!(site.sealed(), [1]);
    assert_eq!(site.at(1).disk.load().voted_for, Some(SEAL));
}

#[test]
fn a_sealed_node_is_recovered_with_its_writes() {
    let mut site = contradicted();
    site.cut = [2, 3].into();
    site.recover(1, &[2, 3]);
    site.run(100);
    site.reboot(1);
    site.run(1_000);
    assert!(site.write("next"));
    assert_eq!(site.at(1).state, "PRECIOUS;next;");
    assert_eq!(site.sealed(), NOBODY);
}

#[test]
fn a_node_that_is_unsealed_too_early_seals_itself_again() {
    let mut site = contradicted();
    site.replica(1).unseal();
    site.run(3_000);
    assert_eq!(site.sealed(), [1]);
    assert!(site.at(1).disk.has("PRECIOUS"));
}

#[test]
fn a_cluster_that_a_stray_leader_has_sealed_goes_on_after_unseal() {
    let [mut real, mut test] =
        [1, 2].map(|seed| Site::new(&[1, 2, 3], ReplicaOptions::default(), seed));
    (0..20).for_each(|_| assert!(real.write("real")));
    for to in [2, 1] {
        let leader = test.leader().unwrap();
        test.replica(leader).transfer_leadership(id(to)).unwrap();
        test.run(100);
    }
    assert!(test.write("test"));
    for _ in 0..200 {
        test.run(1);
        let stray = test.wire.iter().filter(|packet| packet.from == 1);
        real.wire.extend(stray.cloned());
        real.run(1);
    }
    (1..=3).for_each(|node| real.reboot(node));
    real.run(5_000);
    assert_eq!(real.sealed(), [2, 3]);

    (1..=3).for_each(|node| real.replica(node).unseal());
    real.run(5_000);
    assert!(real.write("last"));
    real.run(100);
    assert_eq!(real.at(2).state, "real;".repeat(20) + "last;");
    assert_eq!(real.sealed(), NOBODY);
}

/// Returns a cluster that has grown from node 1 to three voters, and the disk of node 1 from when it was alone.
fn grown() -> (Site, Disk) {
    let mut site = Site::new(&[1], ReplicaOptions::default(), 1);
    assert!(site.write("first"));
    let alone = site.at(1).disk.clone();
    for node in [2, 3] {
        site.start(node);
        site.replica(1).add_member(id(node)).unwrap();
        site.run(700);
    }
    assert!(site.write("PRECIOUS"));
    (site, alone)
}

#[test]
fn the_first_voter_that_leads_alone_again_leaves_one_leader() {
    type Mistake = fn(&mut Site, Disk);
    let restored_from_its_first_backup: Mistake = |site, alone| site.restore(1, alone);
    let recovered_while_the_others_live: Mistake = |site, _| site.recover(1, &[2, 3]);
    let creates_its_cluster_again: Mistake = |site, _| {
        site.start(1);
        site.replica(1).create_cluster(&[id(1)]);
    };
    let mistakes = [
        restored_from_its_first_backup,
        recovered_while_the_others_live,
        creates_its_cluster_again,
    ];
    for (number, mistake) in mistakes.into_iter().enumerate() {
        let (mut site, alone) = grown();
        site.isolate(1, 2_000);
        mistake(&mut site, alone);
        site.run(60_000);
        let serving = (1..=3).filter(|&node| site.write_at(node, "write"));
        assert_eq!(serving.count(), 1, "mistake {number}");
    }
}

#[test]
fn the_first_voter_returns_with_its_intact_store() {
    let (mut site, _) = grown();
    for _ in 0..3 {
        let leader = site.leader().unwrap();
        let _ = site.replica(leader).remove_member(id(1));
        site.run(700);
    }
    let leader = site.leader().unwrap();
    assert!(!site.replica(leader).node().config().contains(id(1)));
    site.replica(leader).add_member(id(1)).unwrap();
    site.run(700);
    assert!(site.replica(leader).node().config().voters.contains(&id(1)));
    assert_eq!(site.sealed(), NOBODY);
}

#[test]
fn a_joiner_with_a_cluster_of_its_own_mixes_no_states() {
    for seed in 0..36 {
        let mut site = Site::new(&[1], ReplicaOptions::default(), seed);
        assert!(site.write("first"));
        site.start(2);
        site.replica(2).create_cluster(&[id(2)]);
        assert!(site.write_at(2, "own"));
        for (node, terms) in [(1, seed % 3), (2, seed / 3 % 3)] {
            for _ in 0..terms {
                site.reboot(node);
                site.run(700);
            }
        }
        if seed / 9 % 2 == 1 {
            site.reboot(2);
        }
        for _ in 0..3 {
            let _ = site.replica(1).add_member(id(2));
            site.run(7_000);
        }
        assert!(
            !site.replica(1).node().config().voters.contains(&id(2)),
            "{seed}"
        );
        assert!(site.write_at(1, "write"), "{seed}");
        assert!(site.at(2).disk.has("own"), "{seed}");
    }
}

#[test]
fn a_recovered_node_keeps_its_writes_if_the_old_members_return() {
    for seed in 0..20 {
        let mut site = Site::new(&[1, 2, 3], compacting(10), seed);
        assert!(site.write("first"));
        site.cut = [2, 3].into();
        site.recover(1, &[2, 3]);
        site.run(100);
        assert!(site.write("PRECIOUS"));
        for _ in 0..seed % 3 {
            site.reboot(1);
            site.run(700);
        }
        (2..=3).for_each(|node| site.reboot(node));
        site.cut.clear();
        site.run(5_000);
        (0..30).for_each(|_| _ = site.write("later"));
        assert!(site.at(1).disk.has("PRECIOUS"), "{seed}");
    }
}

/// Without that vote, the two nodes that are left would have no leader.
#[test]
fn a_node_that_has_lost_data_still_votes() {
    let mut site = Site::new(&[1, 2, 3], ReplicaOptions::default(), 1);
    let older = site.at(2).disk.clone();
    assert!(site.write("PRECIOUS"));
    site.run(100);
    site.restore(2, older);
    site.run(60_000);
    assert!(site.replica(2).problems().eq([Problem::LostData]));
    site.cut = [1].into();
    site.run(5_000);
    assert!(site.write("other"));
    assert_eq!(site.at(3).state, "PRECIOUS;other;");
}
