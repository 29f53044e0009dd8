//! A command panics, after it has changed the state.

use raftbare::NodeId;
use raftbare::replica::Problem;
use raftbare_service::engine::{ClientWrite, Error};
use raftbare_sim::service::cluster::Binary;

use crate::fleet::{FATAL, Fleet, POISON, UNREADABLE, version};

const BAD: Binary = Binary {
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
    (1..=3).for_each(|id| fleet.deploy(id, version(0)));
    assert_eq!(fleet.settle(), [[0, 0]; 2]);
    assert_eq!(fleet.adoptions, 0);
}

#[test]
fn a_command_that_one_member_has_applied_counts_for_all() {
    let mut fleet = Fleet::new([BAD, BAD, version(0)]);
    assert_eq!(fleet.write(3, POISON, 0), Ok(0));
    assert_eq!(fleet.write(1, 0, 1), Ok(0));
    assert_eq!(fleet.settle(), [[0, 0], [1, 0]]);
    (1..=2).for_each(|id| fleet.deploy(id, BAD));
    fleet.settle();
    assert_eq!(fleet.adoptions, 2);
}

#[test]
fn while_a_member_is_down_only_an_operator_skips() {
    let mut fleet = Fleet::new([BAD, BAD, version(0)]);
    fleet.settle();
    fleet.crash(3);
    assert_eq!(fleet.write(1, POISON, 0), Err(Error::TimedOut));
    let index = stalled_at(&fleet, 2);
    assert!(!fleet.engine(2).request_skip(index + 1));
    assert!(fleet.engine(2).request_skip(index));
    assert_eq!(fleet.write(1, 0, 1), Ok(0));
    fleet.deploy(3, version(0));
    assert_eq!(fleet.settle(), [[1, 0]]);
    assert_eq!(fleet.adoptions, 0);
}

#[test]
fn a_member_that_has_applied_a_skipped_command_takes_the_state_of_another() {
    let mut fleet = Fleet::new([version(0), BAD, BAD]);
    fleet.write(1, POISON, 0).unwrap();
    let cut_off = fleet.host(1).process.take();
    fleet.pass(5_000);
    let index = stalled_at(&fleet, 2);
    fleet.engine(2).request_skip(index);
    fleet.settle();
    fleet.host(1).process = cut_off;
    assert!(fleet.settle().is_empty());
    assert_eq!(fleet.adoptions, 1);
}

#[test]
fn a_skip_request_lasts_until_its_last_caller_has_withdrawn() {
    for (callers, result) in [(1, Err(Error::TimedOut)), (2, Ok(0))] {
        let mut fleet = Fleet::new([BAD; 3]);
        fleet.settle();
        fleet.crash(3);
        fleet.begin(1, POISON, 0).unwrap();
        fleet.pass(500);
        let index = stalled_at(&fleet, 2);
        (0..callers).for_each(|_| assert!(fleet.engine(2).request_skip(index)));
        // The leader learns of the request, and still waits for node 3.
        fleet.pass(500);
        fleet.engine(2).withdraw_skip(index);
        assert_eq!(fleet.write(1, 0, 1), result);
    }
}

/// Nodes 1 and 2 have acknowledged a command at which node 3 is halted. They restart while node 3 requests the skip.
fn assert_kept_through_restarts(load_ms: u64) {
    let mut fleet = Fleet::with([version(0), version(0), BAD], |it| it.load_ms = load_ms);
    for _ in 0..20 {
        fleet.write(1, 0, 0).unwrap();
    }
    let request = fleet.call(1, |it, now_ms| it.write(UNREADABLE.into(), now_ms));
    fleet.answer(1, request.unwrap()).unwrap();
    fleet.pass(5_000);
    let index = fleet.engine(3).stall().unwrap().index;
    assert!(fleet.engine(3).request_skip(index));
    // Only a leader that is halted proposes a skip.
    let has_halted_node_led = (0..10).any(|_| {
        (1..=2).for_each(|id| fleet.crash(id));
        fleet.pass(3_000);
        (1..=2).for_each(|id| fleet.start(id));
        while fleet.leader().is_none() {
            fleet.pass(1);
        }
        let leader = fleet.leader();
        fleet.pass(load_ms + 3_000);
        leader == Some(3)
    });
    assert!(has_halted_node_led);
    fleet.deploy(3, version(0));
    fleet.pass(load_ms);
    assert_eq!(fleet.settle().last(), Some(&[7, 0]));
}

#[test]
fn a_member_that_is_loading_its_snapshot_prevents_a_requested_skip() {
    assert_kept_through_restarts(4_000);
}

#[test]
fn a_new_leader_asks_the_members_before_a_requested_skip() {
    assert_kept_through_restarts(0);
}

#[test]
fn a_member_that_is_halted_at_an_earlier_command_allows_a_requested_skip() {
    let mut fleet = Fleet::new([version(0), version(0), BAD]);
    let request = fleet.call(1, |it, now_ms| it.write(UNREADABLE.into(), now_ms));
    fleet.answer(1, request.unwrap()).unwrap();
    assert_eq!(fleet.write(1, FATAL, 0), Err(Error::TimedOut));
    let index = stalled_at(&fleet, 2);
    assert!(fleet.engine(2).request_skip(index));
    assert_eq!(fleet.write(1, 0, 1), Ok(0));
}

/// Checks that no node gets past the command, and that a corrected binary brings it back.
fn assert_kept(mut fleet: Fleet, corrected: Binary) {
    fleet.pass(10_000);
    let ids: Vec<_> = fleet.processes().map(|it| it.0).collect();
    for &id in &ids {
        stalled_at(&fleet, id);
    }
    ids.iter().for_each(|id| fleet.deploy(*id, corrected));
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
        let bad = Binary {
            version: new,
            ..BAD
        };
        (1..=3).for_each(|id| fleet.deploy(id, bad));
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
        fleet.deploy(applier, BAD);
        assert_kept(fleet, version(0));
    }
}

