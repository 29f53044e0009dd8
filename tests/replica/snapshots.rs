//! Snapshots, taken and sent.

use raftbare::Message;
use raftbare::replica::{Replica, ReplicaOptions, Start};
use raftbare_tests::values::{id, index, joint};

use crate::checks::encode_state;
use crate::cluster::{Cluster, options};

/// Node 3 has missed 20 commands, which nodes 1 and 2 have compacted.
pub(crate) fn behind() -> Cluster {
    behind_with(&options())
}

pub(crate) fn behind_with(options: &ReplicaOptions) -> Cluster {
    let mut cluster = Cluster::bootstrapped(3, options);
    cluster.isolated.insert(3);
    for number in 0..20_u8 {
        cluster.propose(1, &[number]);
    }
    cluster.settle();
    cluster.fire_timer(1);
    assert!(cluster.snapshot(1) && cluster.snapshot(2));
    cluster.isolated.clear();
    for node in [1, 2, 3] {
        cluster.take_events(node);
    }
    cluster
}

/// Runs nodes 1 and 3, and delivers their packets.
fn round(cluster: &mut Cluster) {
    cluster.run(1);
    cluster.run(3);
    cluster.deliver();
}

/// Runs the transfer until node 3 has received this many bytes.
pub(crate) fn transfer_until(cluster: &mut Cluster, bytes: u64) {
    cluster.replica(1).handle_timeout();
    for _ in 0..20 {
        let offset = cluster
            .replica(3)
            .incoming_snapshot()
            .map(|(_, offset)| offset);
        if offset == Some(bytes) {
            return;
        }
        round(cluster);
    }
    panic!("node 3 never reaches offset {bytes}");
}

#[test]
fn a_snapshot_is_sent_with_one_chunk_in_flight_at_a_time() {
    let mut cluster = behind();
    transfer_until(&mut cluster, 8);
    assert_eq!(cluster.replica(1).snapshot_progress(id(3)), Some(0));
    let mut chunks = Vec::new();
    for progress in [8, 16, 24, 32] {
        cluster.run(3);
        cluster.deliver();
        cluster.run(1);
        let in_flight = cluster
            .in_flight
            .iter()
            .filter(|packet| packet.text.starts_with("chunk"));
        chunks.extend(in_flight.map(|packet| packet.text.clone()));
        assert_eq!(cluster.replica(1).snapshot_progress(id(3)), Some(progress));
        cluster.deliver();
    }
    assert_eq!(
        chunks,
        ["chunk 8+8", "chunk 16+8", "chunk 24+8", "chunk 32+8"]
    );
    cluster.settle();
    assert_eq!(cluster.take_events(3), ["load 1/22"]);
    assert_eq!(cluster.replica(1).snapshot_progress(id(3)), None);
    assert_eq!(cluster.replica(3).incoming_snapshot(), None);
    cluster.assert_equal_states();
    cluster.propose(1, b"more");
    cluster.settle();
    cluster.fire_timer(1);
    cluster.assert_equal_states();
}

#[test]
fn a_follower_that_receives_the_snapshot_gets_no_entries() {
    let mut cluster = behind();
    cluster.fire_timer(1);
    cluster.add(4);
    cluster.replica(1).add_member(id(4)).unwrap();
    let mut rounds = 0;
    while cluster.take_events(4).is_empty() {
        let was_receiving = cluster.replica(1).snapshot_progress(id(4)).is_some();
        cluster.propose(1, b"more");
        cluster.run(1);
        if was_receiving && cluster.replica(1).snapshot_progress(id(4)).is_some() {
            rounds += 1;
            for packet in cluster.in_flight.iter().filter(|packet| packet.to == 4) {
                if let Some(Message::AppendEntriesCall { entries, .. }) = &packet.message {
                    assert!(entries.is_empty(), "{}", packet.text);
                }
            }
        }
        cluster.deliver();
        (2..=4).for_each(|node| drop(cluster.run(node)));
        cluster.deliver();
    }
    assert!(rounds > 2);
    cluster.settle();
    cluster.fire_timer(1);
    cluster.assert_equal_states();
}

#[test]
fn lost_chunks_are_retransmitted_at_timeouts() {
    let mut cluster = behind();
    for lost in 0..30 {
        cluster.replica(1).handle_timeout();
        for step in 0..4 {
            round(&mut cluster);
            if (lost + step) % 3 == 0 {
                cluster
                    .in_flight
                    .retain(|packet| !packet.text.starts_with("chunk"));
            }
        }
    }
    cluster.settle();
    assert_eq!(cluster.take_events(3), ["load 1/22"]);
    cluster.assert_equal_states();
}

