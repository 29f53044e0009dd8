//! The witness joins and leaves under load, and takes no part in agreements on versions.

use raftbare::NodeId;
use raftbare_service::engine::{Change, Member, NodeInfo};
use raftbare_sim::service::cluster::{SEAT, WITNESS};

use super::site::Site;

/// The change that adds a server or the witness. `SEAT` has the witness's store ID.
fn add(id: u64) -> Change {
    let (address, store) = match id {
        WITNESS => (Member::WITNESS.to_string(), SEAT.store),
        _ => (format!("node-{id}"), id),
    };
    Change::Add { id, address, store }
}

/// Asks node 2 for a change. Checks that it succeeds within a second, while writes go on.
#[track_caller]
fn change(site: &mut Site, change: Change, voters: &[u64]) {
    let request = site.call(2, |engine, now_ms| engine.change_members(change, now_ms));
    let request = request.expect("the engine accepts the request");
    let longest_write_pause_ms = site.pass(1_000);
    assert!(longest_write_pause_ms <= 700, "{longest_write_pause_ms} ms");
    assert_eq!(site.outcomes.get(&(2, request)), Some(&true));
    let config = site.engine(2).replica().node().config();
    assert!(config.voters.iter().map(|id| id.get()).eq(voters.to_vec()));
}

/// Checks that the cluster survives the loss of each of these, one after the other.
#[track_caller]
fn lose_each(site: &mut Site, ids: [u64; 3]) {
    for id in ids {
        site.stop(id);
        assert!(site.pass(2_000) <= 1_500, "without {id}");
        site.start(id);
        site.pass(1_000);
    }
}

#[test]
fn three_servers_become_two_and_a_witness_and_three_again() {
    let mut site = Site::new(1, &[1, 2, 3], |it| {
        it.options().snapshot_after = 30;
        it.options().keep_bytes = 0;
    });
    assert!(site.engine(1).replica().snapshot().is_some());
    change(&mut site, add(WITNESS), &[1, 2, 3, WITNESS]);
    change(&mut site, Change::Remove(3), &[1, 2, WITNESS]);
    site.stop(3);
    assert_eq!(
        site.board.writes, 2,
        "the term, and the probe before the removal"
    );
    lose_each(&mut site, [1, 2, WITNESS]);
    site.start(4);
    change(&mut site, add(4), &[1, 2, 4, WITNESS]);
    change(&mut site, Change::Remove(WITNESS), &[1, 2, 4]);
    site.stop(WITNESS);
    lose_each(&mut site, [1, 2, 4]);
}

#[test]
fn a_witness_replaces_a_server_that_is_dead() {
    let mut site = Site::new(2, &[1, 2, 3], |_| {});
    site.stop(3);
    site.pass(1_000);
    change(&mut site, add(WITNESS), &[1, 2, 3, WITNESS]);
    change(&mut site, Change::Remove(3), &[1, 2, WITNESS]);
    lose_each(&mut site, [1, 2, WITNESS]);
}

#[test]
fn a_dead_server_is_replaced_while_the_witness_stands_in() {
    let mut site = Site::pair(3);
    site.stop(1);
    site.pass(2_000);
    change(&mut site, Change::Remove(1), &[2, WITNESS]);
    site.start(3);
    change(&mut site, add(3), &[2, 3, WITNESS]);
    lose_each(&mut site, [2, 3, WITNESS]);
}

#[test]
fn a_leader_that_is_removed_hands_over_to_the_other_server() {
    let mut site = Site::pair(4);
    change(&mut site, Change::Remove(1), &[2, WITNESS]);
    assert_eq!(site.leader(), Some(2));
}

#[test]
fn the_servers_agree_on_a_version_without_the_witness() {
    let mut site = Site::pair(5);
    for (id, agreed) in [(1, 0), (2, 1)] {
        site.stop(id);
        site.host(id).config.binary.version = 1;
        site.start(id);
        site.pass(4_000);
        assert_eq!(site.engine(id).replicated().version(), agreed);
        let problems: Vec<_> = site.engine(1).problems().collect();
        let waits = raftbare::replica::Problem::NotUpgraded {
            node: NodeId::new(2),
            version: 1,
        };
        assert_eq!(problems, Vec::from_iter((agreed == 0).then_some(waits)));
    }
}

#[test]
fn a_removal_that_would_stop_the_cluster_is_refused_at_any_time_after_a_failure() {
    for (third, failed, removed) in [
        (WITNESS, 2, WITNESS),
        (WITNESS, WITNESS, 2),
        (WITNESS, 2, 1),
        (3, 2, 3),
    ] {
        for after_ms in [0, 1, 60, 400, 1_000, 2_900, 4_000] {
            let mut site = Site::new(after_ms, &[1, 2, third], |_| {});
            site.stop(failed);
            site.pass(after_ms);
            assert_refused(&mut site, removed);
            site.start(failed);
            site.pass(1_000);
            assert_eq!(site.engine(1).replica().node().config().voters.len(), 3);
        }
    }
}

#[test]
fn a_removal_is_refused_if_a_disk_of_an_idle_cluster_hangs() {
    let mut site = Site::new(6, &[1, 2, WITNESS], |it| {
        it.clients.every_ms = 0;
        let (address, store) = ("node-1".into(), 1);
        it.host(1).config.options.about = Some(NodeInfo { address, store });
    });
    site.host(2).config.disk_ms = 1_000_000;
    assert_refused(&mut site, WITNESS);
}

#[test]
fn a_removal_is_refused_if_the_idle_witness_cannot_store() {
    for (removed, is_full) in [(1, true), (2, true), (2, false)] {
        let mut site = Site::pair(7);
        (site.board.is_flash_full, site.board.flash_ms) =
            (is_full, if is_full { 2 } else { 1_000_000 });
        assert_refused(&mut site, removed);
    }
}

#[track_caller]
fn assert_refused(site: &mut Site, id: u64) {
    let request = site.call(1, |it, now_ms| {
        it.change_members(Change::Remove(id), now_ms)
    });
    site.pass(3_500);
    assert_eq!(
        site.outcomes.get(&(1, request.expect("accepted"))),
        Some(&false)
    );
    site.clients.every_ms = 20;
    assert!(site.pass(500) <= 50);
}
