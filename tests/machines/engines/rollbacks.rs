//! The old binary works until the new version is finalized, and an operator can hold the finalization.

use std::panic::resume_unwind;

use raftbare::NodeId;
use raftbare::replica::{Problem, Trouble};
use raftbare_service::engine::{Error, Obstacle, RollbackWindow, version_in_snapshot};
use raftbare_sim::service::cluster::{Binary, Thread};

use crate::fleet::{DOWNGRADE, Downgrade, FATAL, Fleet, POISON, version};

/// Returns a cluster of version 0 with one write. Its log is limited to 100 entries.
fn old_cluster() -> Fleet {
    let mut fleet = Fleet::with([version(0); 3], |it| {
        it.options.driver.replica.snapshot_after = 100;
        it.has_checksums = true;
    });
    write(&mut fleet, 1);
    fleet.settle();
    fleet
}

/// Returns an [`old_cluster`] in which all nodes run version 1, and only node 3 holds it.
fn held_cluster() -> Fleet {
    let mut fleet = old_cluster();
    fleet.host(3).config.holds_upgrades = true;
    deploy(&mut fleet, &[1, 2, 3], version(1));
    fleet
}

fn faulty(number: u32) -> Binary {
    Binary {
        panics: true,
        ..version(number)
    }
}

fn deploy(fleet: &mut Fleet, ids: &[u64], binary: Binary) {
    ids.iter().for_each(|id| fleet.deploy(*id, binary));
    fleet.pass(4_000);
}

/// Writes commands, which must get version 0.
#[track_caller]
fn write(fleet: &mut Fleet, count: u8) {
    for number in 0..count {
        assert_eq!(fleet.write(1, 0, number), Ok(0));
    }
}

/// Checks that no node has stored anything new, and that the old binary finds this many writes.
#[track_caller]
fn roll_back(fleet: &mut Fleet, writes: usize) {
    assert_eq!([1, 2, 3].map(|id| stored(fleet, id)), [0; 3]);
    deploy(fleet, &[1, 2, 3], version(0));
    assert_eq!(fleet.settle().len(), writes);
}

fn stored(fleet: &Fleet, id: u64) -> u32 {
    version_in_snapshot(&fleet.hosts[&id].disk.snapshot).unwrap_or(0)
}

fn troubles(fleet: &Fleet, id: u64) -> Vec<Trouble> {
    let trouble = |it| match it {
        Problem::Troubled { trouble, .. } => Some(trouble),
        _ => None,
    };
    fleet.problems(id).into_iter().filter_map(trouble).collect()
}

fn finalize(fleet: &mut Fleet, id: u64) -> Result<(), Obstacle> {
    for _ in 0..500 {
        if fleet.call(id, raftbare_service::engine::Engine::finalize_upgrade)? {
            return Ok(());
        }
        fleet.pass(10);
    }
    panic!("the order has no result");
}

fn make_leader(fleet: &mut Fleet, id: u64) {
    let leader = fleet.leader().unwrap();
    let _ = fleet
        .engine(leader)
        .replica_mut()
        .transfer_leadership(NodeId::new(id));
    fleet.pass(2_000);
    assert_eq!(fleet.leader(), Some(id));
}

#[test]
fn a_binary_that_needed_a_donor_stores_nothing_and_is_not_finalized() {
    let mut fleet = old_cluster();
    assert_eq!(fleet.write(1, POISON, 0), Ok(0));
    (1..=3).for_each(|id| deploy(&mut fleet, &[id], faulty(1)));
    assert_eq!(fleet.adoptions, 3);
    write(&mut fleet, 1);
    assert_eq!(troubles(&fleet, 2), [RollbackWindow::REPLAY_FAILED]);
    deploy(&mut fleet, &[1], version(1));
    let order =
        |fleet: &mut Fleet, id| fleet.call(id, raftbare_service::engine::Engine::finalize_upgrade);
    assert_eq!(order(&mut fleet, 2), Err(Obstacle::Halted(NodeId::new(2))));
    assert_eq!(order(&mut fleet, 1), Ok(false));
    fleet.pass(3_000);
    roll_back(&mut fleet, 3);
}

