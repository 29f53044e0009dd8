//! When a snapshot is due, when it may begin, and when a stalled transfer is abandoned.

use std::sync::Arc;

use crate::checks::encode_state;
use crate::cluster::{Cluster, options};
use crate::snapshots::{behind, behind_with, transfer_until};
use raftbare::replica::{Replica, ReplicaOptions};
use raftbare_tests::values::id;

fn with_commands(texts: &[&str]) -> Cluster {
    let mut cluster = Cluster::bootstrapped(3, &options());
    for text in texts {
        cluster.propose(1, text.as_bytes());
        cluster.settle();
    }
    cluster.fire_timer(1);
    cluster
}

#[test]
fn set_checksum_is_equivalent_to_writing_the_bytes() {
    let mut cluster = with_commands(&["a"]);
    let [mut computed, mut given] =
        [1, 2].map(|id| cluster.replica(id).begin_snapshot().expect("it is applied"));
    computed.write(b"123456789");
    given.set_checksum(9, 0xcbf4_3926);
    assert_eq!(computed, given);
}

#[test]
fn verify_accepts_only_the_length_and_the_checksum_of_the_snapshot() {
    let snapshot_of = |len, checksum| {
        let mut replica = Replica::<Vec<u8>>::start(id(1), ReplicaOptions::default());
        replica.create_cluster(&[id(1)]);
        while let Some(batch) = replica.next_batch() {
            replica.persisted(batch).for_each(drop);
        }
        let mut new = replica.begin_snapshot().expect("it is applied");
        new.set_checksum(len, checksum);
        assert!(replica.finish_snapshot(new));
        let batch = replica.next_batch().expect("the log must be compacted");
        batch.snapshot().expect("the batch names it").clone()
    };
    let snapshot = snapshot_of(9, 0xcbf4_3926);
    assert!(snapshot.verify(["123456789"]));
    assert!(snapshot.verify(["1234", "", "56789"]));
    for damaged in ["", "12345678", "123456780", "567891234", "123456789\0"] {
        assert!(!snapshot.verify([damaged]), "{damaged:?}");
    }
    assert!(!snapshot_of(10, 0xcbf4_3926).verify(["123456789"]));
    assert!(snapshot_of(0, 0).verify([""]));
}

#[test]
fn no_snapshot_begins_during_a_transfer() {
    let mut cluster = behind();
    cluster.isolated.insert(3);
    cluster.propose(1, b"new");
    cluster.settle();
    cluster.isolated.clear();
    transfer_until(&mut cluster, 8);
    assert!(cluster.replica(1).begin_snapshot().is_none(), "it sends");
    assert!(cluster.replica(3).begin_snapshot().is_none(), "a chunk");
    assert!(!cluster.replica(3).wants_snapshot());
    cluster.run(3);
    assert!(cluster.replica(3).begin_snapshot().is_none(), "more come");
}

#[test]
fn no_snapshot_begins_while_a_chunk_of_an_ended_transfer_is_being_stored() {
    let mut cluster = behind();
    transfer_until(&mut cluster, 8);
    assert!(cluster.take_batch(3));
    cluster.replica(3).handle_timeout();
    assert!(cluster.replica(3).begin_snapshot().is_none());
    cluster.persist(3);
    assert!(cluster.replica(3).begin_snapshot().is_some());
    assert!(cluster.replica(3).incoming_snapshot().is_none());
}

#[test]
fn no_snapshot_begins_until_the_previous_snapshot_is_stored() {
    let mut cluster = with_commands(&["a"]);
    cluster.propose(1, b"b");
    cluster.run(1);
    cluster.deliver();
    cluster.run(2);
    cluster.replica(1).handle_timeout();
    assert!(cluster.take_batch(1));
    let member = cluster.member(1);
    let mut new = member.replica.begin_snapshot().expect("it is applied");
    let bytes = encode_state(&member.state);
    new.write(&bytes);
    member.store.local_snapshots.insert(new.position(), bytes);
    assert!(member.replica.finish_snapshot(new));
    cluster.deliver();
    cluster.persist(1);
    assert_eq!(
        cluster.take_events(1).last().map(|event| &event[..9]),
        Some("apply 1/4")
    );
    assert!(cluster.replica(1).begin_snapshot().is_none());
    cluster.run(1);
    assert!(cluster.replica(1).begin_snapshot().is_some());
}

