//! Chunks that no leader sends in this order, or at all.

use raftbare_tests::values::{id, index};

use crate::cluster::{Cluster, options};
use crate::snapshots::{behind, transfer_until};

/// Node 3 has the first 8 bytes of the snapshot at index 22, and this is the next chunk.
fn next_chunk() -> (Cluster, Vec<u8>) {
    let mut cluster = behind();
    transfer_until(&mut cluster, 8);
    cluster.run(3);
    cluster.deliver();
    cluster.run(1);
    let next = cluster
        .in_flight
        .iter()
        .find(|packet| packet.text == "chunk 8+8");
    let bytes = next.expect("the next chunk").bytes.clone();
    cluster.in_flight.clear();
    (cluster, bytes)
}

/// The offsets of a chunk's fields. They are fixed here, because all numbers are small.
const FROM: usize = 1;
const TERM: usize = 2;
const INDEX: usize = 3;
const OFFSET: usize = 17;

/// The snapshot that node 3 is receiving: its index, and the number of bytes received so far.
fn incoming(cluster: &mut Cluster) -> Option<(u64, u64)> {
    let (snapshot, offset) = cluster.replica(3).incoming_snapshot()?;
    Some((snapshot.position().index.get(), offset))
}

#[test]
fn the_next_chunk_is_taken() {
    let (mut cluster, chunk) = next_chunk();
    assert_eq!(chunk[OFFSET], 8);
    cluster.receive(3, &chunk);
    assert_eq!(incoming(&mut cluster), Some((22, 16)));
}

#[test]
fn an_oversized_or_empty_chunk_is_not_stored() {
    let (mut cluster, chunk) = next_chunk();
    let too_long = [chunk.as_slice(), &[0; 40]].concat();
    for strange in [too_long.as_slice(), &chunk[..=OFFSET]] {
        cluster.receive(3, strange);
        assert!(cluster.take_batch(3), "it is answered");
        let batch = cluster
            .member(3)
            .pending_batch
            .as_ref()
            .expect("a batch is pending");
        assert!(batch.chunk().is_none());
        cluster.persist(3);
        assert_eq!(incoming(&mut cluster), Some((22, 8)));
    }
    // The replies show no progress, so the leader retransmits only after its timeout.
    cluster.wait_for_resend(1);
    assert_eq!(cluster.take_events(3), ["load 1/22"]);
}

#[test]
fn of_two_snapshots_of_a_leader_the_newer_one_is_taken() {
    let (mut cluster, mut chunk) = next_chunk();
    chunk[INDEX] = 16;
    cluster.receive(3, &chunk);
    assert_eq!(cluster.run(3), ["timer Follower"]);
    assert_eq!(incoming(&mut cluster), Some((22, 8)));
    chunk[INDEX] = 30;
    chunk[OFFSET] = 0;
    cluster.receive(3, &chunk);
    assert_eq!(incoming(&mut cluster), Some((30, 8)));
}

#[test]
fn the_same_index_with_another_checksum_starts_anew() {
    let (mut cluster, mut chunk) = next_chunk();
    chunk[INDEX + 9] ^= 1; // in the checksum
    cluster.receive(3, &chunk);
    assert_eq!(incoming(&mut cluster), Some((22, 0)));
}

#[test]
fn a_second_chunk_beyond_the_receive_window_is_dropped() {
    let (mut cluster, second) = next_chunk();
    let mut first = second.clone();
    first[OFFSET] = 0;
    cluster.crash(3);
    cluster.run(3);
    cluster.receive(3, &first);
    cluster.receive(3, &second);
    assert_eq!(incoming(&mut cluster), Some((22, 8)));
    cluster.run(3);
    assert_eq!(cluster.member(3).store.incoming.len(), 8);
}

#[test]
fn damaged_bytes_that_no_batch_contains_are_not_acknowledged() {
    let (mut cluster, second) = next_chunk();
    let mut first = second.clone();
    first[OFFSET] = 0;
    cluster.options.max_snapshot_bytes_in_flight = 40;
    cluster.crash(3);
    cluster.run(3);
    cluster.receive(3, &first);
    // All the rest at once, and with wrong bytes.
    cluster.receive(3, &[second.as_slice(), &[0; 24]].concat());
    assert_eq!(incoming(&mut cluster), Some((22, 0)));
    cluster.run(3);
    let sent: Vec<_> = cluster
        .in_flight
        .iter()
        .filter(|packet| packet.from == 3)
        .collect();
    assert_eq!(sent.len(), 1);
    // The notice of a wrong checksum, which names no snapshot and no bytes.
    assert!(sent[0].bytes.ends_with(&[0, 0, 2, 0]));
}

