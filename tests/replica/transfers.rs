//! Snapshot transfers with leader changes, newer snapshots and late chunks.

use raftbare_tests::values::{id, joint, refusal, with_non_voters};

use crate::cluster::{Cluster, envelope, options};
use crate::snapshots::{behind, transfer_until};

#[test]
fn a_follower_gets_the_snapshot_after_a_leader_change() {
    for takes_newer in [false, true] {
        let mut cluster = behind();
        transfer_until(&mut cluster, 16);
        cluster.isolated.insert(1);
        cluster.in_flight.clear();
        cluster.elect(2);
        if takes_newer {
            cluster.propose(2, b"newer");
        }
        cluster.settle();
        cluster.fire_timer(2);
        cluster.fire_timer(2);
        assert_eq!(
            cluster.take_events(3).first().map(String::as_str),
            Some("load 1/22")
        );
        cluster.isolated.clear();
        cluster.fire_timer(2);
        cluster.fire_timer(2);
        cluster.assert_equal_states();
    }
}

/// The new leader's snapshot is older than the one that was in flight, and that leader is gone.
#[test]
fn an_older_snapshot_from_a_new_leader_is_accepted() {
    let mut cluster = behind();
    cluster.isolated.insert(3);
    for number in 20..40_u8 {
        cluster.propose(1, &[number]);
    }
    cluster.settle();
    cluster.fire_timer(1);
    assert!(cluster.snapshot(1)); // node 2 keeps the older one
    cluster.isolated.clear();
    transfer_until(&mut cluster, 16);
    // Node 3 has no timeout of its own in all of this.
    cluster.isolated.insert(1);
    cluster.in_flight.clear();
    cluster.replica(2).handle_timeout();
    cluster.settle();
    for _ in 0..3 {
        cluster.fire_timer(2);
    }
    assert!(cluster.replica(2).node().role().is_leader());
    assert_eq!(
        cluster.take_events(3).first().map(String::as_str),
        Some("load 1/22")
    );
    cluster.isolated.clear();
    cluster.fire_timer(2);
    cluster.fire_timer(2);
    cluster.assert_equal_states();
}

/// A leader that has kept its log brings the entries, and the snapshot that was in flight is forgotten.
#[test]
fn a_transfer_that_the_log_overtakes_is_over() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    cluster.isolated.insert(3);
    for number in 0..20_u8 {
        cluster.propose(1, &[number]);
    }
    cluster.settle();
    cluster.fire_timer(1);
    assert!(cluster.snapshot(1)); // node 2 takes none
    cluster.isolated.clear();
    transfer_until(&mut cluster, 16);
    cluster.run(3);
    cluster.deliver();
    cluster.run(1);
    let late = cluster
        .in_flight
        .iter()
        .find(|packet| packet.text == "chunk 16+8")
        .cloned()
        .expect("the next chunk");
    cluster.isolated.insert(1);
    cluster.in_flight.clear();
    cluster.elect(2);
    cluster.fire_timer(2);
    assert_eq!(cluster.take_events(3).len(), 20);
    assert_eq!(cluster.replica(3).incoming_snapshot(), None);
    assert!(cluster.replica(3).begin_snapshot().is_some());
    cluster.receive(3, &late.bytes); // ignored
    assert_eq!(cluster.replica(3).incoming_snapshot(), None);
}

#[test]
fn a_late_chunk_of_an_older_snapshot_does_not_end_a_transfer() {
    let mut cluster = behind();
    transfer_until(&mut cluster, 8);
    cluster.run(3);
    cluster.deliver();
    cluster.run(1);
    let late = cluster
        .in_flight
        .iter()
        .find(|packet| packet.text == "chunk 8+8")
        .cloned()
        .expect("the next chunk");
    cluster.settle();
    assert_eq!(cluster.take_events(3), ["load 1/22"]);
    cluster.isolated.insert(3);
    for number in 20..40_u8 {
        cluster.propose(1, &[number]);
    }
    cluster.settle();
    cluster.fire_timer(1);
    assert!(cluster.snapshot(1));
    cluster.isolated.clear();
    transfer_until(&mut cluster, 16);
    cluster.run(3);
    cluster.receive(3, &late.bytes);
    assert_eq!(
        cluster
            .replica(3)
            .incoming_snapshot()
            .map(|(_, offset)| offset),
        Some(16)
    );
    cluster.settle();
    assert_eq!(cluster.take_events(3), ["load 1/42"]);
}

#[test]
fn a_chunk_is_ignored_in_a_later_term_and_by_a_leader() {
    let mut cluster = behind();
    transfer_until(&mut cluster, 8);
    cluster.run(3);
    cluster.deliver();
    cluster.run(1);
    let chunk = cluster
        .in_flight
        .iter()
        .find(|packet| packet.text == "chunk 8+8")
        .cloned()
        .expect("the next chunk");
    cluster.replica(3).handle_timeout(); // a newer term
    cluster.run(3);
    cluster.receive(3, &chunk.bytes);
    assert!(!cluster.take_batch(3));
    let (_, bytes) = cluster
        .replica(3)
        .incoming_snapshot()
        .expect("it may go on");
    assert_eq!(bytes, 8);
    // A leader ignores the chunk too.
    cluster.receive(1, &chunk.bytes);
    assert!(!cluster.take_batch(1));
}

