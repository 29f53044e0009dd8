//! No output that depends on a batch is released before the batch is passed to `persisted`.

use raftbare::replica::{Refusal, Replica};
use raftbare_tests::values::{
    append_call, at, commands, config, id, ids, refusal, term, vote_call,
};

use crate::cluster::{Cluster, envelope, options};

/// A single-node cluster whose first batch has not been taken yet.
fn single_node() -> Replica<Vec<u8>> {
    let mut replica = Replica::start(id(1), options());
    assert!(replica.create_cluster(&ids(&[1])));
    replica
}

#[test]
fn only_one_batch_is_pending_at_a_time() {
    let mut replica = single_node();
    let first = replica.next_batch().expect("an election");
    assert!(replica.next_batch().is_none());
    replica.propose(b"a".to_vec()).expect("it leads");
    assert!(replica.next_batch().is_none());
    assert!(replica.persisted(first).count() > 0);
    assert!(replica.next_batch().is_some());
}

#[test]
fn a_term_alone_is_stored_and_so_is_a_vote_alone() {
    let mut cluster = Cluster::<Vec<u8>>::new(3, &options());
    for (message, vote) in [
        (refusal(2, 5, 1), None),
        (vote_call(2, 5, 1, at(0, 0)), Some(id(2))),
    ] {
        cluster.receive(1, &envelope(&message, &[]));
        assert!(cluster.take_batch(1));
        let batch = cluster.member(1).pending_batch.as_ref().expect("a batch");
        assert_eq!(batch.hard_state(), Some((term(5), vote)));
        cluster.persist(1);
    }
}

#[test]
fn without_anything_to_do_there_is_no_batch() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    assert!(!cluster.take_batch(1) && !cluster.take_batch(2));
    let mut new = Replica::<Vec<u8>>::start(id(1), options());
    assert!(new.next_batch().is_none());
}

#[test]
fn persisted_ignores_the_batch_of_another_replica() {
    let mut replica = single_node();
    let mut other = Replica::<Vec<u8>>::start(id(2), options());
    other.create_cluster(&ids(&[2]));
    let own = replica.next_batch().expect("an election");
    let others = other.next_batch().expect("an election");
    assert_eq!(replica.persisted(others).count(), 0);
    assert!(
        replica.next_batch().is_none(),
        "its own batch is still pending"
    );
    assert!(replica.persisted(own).count() > 0);
}

#[test]
fn persisted_ignores_a_batch_from_before_a_restart() {
    let mut before = single_node();
    let mut after = single_node();
    let first = before.next_batch().expect("an election");
    let _ = before.persisted(first).count();
    before.handle_timeout();
    let old = before.next_batch().expect("a timer");
    let own = after.next_batch().expect("an election");
    assert_eq!(after.persisted(old).count(), 0);
    assert!(
        after.next_batch().is_none(),
        "its own batch is still pending"
    );
    assert!(after.persisted(own).count() > 0);
}

#[test]
fn persisted_ignores_a_batch_when_none_is_pending() {
    let mut replica = single_node();
    let mut other = single_node();
    let own = replica.next_batch().expect("an election");
    assert!(replica.persisted(own).count() > 0);
    let others = other.next_batch().expect("an election");
    replica.handle_timeout();
    assert_eq!(replica.persisted(others).count(), 0);
    assert!(replica.next_batch().is_some());
}

#[test]
fn a_storage_failure_stops_a_replica_without_a_pending_batch() {
    let mut replica = single_node();
    let mut other = single_node();
    let others = other.next_batch().expect("an election");
    replica.storage_failed(others);
    assert!(replica.is_stopped() && replica.next_batch().is_none());
}

#[test]
fn a_dropped_batch_makes_the_replica_silent() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    cluster.replica(1).handle_timeout();
    assert!(cluster.take_batch(1));
    cluster.member(1).pending_batch = None;
    cluster.propose(1, b"a");
    cluster.replica(1).handle_timeout();
    assert!(!cluster.take_batch(1));
}

#[test]
fn a_storage_failure_stops_the_replica_permanently() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    cluster.propose(1, b"a");
    assert!(cluster.take_batch(1));
    let replica = cluster.replica(1);
    assert!(!replica.is_stopped());
    let new = replica
        .begin_snapshot()
        .expect("a configuration is applied");
    let batch = cluster
        .member(1)
        .pending_batch
        .take()
        .expect("a batch is pending");
    let replica = cluster.replica(1);
    replica.storage_failed(batch);
    assert!(replica.is_stopped());
    let refused = replica.propose(b"b".to_vec()).expect_err("it has ended");
    assert_eq!(
        (refused.payload, refused.reason),
        (b"b".to_vec(), Refusal::Stopped)
    );
    assert_eq!(replica.read(), Err(Refusal::Stopped));
    assert_eq!(
        replica.propose_config(config(&[1, 2, 3])),
        Err(Refusal::Stopped)
    );
    assert!(!replica.wants_snapshot() && replica.begin_snapshot().is_none());
    assert!(!replica.finish_snapshot(new));
    replica.handle_timeout();
    let call = envelope(&vote_call(2, 9, 1, at(9, 9)), &[]);
    assert_eq!(replica.receive(&call), Ok(()));
    assert!(replica.next_batch().is_none());
}