#[test]
fn no_snapshot_begins_without_newly_applied_entries() {
    let mut cluster = with_commands(&["a"]);
    assert!(cluster.snapshot(1));
    assert!(cluster.replica(1).begin_snapshot().is_none());
    assert!(
        Cluster::<Vec<u8>>::new(1, &options())
            .replica(1)
            .begin_snapshot()
            .is_none()
    );
}

#[test]
fn the_current_snapshot_is_sent_while_the_next_is_being_taken() {
    let mut cluster = behind();
    cluster.isolated.insert(3);
    cluster.propose(1, b"new");
    cluster.settle();
    cluster.isolated.clear();
    let new = cluster.replica(1).begin_snapshot();
    cluster.fire_timer(1);
    cluster.fire_timer(1);
    assert_eq!(cluster.take_events(3), ["load 1/22", "apply 1/23 new"]);
    drop(new.expect("something is new"));
}

#[test]
fn a_chunk_is_dropped_while_a_local_snapshot_is_being_taken() {
    let mut cluster = behind();
    let new = cluster
        .replica(3)
        .begin_snapshot()
        .expect("its configuration is applied");
    cluster.fire_timer(1);
    assert!(cluster.take_events(3).is_empty());
    assert!(cluster.replica(3).incoming_snapshot().is_none());
    cluster.replica(3).abandon_snapshot(new);
    cluster.wait_for_resend(1);
    assert_eq!(cluster.take_events(3), ["load 1/22"]);
}

#[test]
fn a_newer_snapshot_can_follow_an_abandoned_snapshot() {
    let mut cluster = with_commands(&["a"]);
    let stale = cluster
        .replica(1)
        .begin_snapshot()
        .expect("something is new");
    cluster.propose(1, b"b");
    cluster.settle();
    cluster.replica(1).abandon_snapshot(stale);
    let member = cluster.member(1);
    let mut new = member.replica.begin_snapshot().expect("something is new");
    assert_eq!(new.position().to_string(), "1/4");
    let bytes = encode_state(&member.state);
    new.write(&bytes);
    member.store.local_snapshots.insert(new.position(), bytes);
    assert!(member.replica.finish_snapshot(new));
    cluster.run(1);
    assert_eq!(
        cluster
            .replica(1)
            .snapshot()
            .map(|snapshot| snapshot.position().to_string()),
        Some("1/4".to_owned())
    );
}

#[test]
fn a_second_snapshot_with_the_position_and_the_bytes_of_the_current_one_is_current() {
    for is_asynchronous in [false, true] {
        let mut options = options();
        options.node.asynchronous_storage = is_asynchronous;
        let mut replica = Replica::<Vec<u8>>::start(id(1), options);
        replica.create_cluster(&[id(1)]);
        while let Some(batch) = replica.next_batch() {
            replica.persisted(batch).for_each(drop);
        }
        let contents = [b"same", b"same", b"same", b"same", b"else"];
        let [first, before_batch, during_batch, after_batch, different] = contents.map(|bytes| {
            let mut new = replica.begin_snapshot().expect("it is applied");
            new.write(bytes);
            new
        });
        assert!(replica.finish_snapshot(first));
        assert!(replica.finish_snapshot(before_batch));
        let batch = replica.next_batch().expect("the log must be compacted");
        assert!(replica.finish_snapshot(during_batch));
        replica.persisted(batch).for_each(drop);
        assert!(replica.finish_snapshot(after_batch));
        assert!(!replica.finish_snapshot(different));
        assert!(replica.next_batch().is_none());
        assert!(replica.snapshot().expect("it is stored").verify([b"same"]));
    }
}

