//! Replicas with a witness, each rule with synchronous and with asynchronous storage.

use raftbare::LogPosition;
use raftbare::replica::{Problem, Refusal};
use raftbare_tests::values::{config, id, ids};

use crate::witnessed::Pair;

fn problems(pair: &mut Pair) -> Vec<Problem> {
    pair.replica(1).problems().collect()
}

#[test]
fn the_witness_gets_only_heartbeats_while_the_other_server_keeps_up() {
    for mut pair in Pair::both(&[1, 2, 3]) {
        pair.seen.positions.clear();
        for _ in 0..30 {
            pair.propose(1);
            pair.replica(1).read().expect("it leads");
            pair.fire_timer(1, 1);
        }
        assert_eq!((pair.seen.writes, pair.seen.reads), (30, 30));
        assert_eq!(pair.seen.positions, [LogPosition::ZERO; 30]);
        // So the other server can take over.
        pair.down.push(1);
        pair.witness.handle_timeout();
        pair.fire_timer(2, 3);
        pair.propose(2);
        pair.settle();
        assert_eq!(pair.seen.writes, 31);
    }
}

#[test]
fn positions_are_coalesced_while_a_call_to_the_witness_is_in_flight() {
    for mut pair in Pair::both(&[1, 2, 3]) {
        pair.lose_follower();
        let positions = [(); 20].map(|()| {
            let position = pair.propose(1);
            pair.store();
            position
        });
        pair.settle();
        pair.seen
            .positions
            .retain(|position| *position != LogPosition::ZERO);
        let expected = [positions[0], positions[19]];
        assert_eq!(
            (&pair.seen.positions[..], pair.seen.writes),
            (&expected[..], 20)
        );
    }
}

#[test]
fn a_position_leaves_with_the_batch_that_stores_it() {
    for mut pair in Pair::both(&[1, 2, 3]) {
        pair.lose_follower();
        let position = pair.propose(1);
        loop {
            pair.take_outputs();
            let batch = pair.replica(1).next_batch().expect("the append");
            pair.take_outputs();
            assert_eq!(pair.seen.positions, []);
            let has_entry = batch.records().any(|record| record.position() == position);
            pair.persist(batch);
            if has_entry {
                break;
            }
        }
        assert_eq!(pair.seen.positions, [position]);
    }
}

#[test]
fn a_read_waits_for_the_witness_while_the_other_server_is_down() {
    for mut pair in Pair::both(&[1, 2, 3]) {
        pair.lose_follower();
        pair.replica(1).read().expect("it leads");
        pair.store();
        assert_eq!(pair.seen.reads, 0);
        pair.settle();
        assert_eq!(pair.seen.reads, 1);
    }
}

#[test]
fn a_quorum_check_reaches_the_witness_without_a_heartbeat() {
    for mut pair in Pair::both(&[1, 2, 3]) {
        let last = pair.propose(1);
        pair.settle();
        let check = pair.replica(1).begin_quorum_check();
        assert!(!pair.replica(1).has_quorum_without(id(2), check));
        pair.settle();
        assert_eq!(pair.witness.record().last_position, last);
        assert!(pair.replica(1).has_quorum_without(id(2), check));
    }
}

#[test]
fn the_patience_sets_the_number_of_positions_before_a_grant() {
    for mut pair in Pair::both(&[1, 2, 3]) {
        pair.replica(1).set_witness_patience(2);
        pair.lose_follower();
        for holder in [None, None, Some(id(1))] {
            pair.propose(1);
            pair.settle();
            assert_eq!(pair.witness.record().alone, holder);
        }
    }
}

#[test]
fn an_added_witness_counts_towards_the_quorum_without_a_snapshot() {
    for mut pair in Pair::both(&[1, 2]) {
        pair.propose(1);
        pair.settle();
        let new = pair.replica(1).begin_snapshot().expect("a command");
        assert!(pair.replica(1).finish_snapshot(new));
        pair.settle();
        pair.replica(1).add_member(id(3)).expect("it leads");
        pair.settle();
        assert_eq!(*pair.replica(2).node().config(), config(&[1, 2, 3]));
        assert_eq!(pair.witness.record().last_position, LogPosition::ZERO);
        pair.lose_follower();
        pair.propose(1);
        pair.settle();
        assert_eq!(pair.seen.writes, 2);
    }
}

#[test]
fn a_witness_that_does_not_answer_gets_no_vote() {
    for mut pair in Pair::both(&[1, 2]) {
        pair.down.push(3);
        pair.replica(1).add_member(id(3)).expect("it leads");
        pair.fire_timer(1, 110);
        assert_eq!(*pair.replica(1).node().config(), config(&[1, 2]));
    }
}