#[test]
fn duplicated_and_reordered_chunks_load_the_snapshot_once() {
    let mut cluster = behind();
    let mut old = Vec::new();
    cluster.replica(1).handle_timeout();
    for round in 0..40 {
        cluster.run(1);
        cluster.run(3);
        let parts = cluster
            .in_flight
            .iter()
            .filter(|packet| packet.text.starts_with("chunk"))
            .cloned();
        old.extend(parts);
        if round % 2 == 1 {
            cluster
                .in_flight
                .extend(old.clone().into_iter().rev().take(3));
        }
        cluster.in_flight.reverse();
        cluster.deliver();
    }
    cluster.settle();
    assert_eq!(cluster.take_events(3), ["load 1/22"]);
    cluster.assert_equal_states();
    // Replaying all chunks has no effect.
    cluster.in_flight = old;
    cluster.settle();
    assert!(cluster.take_events(3).is_empty());
}

#[test]
fn a_wrong_checksum_restarts_the_transfer() {
    let mut cluster = behind();
    transfer_until(&mut cluster, 8);
    cluster.run(3);
    cluster.deliver();
    cluster.run(1);
    let chunk = cluster
        .in_flight
        .iter_mut()
        .find(|packet| packet.text == "chunk 8+8")
        .expect("the next chunk");
    *chunk.bytes.last_mut().expect("it has bytes") ^= 1;
    cluster.settle();
    assert!(
        cluster.take_events(3).is_empty(),
        "the damage is seen at the end"
    );
    assert_eq!(
        cluster
            .replica(3)
            .incoming_snapshot()
            .map(|(_, offset)| offset),
        Some(0)
    );
    cluster.wait_for_resend(1);
    assert_eq!(cluster.take_events(3), ["load 1/22"]);
    cluster.assert_equal_states();
}

#[test]
fn a_crash_in_the_middle_starts_the_transfer_again() {
    let mut cluster = behind();
    transfer_until(&mut cluster, 24);
    cluster.crash(3);
    assert_eq!(cluster.member(3).store.snapshot, None);
    cluster.wait_for_resend(1);
    assert_eq!(cluster.take_events(3), ["load 1/22"]);
    cluster.assert_equal_states();
}

#[test]
fn an_empty_snapshot_is_transferred() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    cluster.isolated.insert(3);
    cluster.propose_config(1, joint(&[1, 2, 3], &[1, 2, 3]));
    cluster.settle();
    assert!(cluster.snapshot(1));
    assert_eq!(
        cluster
            .replica(1)
            .snapshot()
            .map(|snapshot| (snapshot.len(), snapshot.checksum())),
        Some((0, 0))
    );
    cluster.isolated.clear();
    cluster.fire_timer(1);
    cluster.fire_timer(1);
    assert_eq!(cluster.take_events(3), ["load 1/4"]);
    let sent = cluster.replica(1).snapshot().cloned();
    assert_eq!(cluster.replica(3).snapshot(), sent.as_ref());
}

#[test]
fn the_configuration_is_that_at_the_snapshots_index() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    cluster.propose(1, b"a");
    cluster.settle();
    cluster.propose_config(1, joint(&[1, 2, 3], &[1, 2])); // not committed
    assert!(cluster.snapshot(1));
    let snapshot = cluster.replica(1).snapshot().cloned().expect("it is there");
    assert_eq!(
        (snapshot.position().index, snapshot.config().to_string()),
        (index(3), "{1,2,3}".to_owned())
    );
}

#[test]
fn after_a_restart_the_state_is_loaded_if_and_only_if_it_is_older() {
    for (applied, loads) in [(0, true), (21, true), (22, false)] {
        let mut cluster = behind();
        let store = cluster.member(1).store.clone();
        let mut replica = Replica::<Vec<u8>>::restart(
            id(1),
            options(),
            store.stored(index(applied)),
            Start::Later,
        )
        .expect("it fits");
        assert_eq!(replica.applied(), index(applied));
        let batch = replica.next_batch().expect("a timer");
        let outputs: Vec<_> = replica
            .persisted(batch)
            .map(|output| format!("{output:?}"))
            .collect();
        assert_eq!(
            outputs
                .iter()
                .any(|output| output.starts_with("LoadSnapshot")),
            loads,
            "{outputs:?}"
        );
    }
    let mut cluster = behind();
    cluster.crash(1);
    cluster.run(1);
    assert_eq!(cluster.take_events(1), ["load 1/22"]);
    assert_eq!(encode_state(&cluster.member(1).state).len(), 40);
}

/// Lost chunks and repairs are sent again at timeouts, which a leader under steady writes must therefore reach.
#[test]
fn writes_do_not_postpone_the_timeouts_of_a_leader() {
    let mut cluster = behind();
    assert_eq!(cluster.replica(1).options().node.stable_leadership, None);
    for number in 0..5 {
        cluster.propose(1, &[number]);
        let outputs = cluster.run(1);
        assert!(!outputs.contains(&"timer Leader".into()), "{outputs:?}");
        cluster.settle();
    }
}