#[test]
fn a_late_snapshot_does_not_count_as_the_marker_at_its_position() {
    let mut cluster = with_commands(&["a"]);
    let replica = cluster.replica(1);
    let [late, abandoned] = [(); 2].map(|()| replica.begin_snapshot().expect("it is applied"));
    replica.abandon_snapshot(abandoned);
    assert!(replica.compact_log(late.position().index));
    assert!(!replica.finish_snapshot(late));
}

#[test]
fn finish_snapshot_refuses_the_snapshot_of_another_replica() {
    let mut cluster = with_commands(&["a", "b"]);
    let mut other = with_commands(&["a"]);
    let others = other.replica(1).begin_snapshot().expect("something is new");
    assert!(!cluster.replica(1).finish_snapshot(others));
    assert!(cluster.replica(1).snapshot().is_none());
    let others = other.replica(2).begin_snapshot().expect("something is new");
    let own = cluster
        .replica(1)
        .begin_snapshot()
        .expect("something is new");
    cluster.replica(1).abandon_snapshot(others);
    assert!(!cluster.replica(1).wants_snapshot());
    drop(own);
}

#[test]
fn a_snapshot_is_due_after_the_configured_number_of_entries() {
    let mut options = options();
    options.snapshot_after = 4;
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(1, &options);
    let mut wants = Vec::new();
    for _ in 0..3 {
        wants.push(cluster.replica(1).wants_snapshot());
        cluster.propose(1, b"a");
        cluster.run(1);
    }
    wants.push(cluster.replica(1).wants_snapshot());
    assert_eq!(wants, [false, false, true, true]); // the configuration and the entry of the term count
    assert!(cluster.snapshot(1));
    assert!(!cluster.replica(1).wants_snapshot());
}

/// Commits a command of this length, and returns whether a snapshot is due at node 1.
fn is_due_after(cluster: &mut Cluster, len: usize) -> bool {
    cluster.propose(1, &vec![7; len]);
    cluster.settle();
    cluster.replica(1).wants_snapshot()
}

#[test]
fn by_default_a_snapshot_is_due_after_64_mib_of_commands() {
    let mut options = ReplicaOptions::default();
    options.max_call_bytes = 1 << 20;
    let mut replica = Replica::<Arc<[u8]>>::start(id(1), options);
    replica.create_cluster(&[id(1)]);
    let command = Arc::<[u8]>::from(vec![7; 1 << 20]);
    let due_after = (1..=100).find(|_| {
        replica.propose(command.clone()).expect("it leads");
        while let Some(batch) = replica.next_batch() {
            replica.persisted(batch).for_each(drop);
        }
        replica.wants_snapshot()
    });
    assert_eq!(due_after, Some(64));
}

#[test]
fn only_bytes_applied_since_the_last_snapshot_make_the_next_due() {
    let mut options = options();
    options.snapshot_after_bytes = 100;
    options.keep_bytes = 10_000;
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options);
    assert!(!is_due_after(&mut cluster, 99));
    assert!(is_due_after(&mut cluster, 1));

    // The kept entries do not count, but those that are applied while the snapshot is written do.
    let member = cluster.member(1);
    let mut new = member.replica.begin_snapshot().expect("it is due");
    let bytes = encode_state(&member.state);
    new.write(&bytes);
    member.store.local_snapshots.insert(new.position(), bytes);
    assert!(!is_due_after(&mut cluster, 60));
    assert!(cluster.replica(1).finish_snapshot(new));
    assert!(!is_due_after(&mut cluster, 39));

    cluster.isolated.extend([2, 3]);
    assert!(!is_due_after(&mut cluster, 1), "it is not committed");
    cluster.isolated.clear();
    cluster.fire_timer(1);
    assert!(cluster.replica(1).wants_snapshot());

    cluster.restart(1);
    assert!(cluster.replica(1).wants_snapshot(), "the state is stored");
}

