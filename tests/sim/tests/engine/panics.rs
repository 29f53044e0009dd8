//! A command panics, after it has changed the state.

use raftbare::replica::Problem;
use raftbare_service::engine::Error;

use crate::fleet::{Fleet, POISON, Program, version};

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

#[test]
fn a_new_program_that_panics_at_an_old_command_does_not_erase_it() {
    for (pause_ms, new) in [(6_000, 0), (0, 1)] {
        let mut fleet = Fleet::new([version(0); 3]);
        fleet.write(1, POISON, 0).unwrap();
        fleet.pass(pause_ms);
        fleet.write(1, 0, 1).unwrap();
        let bad = Program {
            version: new,
            ..BAD
        };
        (1..=3).for_each(|id| fleet.start(id, bad));
        fleet.pass(10_000);
        stalled_at(&fleet, 1);
        (1..=3).for_each(|id| fleet.start(id, version(new)));
        assert_eq!(fleet.settle().len(), 2);
    }
}