#[test]
fn a_skip_a_request_and_a_threshold_wait_for_the_finalization() {
    let mut fleet = held_cluster();
    fleet.host(2).config.options.driver.snapshot_bytes = Some(1);
    deploy(&mut fleet, &[2], version(1));
    assert_eq!(fleet.write(1, FATAL, 0), Err(Error::Skipped));
    assert!(fleet.engine(3).save_soon());
    write(&mut fleet, 1);
    fleet.settle();
    assert_eq!(fleet.problems(1), []);
    roll_back(&mut fleet, 2);
}

#[test]
fn a_version_that_cannot_replay_the_log_is_not_finalized() {
    let mut fleet = old_cluster();
    write(&mut fleet, 30);
    assert_eq!(fleet.write(1, POISON, 0), Ok(0));
    // The reports arrive before the first commit.
    (1..=3).for_each(|id| fleet.host(id).config.disk_ms = 60);
    deploy(&mut fleet, &[1, 2, 3], faulty(1));
    assert!(matches!(finalize(&mut fleet, 1), Err(Obstacle::Halted(_))));
    roll_back(&mut fleet, 32);
}

#[test]
fn commands_continue_while_the_last_member_catches_up_and_do_not_starve_the_version() {
    let mut fleet = old_cluster();
    fleet.crash(3);
    deploy(&mut fleet, &[1, 2], version(1));
    fleet.deploy(3, version(1));
    fleet.engine(3).set_paused(true);
    fleet.pass(3_000);
    write(&mut fleet, 5);
    let waiting = fleet.begin(1, 1, 0).unwrap();
    fleet.engine(3).set_paused(false);
    for _ in 0..200 {
        fleet.begin(2, 0, 0).unwrap();
        fleet.pass(5);
    }
    assert_eq!(fleet.engine(1).replicated().version(), 1);
    assert_eq!(fleet.answer(1, waiting), Ok(1));
}

#[test]
fn the_report_of_a_member_that_is_being_rolled_back_does_not_count() {
    let mut fleet = old_cluster();
    deploy(&mut fleet, &[1, 2], version(1));
    make_leader(&mut fleet, 1);
    fleet.crash(2);
    deploy(&mut fleet, &[3], version(1));
    write(&mut fleet, 1);
    roll_back(&mut fleet, 2);
}

#[test]
fn the_window_warns_before_it_closes_and_a_donor_reopens_it() {
    let mut fleet = old_cluster();
    deploy(&mut fleet, &[3], version(1));
    write(&mut fleet, 30);
    assert_eq!(troubles(&fleet, 3), []);
    write(&mut fleet, 30);
    assert_eq!(troubles(&fleet, 3), [RollbackWindow::CLOSING]);
    assert!((60..70).contains(&fleet.engine(3).rollback_window_used()));
    // No entry follows the snapshot.
    while stored(&fleet, 3) == 0 {
        write(&mut fleet, 1);
        fleet.pass(200);
    }
    for _ in 0..2 {
        assert_eq!(troubles(&fleet, 3), [RollbackWindow::CLOSED]);
        deploy(&mut fleet, &[3], version(1));
    }
    deploy(&mut fleet, &[3], version(0));
    write(&mut fleet, 1);
    let writes = fleet.settle().len();
    roll_back(&mut fleet, writes);
}

#[test]
fn with_downgrade_a_hold_outlasts_the_log_and_seeds_an_old_binary() {
    DOWNGRADE.set(|it| Some(it.to_vec()));
    let mut fleet = held_cluster();
    fleet.crash(2);
    write(&mut fleet, 250);
    assert_eq!(troubles(&fleet, 1), []);
    deploy(&mut fleet, &[2], faulty(0));
    assert_eq!(fleet.write(1, POISON, 0), Ok(0));
    fleet.pass(3_000);
    assert_eq!(fleet.adoptions, 1);
    write(&mut fleet, 60);
    assert_eq!(fleet.problems(2), []);
    let check = fleet.process(1).control().consistency_check();
    assert!(check.equal_at(NodeId::new(3)) > 250);
    roll_back(&mut fleet, 312);
}

