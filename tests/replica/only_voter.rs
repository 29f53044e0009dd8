//! A cluster that shrinks to one voter, or grows from one, seals no node: nobody has lost data.

use raftbare::NodeOptions;
use raftbare::replica::ReplicaOptions;
use raftbare_sim::random::Random;
use raftbare_tests::values::id;

use crate::site::{NOBODY, Site, compacting};

fn varied_options(seed: u64) -> ReplicaOptions {
    let mut options = ReplicaOptions::default();
    match seed % 4 {
        0 => options.node = NodeOptions::default(),
        1 => options.node.asynchronous_storage = true,
        2 => options = compacting(2),
        _ => {}
    }
    options
}

/// Two nodes have campaigned at once. Much later, the cluster shrinks to the one that has lost, and a fault follows after `ms`.
fn shrink(seed: u64, ms: u64, fault: fn(&mut Site, u64, u64)) {
    let options = [ReplicaOptions::default(), compacting(1)][seed as usize % 2].clone();
    let mut site = Site::new(&[1, 2, 3], options, seed);
    (1..=3).for_each(|node| site.reboot(node));
    site.wire.clear();
    (1..=2).for_each(|node| site.replica(node).handle_timeout());
    site.run(100);
    let leader = site.leader().unwrap();
    assert!(site.write("first"));
    site.run(1_000);
    site.replica(leader).remove_member(id(3)).unwrap();
    site.run(1_000);
    // The settings firmware removes a leader in this way.
    let config = site.replica(leader).node().config();
    let config = config.to_joint_consensus(&[], &[id(leader)]);
    site.replica(leader).propose_config(config).unwrap();
    site.run(ms);
    fault(&mut site, leader, 3 - leader);
    site.run(3_000);
    assert_eq!(site.sealed(), NOBODY, "seed {seed}, after {ms} ms");
    assert!(site.write("last"), "seed {seed}, after {ms} ms");
}

/// The loser must not keep its vote for itself, or it would take its leader for a rival.
#[test]
fn a_cluster_shrinks_to_the_loser_of_an_election() {
    shrink(0, 0, |_, _, _| {});
}

#[test]
fn a_cluster_shrinks_through_a_restart_or_a_partition() {
    for (seed, ms) in (0..2).flat_map(|seed| (0..12).map(move |ms| (seed, ms))) {
        shrink(seed, ms, |site, _, kept| site.reboot(kept));
        shrink(seed, ms, |site, leader, _| site.isolate(leader, 200));
        shrink(seed, ms, |site, leader, _| site.isolate(leader, 2_000));
    }
}

#[test]
fn an_only_voter_crashes_before_it_stores_the_joint_configuration_that_it_has_sent() {
    for seed in 0..120 {
        let mut site = Site::new(&[1], ReplicaOptions::default(), seed);
        assert!(site.write("first"));
        site.start(2);
        if seed % 2 == 0 {
            let mut config = site.replica(1).node().config().clone();
            config.non_voters.insert(id(2));
            site.replica(1).propose_config(config).unwrap();
            site.run(200);
        }
        let older = site.at(1).disk.clone();
        let config = site.replica(1).node().config();
        let mut joint = config.to_joint_consensus(&[id(2)], &[]);
        joint.non_voters.clear();
        site.replica(1).propose_config(joint).unwrap();
        while !site.replica(2).node().config().is_joint_consensus() {
            site.run(1);
        }
        site.wire.clear();
        site.restore(1, older);
        site.replica(2).handle_timeout();
        site.run(seed / 2 % 10);
        match seed / 20 % 3 {
            0 => site.replica(1).handle_timeout(),
            1 => site.reboot(1),
            _ => site.isolate(2, 1_000),
        }
        site.run(3_000);
        assert_eq!(site.sealed(), NOBODY, "seed {seed}");
        assert!(site.write("last"), "seed {seed}");
    }
}

#[test]
fn a_cluster_grows_and_shrinks_through_restarts_and_partitions() {
    for seed in 0..60 {
        let mut site = Site::new(&[1], varied_options(seed), seed);
        (2..=3).for_each(|node| site.start(node));
        let mut random = Random::new(seed);
        for _ in 0..150 {
            let node = 1 + random.below(3);
            match (random.below(10), site.leader()) {
                (0, _) => site.reboot(node),
                (1, _) => site.cut = [node].into(),
                (2, _) => site.cut.clear(),
                (3 | 4, Some(leader)) => _ = site.replica(leader).add_member(id(node)),
                (5..=7, Some(leader)) => _ = site.replica(leader).remove_member(id(node)),
                _ => _ = site.write("x"),
            }
            site.run(*random.pick(&[1, 2, 4, 60, 700]).unwrap());
        }
        site.cut.clear();
        site.run(8_000);
        assert_eq!(site.sealed(), NOBODY, "seed {seed}");
        assert!(site.write("last"), "seed {seed}");
    }
}

/// Four nodes change to any set of voters, mostly to one. Envelopes are lost, repeated, and delayed by any time.
#[test]
fn any_change_with_late_envelopes_seals_no_node() {
    let mut changes_to_one_voter = 0;
    for seed in 0..200 {
        let mut site = Site::new(&[1, 2, 3, 4], varied_options(seed), seed);
        let (mut random, mut late) = (Random::new(seed), Vec::new());
        for _ in 0..300 {
            let node = 1 + random.below(4);
            match (random.below(12), site.leader()) {
                (0, _) => site.reboot(node),
                (1, leader) => site.cut = [leader.unwrap_or(node)].into(),
                (2 | 3, _) => site.cut.clear(),
                (4, _) => site.replica(node).handle_timeout(),
                (5..=8, Some(leader)) => {
                    let mut config = site.replica(leader).node().config().clone();
                    let voters = (1..=4).filter(|&voter| voter == node || random.chance(250));
                    config.new_voters = voters.map(id).collect();
                    let is_alone = config.new_voters.len() == 1;
                    let is_proposed = site.replica(leader).propose_config(config).is_ok();
                    changes_to_one_voter += u32::from(is_alone && is_proposed);
                }
                (9, Some(leader)) => _ = site.replica(leader).transfer_leadership(id(node)),
                _ => _ = site.write("x"),
            }
            for _ in 0..*random.pick(&[1, 2, 4, 8, 60]).unwrap() {
                late.extend(site.wire.iter().filter(|_| random.chance(333)).cloned());
                site.wire.retain(|_| !random.chance(125));
                if !late.is_empty() && random.chance(250) {
                    let at = random.below(late.len() as u64) as usize;
                    site.wire.push(late.swap_remove(at));
                }
                site.run(1);
            }
        }
        site.cut.clear();
        site.run(2_000);
        assert_eq!(site.sealed(), NOBODY, "seed {seed}");
    }
    assert!(changes_to_one_voter > 1_000, "{changes_to_one_voter}");
}