#[test]
fn a_leader_that_steps_down_sends_no_more_chunks() {
    let mut cluster = behind();
    transfer_until(&mut cluster, 8);
    cluster.replica(1).handle_timeout();
    assert!(cluster.take_batch(1)); // a chunk is due with it
    for _ in 0..10 {
        cluster.replica(1).handle_timeout();
    }
    cluster.replica(2).handle_timeout();
    cluster.run(2);
    let call = cluster
        .in_flight
        .iter()
        .find(|packet| packet.from == 2 && packet.to == 1)
        .cloned()
        .expect("a call for votes");
    cluster.receive(1, &call.bytes);
    assert!(!cluster.replica(1).node().role().is_leader());
    let outputs = cluster.persist(1);
    assert!(
        outputs.iter().all(|output| !output.contains("chunk")),
        "{outputs:?}"
    );
}

#[test]
fn a_leader_that_is_removed_sends_no_more_chunks() {
    let mut cluster = behind();
    transfer_until(&mut cluster, 8);
    cluster.propose_config(1, joint(&[1, 2, 3], &[2]));
    for _ in 0..2 {
        cluster.run(1);
        cluster.deliver();
        cluster.run(2);
        cluster.in_flight.retain(|packet| packet.to == 1);
        if cluster.replica(1).node().config().is_joint_consensus() {
            cluster.deliver();
        }
    }
    cluster.replica(1).handle_timeout();
    assert!(cluster.take_batch(1)); // a chunk is due with it
    cluster.deliver(); // C_new is committed
    assert!(!cluster.replica(1).node().role().is_leader());
    let outputs = cluster.persist(1);
    assert!(
        outputs.iter().all(|output| !output.contains("chunk")),
        "{outputs:?}"
    );
}

#[test]
fn a_transfer_ends_with_the_leadership() {
    let mut cluster = behind();
    transfer_until(&mut cluster, 8);
    assert!(cluster.replica(1).snapshot_progress(id(3)).is_some());
    cluster.receive(1, &envelope(&refusal(2, 9, 1), &[]));
    cluster.run(1);
    assert_eq!(cluster.replica(1).snapshot_progress(id(3)), None);
}

#[test]
fn a_transfer_ends_although_a_sole_voter_wins_again_before_its_next_batch() {
    let mut cluster: Cluster = Cluster::bootstrapped(1, &options());
    cluster.add(3);
    cluster.isolated.insert(3);
    cluster.propose_config(1, with_non_voters(&[1], &[2, 3]));
    for number in 0..20 {
        cluster.propose(1, &[number]);
    }
    cluster.settle();
    assert!(cluster.snapshot(1));
    cluster.isolated.clear();
    transfer_until(&mut cluster, 8);

    cluster.receive(1, &envelope(&refusal(2, 9, 1), &[]));
    cluster.replica(1).handle_timeout();
    assert!(cluster.replica(1).node().role().is_leader());
    cluster.run(1);
    assert_eq!(cluster.replica(1).snapshot_progress(id(3)), None);

    // The new term has a transfer of its own.
    cluster.fire_timer(1);
    assert_eq!(cluster.member(3).state.len(), 20);
}

/// Under steady writes a leader sends no heartbeats. If it waited for its next periodic probe, it could compact its log
/// again first, and the follower would get one snapshot after another.
#[test]
fn the_entries_after_a_snapshot_follow_without_a_heartbeat() {
    for writes in 0..=16 {
        let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
        cluster.isolated.insert(3);
        for number in 0..20_u8 {
            cluster.propose(1, &[number]);
            cluster.settle();
        }
        assert!(cluster.snapshot(1));
        cluster.isolated.clear();
        transfer_until(&mut cluster, 8);
        for number in 0..writes {
            cluster.propose(1, &[number]);
            cluster.run(1);
        }
        cluster.settle();
        let last = cluster.propose(1, b"next").position().index;
        cluster.settle();
        let matched = cluster.replica(1).node().match_index(id(3));
        assert_eq!(matched, Some(last), "{writes} writes during the transfer");
    }
}

#[test]
fn completing_one_transfer_does_not_end_another() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(5, &options());
    cluster.isolated.extend([4, 5]);
    for number in 0..20_u8 {
        cluster.propose(1, &[number]);
    }
    cluster.settle();
    cluster.fire_timer(1);
    assert!(cluster.snapshot(1));
    cluster.isolated.clear();
    cluster.replica(1).handle_timeout();
    for _ in 0..20 {
        if cluster.replica(1).snapshot_progress(id(5)) == Some(8) {
            break;
        }
        for node in [1, 4, 5] {
            cluster.run(node);
        }
        cluster.deliver();
    }
    cluster.isolated.insert(5);
    cluster.settle();
    let progress = [4, 5].map(|node| cluster.replica(1).snapshot_progress(id(node)));
    assert_eq!(progress, [None, Some(8)]);
}