#[test]
fn a_wrong_downgrade_is_reported_and_never_stored() {
    let wrong: [Downgrade; 4] = [
        |it| Some(it.iter().copied().take(10).collect()),
        |it| it.is_empty().then(Vec::new),
        |it| {
            it.is_empty()
                .then(Vec::new)
                .or_else(|| resume_unwind(Box::new(())))
        },
        |_| resume_unwind(Box::new(())),
    ];
    for downgrade in wrong {
        DOWNGRADE.set(downgrade);
        let mut fleet = held_cluster();
        write(&mut fleet, 70);
        assert_eq!(
            troubles(&fleet, 1),
            [RollbackWindow::CLOSING, RollbackWindow::DOWNGRADE_FAILED]
        );
        roll_back(&mut fleet, 71);
        deploy(&mut fleet, &[1, 2, 3], version(1));
        write(&mut fleet, 40);
        deploy(&mut fleet, &[1, 2, 3], version(1));
        assert_eq!(troubles(&fleet, 1)[0], RollbackWindow::CLOSED);
        assert_eq!(fleet.settle().len(), 111);
    }
}

#[test]
fn one_member_holds_under_any_leader_and_any_member_finalizes() {
    for orderer in 1..=3 {
        let mut fleet = held_cluster();
        for id in [3, 2, 1] {
            make_leader(&mut fleet, id);
            write(&mut fleet, 1);
            assert_eq!(fleet.write(orderer, 1, 0), Err(Error::NeedsVersion(1)));
            assert!(fleet.engine(orderer).is_upgrade_held());
            assert_eq!(fleet.problems(orderer), []);
        }
        for _ in 0..2 {
            assert_eq!(finalize(&mut fleet, orderer), Ok(()));
            assert_eq!(fleet.write(3, 1, 0), Ok(1));
            assert!(!fleet.engine(3).is_upgrade_held());
        }
        deploy(&mut fleet, &[1, 2, 3], version(2));
        assert_eq!(fleet.write(3, 1, 0), Ok(1));
    }
}

#[test]
fn a_refused_finalization_request_names_the_member_and_has_no_later_effect() {
    let (mut fleet, node) = (held_cluster(), NodeId::new(2));
    make_leader(&mut fleet, 1);
    deploy(&mut fleet, &[2], version(0));
    for id in 1..=3 {
        assert_eq!(
            finalize(&mut fleet, id),
            Err(Obstacle::NotUpgraded(node, 1))
        );
    }
    deploy(&mut fleet, &[2], version(1));
    fleet.process(2).thread = Thread::Stopped;
    assert_eq!(finalize(&mut fleet, 3), Err(Obstacle::Silent(node)));
    deploy(&mut fleet, &[2], version(1));
    write(&mut fleet, 1);
}

#[test]
fn a_finalization_request_survives_a_leader_change() {
    let mut fleet = held_cluster();
    make_leader(&mut fleet, 1);
    assert_eq!(
        fleet.call(2, raftbare_service::engine::Engine::finalize_upgrade),
        Ok(false)
    );
    make_leader(&mut fleet, 3);
    assert_eq!(fleet.write(1, 0, 0), Ok(1));
}

#[test]
fn a_new_cluster_is_not_held_but_an_old_one_without_writes_is() {
    let start = |number| Fleet::with([version(number); 3], |it| it.holds_upgrades = true);
    (1..=3).for_each(|id| assert_eq!(start(4).write(id, 4, 0), Ok(4)));
    let mut fleet = start(0);
    fleet.settle();
    deploy(&mut fleet, &[1, 2, 3], version(1));
    write(&mut fleet, 1);
}