#[test]
fn a_snapshot_from_the_leader_resets_the_count_of_bytes() {
    let mut options = options();
    options.snapshot_after_bytes = 100;
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options);
    assert!(!is_due_after(&mut cluster, 90));
    cluster.fire_timer(1);
    cluster.isolated.insert(3);
    assert!(is_due_after(&mut cluster, 90));
    assert!(cluster.snapshot(1));
    cluster.isolated.clear();
    cluster.fire_timer(1);
    assert!(!is_due_after(&mut cluster, 90));
    cluster.fire_timer(1);
    assert_eq!(cluster.member(3).state.len(), 3);
    assert!(!cluster.replica(3).wants_snapshot());
}

#[test]
fn a_transfer_delays_a_snapshot_until_twice_the_bytes_are_applied() {
    let mut options = options();
    options.snapshot_after_bytes = 100;
    let mut cluster = behind_with(&options);
    transfer_until(&mut cluster, 8);
    cluster.isolated.insert(3);
    assert!(!is_due_after(&mut cluster, 199));
    assert!(is_due_after(&mut cluster, 1));
}

#[test]
fn a_dead_transfer_ends_and_a_later_answer_starts_it_again() {
    let mut options = options();
    options.transfer_timeouts = 3;
    let mut cluster = behind_with(&options);
    let to = id(3);
    cluster.replica(1).handle_timeout();
    cluster.run(1);
    cluster.deliver();
    cluster.run(3);
    cluster.deliver();
    cluster.run(1); // the first chunk is in flight
    assert_eq!(cluster.replica(1).snapshot_progress(to), Some(0));
    cluster.isolated.insert(3);
    let mut lasts = Vec::new();
    for _ in 0..5 {
        cluster.fire_timer(1);
        lasts.push(cluster.replica(1).snapshot_progress(to).is_some());
    }
    assert_eq!(lasts, [true, true, true, false, false]);
    cluster.isolated.clear();
    cluster.fire_timer(1);
    cluster.fire_timer(1);
    assert_eq!(cluster.take_events(3), ["load 1/22"]);
}

#[test]
fn a_slow_transfer_is_not_abandoned() {
    let mut options = options();
    options.transfer_timeouts = 9;
    let mut cluster = behind_with(&options);
    transfer_until(&mut cluster, 8);
    for bytes in [8, 16, 24] {
        cluster.run(3);
        cluster.deliver();
        cluster.run(1);
        assert_eq!(cluster.replica(1).snapshot_progress(id(3)), Some(bytes));
        cluster.in_flight.clear(); // the next chunk
        (0..7).for_each(|_| cluster.fire_timer(1));
        cluster.replica(1).handle_timeout();
        cluster.run(1);
        cluster.deliver();
    }
    cluster.settle();
    assert_eq!(cluster.take_events(3), ["load 1/22"]);
}

#[test]
fn no_snapshot_begins_while_the_previous_header_is_being_stored() {
    let mut cluster = with_commands(&["a"]);
    cluster.propose(1, b"b");
    cluster.settle();
    let member = cluster.member(1);
    let mut new = member.replica.begin_snapshot().expect("it is applied");
    let bytes = encode_state(&member.state);
    new.write(&bytes);
    member.store.local_snapshots.insert(new.position(), bytes);
    cluster.propose(1, b"c");
    cluster.settle();
    assert!(cluster.replica(1).finish_snapshot(new));
    assert!(cluster.take_batch(1));
    assert!(
        cluster.replica(1).begin_snapshot().is_none(),
        "the bytes are still in use"
    );
    cluster.persist(1);
    assert!(cluster.replica(1).begin_snapshot().is_some());
}
