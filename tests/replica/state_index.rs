//! The index that is stored with a state counts a snapshot only from its `LoadSnapshot` on.

use raftbare::LogIndex;
use raftbare::replica::{Replica, Start};
use raftbare_tests::values::{id, index};

use crate::cluster::{Cluster, options};
use crate::snapshots::{behind, transfer_until};

/// Runs the transfer until node 3 has taken the batch that completes the snapshot.
fn take_last_chunk(cluster: &mut Cluster) {
    transfer_until(cluster, 40);
    assert!(cluster.take_batch(3));
    let batch = cluster.member(3).pending_batch.as_ref();
    assert!(batch.is_some_and(|batch| batch.snapshot().is_some()));
}

/// Node 3 has stored the snapshot at index 22, and has not taken the output that loads it.
fn before_the_load() -> Cluster {
    let mut cluster = behind();
    take_last_chunk(&mut cluster);
    cluster.persist_and_consume(3, 0);
    cluster
}

/// Restarts node 3 with its state, as if the state index were stored with that state.
fn restart_with_state_index(cluster: &mut Cluster) {
    let member = cluster.member(3);
    member.applied = member.replica.state_index();
    assert_eq!(member.replica.applied(), member.applied);
    cluster.restart(3);
}

/// The state index and the applied index of node 3.
fn indexes(cluster: &mut Cluster) -> (u64, u64) {
    let replica = cluster.replica(3);
    (replica.state_index().get(), replica.delivered_index().get())
}

#[test]
fn a_snapshot_counts_from_its_output_on_and_applied_counts_it_earlier() {
    let mut cluster = behind();
    take_last_chunk(&mut cluster);
    assert_eq!(indexes(&mut cluster), (2, 22));
    cluster.persist_and_consume(3, 0);
    assert_eq!(indexes(&mut cluster), (2, 22));
    cluster.run(3);
    assert_eq!(cluster.take_events(3), ["load 1/22"]);
    assert_eq!(indexes(&mut cluster), (22, 22));
}

#[test]
fn a_state_that_is_stored_before_the_load_gets_the_snapshot_after_a_restart() {
    let mut cluster = before_the_load();
    restart_with_state_index(&mut cluster);
    cluster.fire_timer(1);
    cluster.assert_equal_states();
}

#[test]
fn a_state_that_is_stored_right_after_a_restart_gets_the_snapshot_after_the_next() {
    let mut cluster = before_the_load();
    cluster.restart(3);
    restart_with_state_index(&mut cluster);
    cluster.fire_timer(1);
    cluster.assert_equal_states();
}

#[test]
fn a_second_snapshot_before_the_load_leaves_the_state_index_alone() {
    let mut cluster = before_the_load();
    // A clone of node 3 takes no outputs, and gets the envelopes that the original gets from now on.
    let mut receiver = cluster.replica(3).clone();
    cluster.wait_for_resend(1);
    cluster.isolated.insert(3);
    cluster.propose(1, b"more");
    cluster.settle();
    assert!(cluster.snapshot(1));
    cluster.isolated.clear();
    let mut envelopes = Vec::new();
    for _ in 0..20 {
        cluster.replica(1).handle_timeout();
        cluster.run(1);
        let packets = cluster.in_flight.iter().filter(|packet| packet.to == 3);
        envelopes.extend(packets.map(|packet| packet.bytes.clone()));
        cluster.deliver();
        cluster.run(3);
        cluster.deliver();
    }
    for bytes in envelopes {
        receiver.receive(&bytes).expect("an envelope");
        let batch = receiver.next_batch().expect("the load is pending");
        drop(receiver.persisted(batch));
    }
    assert_eq!(receiver.delivered_index(), index(23));
    assert_eq!(receiver.state_index(), index(2));
}

#[test]
fn an_index_that_is_read_during_a_write_restores_no_uncommitted_entry() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    cluster.elect(3);
    cluster.isolated.insert(3);
    cluster.propose(3, b"uncommitted");
    cluster.run(3);
    cluster.elect(1);
    for number in 0..20_u8 {
        cluster.propose(1, &[number]);
    }
    cluster.settle();
    assert!(cluster.snapshot(1));
    cluster.isolated.clear();
    take_last_chunk(&mut cluster);
    let stored_index = cluster.replica(3).state_index();

    // The power fails before the batch is stored.
    let stored = cluster.member(3).store.stored::<Vec<u8>>(LogIndex::ZERO);
    let mut replica =
        Replica::restart(id(3), options(), stored, Start::Later).expect("it is consistent");
    replica.restore_commit_index(stored_index);
    assert_eq!(replica.node().log().last_position().index, index(4));
    assert_eq!(replica.node().commit_index(), index(3));
}