#[test]
fn a_leader_ignores_chunks_and_a_follower_ignores_its_own() {
    let (mut cluster, mut chunk) = next_chunk();
    chunk[INDEX] = 30;
    chunk[OFFSET] = 0;
    for (from, term) in [(2, 2), (1, 2)] {
        chunk[FROM] = from;
        chunk[TERM] = term;
        cluster.receive(1, &chunk);
        assert!(cluster.replica(1).incoming_snapshot().is_none());
    }
    chunk[FROM] = 3;
    cluster.receive(3, &chunk);
    assert_eq!(incoming(&mut cluster), Some((22, 8)));
}

#[test]
fn a_chunk_of_an_already_committed_snapshot_is_answered_but_not_stored() {
    let (mut cluster, chunk) = next_chunk();
    cluster.wait_for_resend(1);
    assert_eq!(cluster.replica(3).applied(), index(22));
    cluster.receive(3, &chunk);
    assert!(cluster.replica(3).incoming_snapshot().is_none());
    assert_eq!(cluster.run(3), ["timer Follower", "to 1: chunk reply"]);
}

#[test]
fn a_chunk_of_what_was_applied_before_a_restart_is_answered_and_not_stored() {
    let (_, mut chunk) = next_chunk();
    chunk[OFFSET] = 0;
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    for number in 0..20_u8 {
        cluster.propose(1, &[number]);
    }
    cluster.settle();
    cluster.fire_timer(1);
    assert_eq!(cluster.replica(3).applied(), index(22));
    cluster.restart(3);
    cluster.run(3);
    cluster.take_events(3);
    cluster.receive(3, &chunk);
    assert!(cluster.replica(3).incoming_snapshot().is_none());
    assert_eq!(cluster.run(3), ["timer Follower", "to 1: chunk reply"]);
    cluster.fire_timer(1);
    // The state did not go back to the snapshot, and nothing is applied twice.
    assert_eq!(cluster.take_events(3), [""; 0]);
}

#[test]
fn a_reply_for_another_snapshot_or_term_is_ignored() {
    let (mut cluster, chunk) = next_chunk();
    cluster.receive(3, &chunk);
    cluster.run(3);
    let reply = cluster.in_flight.remove(0);
    assert_eq!(reply.text, "chunk reply");
    for field in [TERM, INDEX, INDEX + 2] {
        let mut other = reply.bytes.clone();
        other[field] ^= 1;
        cluster.receive(1, &other);
        assert_eq!(cluster.replica(1).snapshot_progress(id(3)), Some(8));
        assert!(!cluster.take_batch(1));
    }
    cluster.receive(1, &reply.bytes);
    assert_eq!(cluster.replica(1).snapshot_progress(id(3)), Some(16));
}

#[test]
fn duplicate_replies_cause_no_duplicate_chunks() {
    let mut cluster = behind();
    cluster.replica(1).handle_timeout();
    cluster.run(1);
    let mut chunks = Vec::new();
    for _ in 0..100 {
        for packet in std::mem::take(&mut cluster.in_flight) {
            if packet.text.starts_with("chunk ") && packet.text != "chunk reply" {
                chunks.push(packet.text);
            }
            for _ in 0..2 {
                cluster.receive(packet.to, &packet.bytes);
                cluster.run(packet.to);
            }
        }
    }
    assert_eq!(cluster.take_events(3), ["load 1/22"]);
    let sent = chunks.len();
    chunks.sort();
    chunks.dedup();
    assert!(
        sent > 2 && sent == chunks.len(),
        "{sent} were sent of {chunks:?}"
    );
}

#[test]
fn an_answer_without_progress_sends_nothing_again() {
    let (mut cluster, mut chunk) = next_chunk();
    let mut answers = Vec::new();
    for progress in [16, 24] {
        cluster.receive(3, &chunk);
        cluster.run(3);
        answers.push(cluster.in_flight.remove(0).bytes);
        cluster.receive(1, &answers[answers.len() - 1]);
        cluster.run(1);
        chunk = cluster.in_flight.remove(0).bytes;
        assert_eq!(cluster.replica(1).snapshot_progress(id(3)), Some(progress));
    }
    // A late reply.
    cluster.receive(1, &answers[0]);
    assert!(!cluster.take_batch(1));
    assert_eq!(cluster.replica(1).snapshot_progress(id(3)), Some(24));
    // A duplicate of the latest reply, after a timeout.
    cluster.replica(1).handle_timeout();
    cluster.run(1);
    cluster.receive(1, &answers[1]);
    assert!(!cluster.take_batch(1));
}
