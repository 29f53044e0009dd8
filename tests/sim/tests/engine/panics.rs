//! A command panics, after it has changed the state.

use raftbare::NodeId;
use raftbare::replica::Problem;
use raftbare_service::engine::Error;

use crate::fleet::{FATAL, Fleet, POISON, Program, version};

const BAD: Program = Program {
    version: 0,
    oldest: 0,
    panics: true,
};

fn stalled_at(fleet: &Fleet, id: u64) -> u64 {
    match fleet.problems(id)[..] {
        [Problem::CommandPanicked { index }, ..] => index,
        ref problems => panic!("{problems:?}"),
    }
}

#[test]
fn a_command_at_which_all_members_panic_is_skipped_for_good() {
    let mut fleet = Fleet::new([BAD; 3]);
    for id in [1, 2] {
        fleet.write(id, 0, 0).unwrap();
        assert_eq!(fleet.write(id, POISON, 1), Err(Error::Skipped));
    }
    // The third node has not heard yet that the order is committed.
    (1..=3).for_each(|id| fleet.start(id, version(0)));
    assert_eq!(fleet.settle(), [[0, 0]; 2]);
    assert_eq!(fleet.adoptions, 0);
}

#[test]
fn a_command_that_one_member_has_applied_counts_for_all() {
    let mut fleet = Fleet::new([BAD, BAD, version(0)]);
    assert_eq!(fleet.write(3, POISON, 0), Ok(0));
    assert_eq!(fleet.write(1, 0, 1), Ok(0));
    assert_eq!(fleet.settle(), [[0, 0], [1, 0]]);
    (1..=2).for_each(|id| fleet.start(id, BAD));
    fleet.settle();
    assert_eq!(fleet.adoptions, 2);
}

#[test]
fn while_a_member_is_down_only_an_operator_skips() {
    let mut fleet = Fleet::new([BAD, BAD, version(0)]);
    fleet.settle();
    fleet.running.remove(&3);
    assert_eq!(fleet.write(1, POISON, 0), Err(Error::TimedOut));
    let index = stalled_at(&fleet, 2);
    assert!(!fleet.node(2).engine.order_skip(index + 1));
    assert!(fleet.node(2).engine.order_skip(index));
    assert_eq!(fleet.write(1, 0, 1), Ok(0));
    fleet.start(3, version(0));
    assert_eq!(fleet.settle(), [[1, 0]]);
    assert_eq!(fleet.adoptions, 0);
}

#[test]
fn a_member_that_has_applied_a_skipped_command_takes_the_state_of_another() {
    let mut fleet = Fleet::new([version(0), BAD, BAD]);
    fleet.write(1, POISON, 0).unwrap();
    let cut_off = fleet.running.remove(&1).unwrap();
    fleet.pass(5_000);
    let index = stalled_at(&fleet, 2);
    fleet.node(2).engine.order_skip(index);
    fleet.settle();
    fleet.running.insert(1, cut_off);
    assert!(fleet.settle().is_empty());
    assert_eq!(fleet.adoptions, 1);
}

/// Checks that no node gets past the command, and that a corrected binary brings it back.
fn assert_kept(mut fleet: Fleet, corrected: Program) {
    fleet.pass(10_000);
    let ids: Vec<_> = fleet.running.keys().copied().collect();
    for &id in &ids {
        stalled_at(&fleet, id);
    }
    ids.iter().for_each(|id| fleet.start(*id, corrected));
    assert_eq!(fleet.settle()[0], [7, 0]);
}

#[test]
fn a_new_binary_that_panics_at_an_acknowledged_command_does_not_erase_it() {
    for (pause_ms, later_writes, new) in [(0, 0, 0), (0, 1, 0), (6_000, 1, 0), (0, 1, 1)] {
        let mut fleet = Fleet::new([version(0); 3]);
        fleet.write(1, POISON, 7).unwrap();
        fleet.pass(pause_ms);
        for number in 0..later_writes {
            fleet.write(1, 0, number).unwrap();
        }
        let bad = Program {
            version: new,
            ..BAD
        };
        (1..=3).for_each(|id| fleet.start(id, bad));
        assert_kept(fleet, version(new));
    }
}

#[test]
fn one_member_that_has_restarted_since_a_command_prevents_its_skip() {
    for applier in 1..=3 {
        let mut programs = [BAD; 3];
        programs[applier as usize - 1] = version(0);
        let mut fleet = Fleet::new(programs);
        fleet.write(applier, POISON, 7).unwrap();
        fleet.start(applier, BAD);
        assert_kept(fleet, version(0));
    }
}

#[test]
fn a_command_is_not_skipped_after_the_member_that_applied_it_was_removed() {
    let mut fleet = Fleet::new([BAD, BAD, version(0)]);
    fleet.write(3, POISON, 7).unwrap();
    fleet.running.remove(&3);
    let leader = fleet.node(1).engine.replica_mut();
    leader.remove_member(NodeId::new(3)).unwrap();
    fleet.pass(1_000);
    assert_eq!(fleet.node(1).engine.replica().servers().count(), 1);
    assert_kept(fleet, version(0));
}

#[test]
fn a_member_that_panics_only_when_it_replays_a_command_prevents_its_skip() {
    let mut fleet = Fleet::new([version(0), BAD, BAD]);
    // Node 1 rebuilds its state for the second command, and then panics at the first.
    fleet.node(1).next_state = BAD;
    fleet.write(1, POISON, 7).unwrap();
    let now_ms = fleet.now_ms;
    let node = &mut fleet.node(1).engine;
    node.write(vec![FATAL, 8], now_ms).unwrap();
    let first = node.applied();
    fleet.pass(10_000);
    assert_eq!([1, 2, 3].map(|id| stalled_at(&fleet, id)), [first; 3]);
}

#[test]
fn an_order_to_skip_never_drops_other_writes() {
    for (before, after) in [(0, 0), (1, 0), (1, 2), (0, 2)] {
        let mut fleet = Fleet::new([version(0); 3]);
        let kinds = [vec![0; before], vec![POISON], vec![0; after]].concat();
        for kind in kinds {
            fleet.write(2, kind, 7).unwrap();
        }
        (1..=3).for_each(|id| fleet.start(id, BAD));
        fleet.pass(5_000);
        let index = stalled_at(&fleet, 3);
        assert!(fleet.node(3).engine.order_skip(index));
        if (before, after) == (0, 2) {
            assert_kept(fleet, version(0));
        } else {
            assert_eq!(fleet.settle().len(), before + after);
        }
    }
}

#[test]
fn the_report_of_a_member_with_version_0_1_4_is_no_evidence() {
    let mut fleet = Fleet::new([BAD; 3]);
    fleet.settle();
    fleet.sends_old_frames = Some(3);
    assert_eq!(fleet.write(1, POISON, 7), Err(Error::TimedOut));
    assert_kept(fleet, version(0));
}