#[test]
fn the_batch_of_another_replica_does_not_revive_a_stopped_replica() {
    let mut replica = single_node();
    let mut other = single_node();
    let own = replica.next_batch().expect("an election");
    replica.storage_failed(own);
    let others = other.next_batch().expect("an election");
    assert_eq!(replica.persisted(others).count(), 0);
    assert!(replica.next_batch().is_none());
}

/// The reply depends on state that the pending batch does not contain.
#[test]
fn a_call_received_during_a_write_is_answered_with_the_next_batch() {
    let inputs = [
        ("RequestVoteReply", vote_call(2, 9, 1, at(9, 9))),
        (
            "AppendEntriesReply last 9/3",
            append_call(2, 9, 1, 2, commands(at(1, 2), 0)),
        ),
    ];
    for (answer, input) in inputs {
        let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
        cluster.replica(3).handle_timeout();
        assert!(cluster.take_batch(3));
        cluster.receive(3, &envelope(&input, &[]));
        let first = cluster.persist(3);
        assert!(
            !first.iter().any(|output| output.contains("Reply")),
            "{first:?}"
        );
        assert!(cluster.take_batch(3));
        assert_eq!(
            cluster
                .member(3)
                .pending_batch
                .as_ref()
                .map(|batch| batch.hard_state().is_some()),
            Some(true)
        );
        let second = cluster.persist(3);
        let name = answer.split(' ').next().unwrap_or_default();
        assert!(
            second.iter().any(|output| output.contains(name)),
            "{second:?}"
        );
    }
}

#[test]
fn an_acknowledgement_waits_for_its_entries() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    cluster.replica(3).handle_timeout();
    assert!(cluster.take_batch(3));
    let term = cluster.replica(3).node().current_term().get();
    let call = append_call(1, term + 1, 1, 3, commands(at(1, 2), 0));
    cluster.receive(3, &envelope(&call, &[]));
    assert!(
        cluster
            .persist(3)
            .iter()
            .all(|output| !output.contains("Reply"))
    );
    assert!(
        cluster
            .step(3)
            .expect("the reply")
            .iter()
            .any(|output| output.contains("Reply"))
    );
}

#[test]
fn nothing_is_applied_or_answered_before_the_own_entry_is_stored() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(1, &options());
    cluster.replica(1).handle_timeout();
    assert!(cluster.take_batch(1));
    cluster.propose(1, b"a");
    let early = cluster.persist(1);
    assert!(
        !early.iter().any(|output| output.starts_with("apply")),
        "{early:?}"
    );
    assert_eq!(
        cluster.step(1).expect("the entry"),
        ["apply 1/3 a for its client"]
    );
}

#[test]
fn a_leader_applies_a_committed_entry_only_after_storing_it() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    cluster.propose(1, b"a");
    cluster.step(1); // the broadcast
    cluster.deliver();
    cluster.run(2);
    cluster.run(3);
    assert!(cluster.take_batch(1)); // the append
    cluster.deliver(); // both acknowledge
    assert!(cluster.take_events(1).is_empty());
    let outputs = cluster.persist(1);
    assert_eq!(outputs, ["apply 1/3 a for its client"]);
}

#[test]
fn unconsumed_applies_and_timers_are_repeated_with_the_next_batch() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(1, &options());
    cluster.propose(1, b"a");
    cluster.propose(1, b"b");
    assert!(cluster.take_batch(1));
    assert_eq!(
        cluster.persist_and_consume(1, 1),
        ["apply 1/3 a for its client"]
    );
    assert_eq!(cluster.run(1), ["apply 1/4 b for its client"]);
    cluster.replica(1).handle_timeout();
    assert!(cluster.take_batch(1));
    assert!(cluster.persist_and_consume(1, 0).is_empty());
    assert_eq!(cluster.run(1), ["timer Leader"]);
}

#[test]
fn a_partly_consumed_broadcast_does_not_shorten_the_next() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    cluster.replica(1).handle_timeout();
    assert!(cluster.take_batch(1));
    let taken = cluster.persist_and_consume(1, 2);
    assert!(
        taken
            .iter()
            .any(|output| output.contains("to 2") || output.contains("send 2")),
        "{taken:?}"
    );
    cluster.in_flight.clear();
    cluster.replica(1).handle_timeout();
    cluster.run(1);
    let to: Vec<_> = cluster.in_flight.iter().map(|packet| packet.to).collect();
    assert_eq!(to, [2, 3]);
}