#[test]
fn a_command_is_not_skipped_after_the_member_that_applied_it_was_removed() {
    let mut fleet = Fleet::new([BAD, BAD, version(0)]);
    fleet.write(3, POISON, 7).unwrap();
    fleet.crash(3);
    let leader = fleet.engine(1).replica_mut();
    leader.remove_member(NodeId::new(3)).unwrap();
    fleet.pass(1_000);
    assert_eq!(fleet.engine(1).replica().servers().count(), 1);
    assert_kept(fleet, version(0));
}

#[test]
fn a_member_that_panics_only_when_it_replays_a_command_prevents_its_skip() {
    let mut fleet = Fleet::new([version(0), BAD, BAD]);
    // Node 1 rebuilds its state for the second command, and then panics at the first.
    fleet.host(1).config.binary = BAD;
    fleet.write(1, POISON, 7).unwrap();
    fleet.begin(1, FATAL, 8).unwrap();
    let first = fleet.engine(1).applied();
    fleet.pass(10_000);
    assert_eq!([1, 2, 3].map(|id| stalled_at(&fleet, id)), [first; 3]);
}

#[test]
fn a_skip_request_never_drops_other_writes() {
    for (before, after) in [(0, 0), (1, 0), (1, 2), (0, 2)] {
        let mut fleet = Fleet::new([version(0); 3]);
        let kinds = [vec![0; before], vec![POISON], vec![0; after]].concat();
        for kind in kinds {
            fleet.write(2, kind, 7).unwrap();
        }
        (1..=3).for_each(|id| fleet.deploy(id, BAD));
        fleet.pass(5_000);
        let index = stalled_at(&fleet, 3);
        assert!(fleet.engine(3).request_skip(index));
        if (before, after) == (0, 2) {
            assert_kept(fleet, version(0));
        } else {
            assert_eq!(fleet.settle().len(), before + after);
        }
    }
}

#[test]
fn a_report_whose_second_frame_is_lost_is_not_evidence() {
    let mut fleet = Fleet::new([BAD; 3]);
    fleet.settle();
    // The frames that follow a report have these tags.
    fleet.network.drops = |it| it.from == 3 && matches!(it.bytes[..], [0x27, 10..=255, ..]);
    assert_eq!(fleet.write(1, POISON, 7), Err(Error::TimedOut));
    assert_kept(fleet, version(0));
}

#[test]
fn a_leader_that_has_proposed_a_skip_adopts_no_state_with_the_command() {
    let mut fleet = Fleet::new([BAD; 3]);
    fleet.write(1, 0, 0).unwrap();
    fleet.begin(1, POISON, 1).unwrap();
    while fleet.engine(1).stall().is_none() {
        fleet.pass(1);
    }
    let index = stalled_at(&fleet, 1);
    assert!(fleet.engine(1).can_adopt(index));
    let end = |fleet: &mut Fleet| fleet.engine(1).replica().node().log().last_position();
    let before = end(&mut fleet);
    while end(&mut fleet) == before {
        fleet.pass(1);
    }
    assert_eq!(stalled_at(&fleet, 1), index);
    assert!(!fleet.engine(1).can_adopt(index));
}

/// Node 2 reports that it has never applied the command, and then gets a corrected binary and the client's retry.
#[test]
fn a_command_that_is_being_skipped_is_not_acknowledged() {
    for restart_ms in (100..500).step_by(50) {
        let mut fleet = Fleet::with([BAD; 3], |it| {
            it.options.driver.replica.max_call_entries = 1;
        });
        fleet.write(1, 0, 0).unwrap();
        let send = |fleet: &mut Fleet| {
            let write = ClientWrite {
                session: 7,
                number: 1,
                open_from: 1,
                command: vec![POISON, 1],
            };
            fleet
                .call(2, |it, now_ms| it.write_for_client(write, now_ms))
                .unwrap()
        };
        // The last report that the leader needs is late.
        fleet.network.cuts.insert((3, 1));
        send(&mut fleet);
        while fleet.engine(2).stall().is_none() {
            fleet.pass(1);
        }
        fleet.pass(restart_ms);
        fleet.deploy(2, version(0));
        fleet.answers.clear();
        fleet.network.cuts = [(2, 1)].into();
        let retry = send(&mut fleet);
        fleet.pass(600);
        fleet.network.cuts.clear();
        let is_acknowledged = fleet.answer(2, retry).is_ok();
        assert_eq!(
            fleet.settle().contains(&[1, 0]),
            is_acknowledged,
            "{restart_ms} ms"
        );
    }
}

#[test]
fn a_skip_entry_that_is_overwritten_halts_no_node() {
    let mut fleet = Fleet::new([BAD; 3]);
    fleet.settle();
    let end = |fleet: &mut Fleet| {
        fleet
            .engine(1)
            .replica()
            .node()
            .log()
            .last_position()
            .index
            .get()
    };
    let command = end(&mut fleet) + 1;
    fleet.begin(1, POISON, 0).unwrap();
    while end(&mut fleet) <= command {
        fleet.pass(1);
    }
    // Only the leader stores the skip entry.
    (2..=3).for_each(|id| fleet.crash(id));
    fleet.pass(100);
    fleet.crash(1);
    fleet.pass(100);
    (2..=3).for_each(|id| fleet.deploy(id, version(0)));
    assert_eq!(fleet.settle(), [[0, 0]]);
    fleet.deploy(1, version(0));
    assert_eq!(fleet.settle(), [[0, 0]]);
    // One of two servers would adopt no state.
    assert_eq!(fleet.adoptions, 0);
}