#[test]
fn leadership_is_never_handed_to_a_witness() {
    for mut pair in Pair::both(&[1, 2, 3]) {
        let refusal = pair.replica(1).transfer_leadership(id(3));
        assert_eq!(refusal, Err(Refusal::Target(id(3))));
        // The witness has acknowledged as much as node 2.
        pair.lose_follower();
        pair.propose(1);
        pair.settle();
        pair.down.clear();
        pair.fire_timer(1, 10);
        let refusal = pair.replica(1).remove_member(id(1));
        assert_eq!(refusal, Err(Refusal::Transferring(id(2))));
    }
}

#[test]
fn the_last_server_cannot_be_removed() {
    for mut pair in Pair::both(&[1, 3]) {
        assert_eq!(pair.replica(1).remove_member(id(1)), Err(Refusal::Config));
        pair.replica(1).remove_member(id(3)).expect("it can go");
        pair.settle();
        assert_eq!(*pair.replica(1).node().config(), config(&[1]));
    }
}

#[test]
fn a_replica_never_takes_itself_for_a_witness() {
    let [mut pair, _] = Pair::both(&[1, 2, 3]);
    pair.replica(1).set_witnesses(ids(&[1, 3]));
    let witnesses = [1, 2, 3].map(|node| pair.replica(1).is_witness(id(node)));
    assert_eq!(witnesses, [false, false, true]);
}

#[test]
fn the_witness_is_reported_as_in_use_until_the_other_server_can_take_over() {
    let in_use = Problem::WitnessInUse { witness: id(3) };
    for mut pair in Pair::both(&[1, 2, 3]) {
        // An unused witness stays at position zero, which is not a problem.
        pair.fire_timer(1, 110);
        assert_eq!(problems(&mut pair), []);
        pair.lose_follower();
        pair.propose(1);
        pair.settle();
        assert_eq!(problems(&mut pair), [in_use, Problem::MemberSilent(id(2))]);
        pair.down.clear();
        pair.fire_timer(1, 10);
        assert_eq!(problems(&mut pair), []);
        pair.down.push(3);
        pair.fire_timer(1, 10);
        assert_eq!(problems(&mut pair), [Problem::MemberSilent(id(3))]);
    }
}

#[test]
fn a_commit_allocates_nothing_at_the_leader_or_the_witness() {
    let round = |pair: &mut Pair, number: u64| {
        pair.propose(1);
        pair.settle();
        if number.is_multiple_of(10) {
            pair.replica(1).read().expect("it leads");
            pair.fire_timer(1, 1);
        }
        pair.seen.positions.clear();
    };
    for is_alone in [false, true] {
        for mut pair in Pair::both(&[1, 2, 3]) {
            if is_alone {
                pair.lose_follower();
            }
            // Warm up past 1,024 entries, so that no vector grows during the measurement.
            (0..1_100).for_each(|number| round(&mut pair, number));
            let measured = allocation_counter::measure(|| {
                (0..800).for_each(|number| round(&mut pair, number));
            });
            assert_eq!((measured.count_total, pair.seen.writes), (0, 1_900));
        }
    }
}

#[test]
fn a_witness_that_is_removed_and_added_again_does_not_end_its_grant_below_a_commit() {
    for mut pair in Pair::both(&[1, 2, 3]) {
        pair.lose_follower();
        for _ in 0..10 {
            pair.propose(1);
            pair.settle();
        }
        assert_eq!(pair.witness.record().alone, Some(id(1)));
        let _check = pair.replica(1).begin_quorum_check();
        let committed = pair.propose(1);
        for node in [2, 3] {
            pair.replica(1).remove_member(id(node)).expect("it leads");
            pair.fire_timer(1, 3);
        }
        assert_eq!(*pair.replica(1).node().config(), config(&[1]));
        pair.replica(1).set_witnesses([]);
        pair.replica(1).set_witnesses([id(3)]);
        pair.seen.positions.clear();
        pair.replica(1).add_member(id(3)).expect("it leads");
        pair.fire_timer(1, 3);
        assert_eq!(*pair.replica(1).node().config(), config(&[1, 3]));
        // Node 2 still takes the witness for a voter. With a lower position, the witness could elect it.
        let is_safe =
            |position: &LogPosition| *position == LogPosition::ZERO || *position >= committed;
        assert!(pair.seen.positions.iter().all(is_safe));
    }
}
