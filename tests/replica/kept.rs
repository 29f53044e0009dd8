//! Entries that are kept after a snapshot, for followers that lack only a few.

use std::rc::Rc;

use raftbare::replica::{Replica, ReplicaOptions};
use raftbare::{NodeId, Term};

use crate::cluster::{Cluster, options};
use crate::timed::Timed;

const SLOT: usize = size_of::<(Term, Option<Vec<u8>>)>();

fn keeping(keep_bytes: usize) -> ReplicaOptions {
    let mut options = options();
    options.keep_bytes = keep_bytes;
    options
}

/// Node 3 misses this many commands, after which nodes 1 and 2 take a snapshot.
fn missed(options: &ReplicaOptions, commands: u8) -> Cluster {
    let mut cluster = Cluster::bootstrapped(3, options);
    cluster.isolated.insert(3);
    for number in 0..commands {
        cluster.propose(1, &[number]);
        cluster.settle();
    }
    cluster.fire_timer(1);
    assert!(cluster.snapshot(1) && cluster.snapshot(2));
    cluster.isolated.clear();
    cluster
}

fn loads(cluster: &mut Cluster, node: u64) -> usize {
    let events = cluster.take_events(node);
    events
        .iter()
        .filter(|event| event.starts_with("load"))
        .count()
}

#[test]
fn a_slow_follower_under_load_gets_no_snapshot() {
    for delay_ms in [2, 5, 10] {
        let run = |keep_bytes| {
            let mut options = ReplicaOptions::default();
            options.snapshot_after = 1_000;
            options.keep_bytes = keep_bytes;
            let mut timed = Timed::new(&options, delay_ms);
            for _ in 0..4_500 {
                timed.propose(1_000);
                timed.advance(2);
            }
            timed.advance(200);
            assert_eq!([1, 2, 3].map(|node| timed.applied(node)), [4_502; 3]);
            (timed.chunks, timed.member(3).loads)
        };
        assert_eq!(run(ReplicaOptions::default().keep_bytes), (0, 0));
        if delay_ms == 10 {
            assert_ne!(run(0), (0, 0), "the scenario needs kept entries");
        }
    }
}

#[test]
fn a_lagging_follower_catches_up_from_retained_entries() {
    for (keep_bytes, snapshots) in [(16 << 20, 0), (0, 1)] {
        for asynchronous in [false, true] {
            for commands in [1, 19] {
                let mut options = keeping(keep_bytes);
                options.node.asynchronous_storage = asynchronous;
                let mut cluster = missed(&options, commands);
                (0..3).for_each(|_| cluster.fire_timer(1));
                assert_eq!(loads(&mut cluster, 3), snapshots, "{commands} commands");
                cluster.assert_equal_states();
            }
        }
    }
}

#[test]
fn a_new_leader_sends_its_retained_entries() {
    let mut cluster = missed(&keeping(10_000), 19);
    cluster.elect(2);
    cluster.fire_timer(2);
    assert_eq!(loads(&mut cluster, 3), 0);
    cluster.assert_equal_states();
}

#[test]
fn a_log_that_differs_before_the_snapshot_is_repaired_by_entries() {
    let mut cluster = Cluster::bootstrapped(3, &keeping(10_000));
    cluster.isolated.insert(1);
    for number in 0..9 {
        cluster.propose(1, &[number]);
    }
    cluster.run(1);
    cluster.in_flight.clear();
    cluster.elect(2);
    for number in 10..30 {
        cluster.propose(2, &[number]);
    }
    cluster.settle();
    cluster.fire_timer(2);
    assert!(cluster.snapshot(2));
    cluster.isolated.clear();
    (0..3).for_each(|_| cluster.fire_timer(2));
    assert_eq!(loads(&mut cluster, 1), 0);
    cluster.assert_equal_states();
}

#[test]
fn as_many_entries_are_kept_as_fit() {
    const KEEP_BYTES: usize = 64 << 10;
    for len in [10, 1_000, 32 << 10] {
        let mut options = ReplicaOptions::default();
        options.snapshot_after = 3_000;
        options.keep_bytes = KEEP_BYTES;
        let mut timed = Timed::new(&options, 1);
        for _ in 0..3_100 {
            timed.propose(len);
            timed.advance(1);
        }
        timed.advance(100);
        let kept = timed.retained_lengths(1);
        assert!(kept.iter().all(|&retained| retained == len));
        assert_eq!(kept.len(), KEEP_BYTES / (SLOT + len), "{len} bytes");
        for node in [2, 3] {
            let start = timed.replica(node).node().log_start();
            assert_eq!(start, timed.replica(1).node().log_start());
        }
    }
}

#[test]
fn the_log_of_the_node_starts_at_the_snapshot() {
    let mut cluster = missed(&keeping(10_000), 19);
    let node = cluster.replica(1).node();
    let snapshot = node.log().snapshot_position();
    assert_eq!(snapshot.index.get(), 21);
    assert_eq!(node.log().entries().prev_position(), snapshot);
    assert_eq!(node.log_start().index.get(), 0);
}

#[test]
fn after_a_restart_nothing_is_kept() {
    let mut cluster = missed(&keeping(10_000), 19);
    cluster.crash(1);
    let node = cluster.replica(1).node();
    assert_eq!(node.log_start(), node.log().snapshot_position());
}

#[test]
fn installing_a_snapshot_retains_no_entries() {
    let mut cluster = missed(&keeping(3 * (SLOT + 1)), 19);
    assert_eq!(cluster.replica(1).node().log_start().index.get(), 18);
    (0..3).for_each(|_| cluster.fire_timer(1));
    assert_eq!(loads(&mut cluster, 3), 1);
    let node = cluster.replica(3).node();
    assert_eq!(node.log_start(), node.log().snapshot_position());
    cluster.assert_equal_states();
}

/// Stores cannot tell whether entries are kept, so versions that keep none can open them.
#[test]
fn kept_entries_change_nothing_in_the_store() {
    for nodes in [1, 3] {
        let run = |keep_bytes| {
            let mut cluster = Cluster::<Vec<u8>>::bootstrapped(nodes, &keeping(keep_bytes));
            for number in 0..100 {
                cluster.propose(1, &[number]);
                cluster.settle();
                if number % 40 == 39 {
                    assert!(cluster.snapshot(1));
                }
            }
            cluster.fire_timer(1);
            let stores = cluster
                .members
                .values()
                .map(|member| format!("{:?}", member.store));
            stores.collect::<Vec<_>>()
        };
        assert_eq!(run(0), run(16 << 20));
    }
}

/// Returns a leader whose snapshot has just replaced 300 commands with this payload.
fn after_a_long_log(payload: &Rc<[u8]>) -> Replica<Rc<[u8]>> {
    let id = NodeId::new(1);
    let mut replica = Replica::start(id, keeping(0));
    replica.create_cluster(&[id]);
    for _ in 0..300 {
        replica.propose(payload.clone()).expect("it leads");
        while let Some(batch) = replica.next_batch() {
            replica.persisted(batch).for_each(drop);
        }
    }
    let snapshot = replica.begin_snapshot().expect("there are commands");
    let last = snapshot.position();
    assert!(replica.finish_snapshot(snapshot));
    assert!(Rc::strong_count(payload) > 100 && replica.payload(last).is_none());
    replica
}

#[test]
fn a_burst_of_requests_frees_only_two_payloads_for_each_new_one() {
    let payload = Rc::from([7]);
    let mut replica = after_a_long_log(&payload);
    let before = Rc::strong_count(&payload);
    for _ in 0..5 {
        replica.propose(Rc::from([8])).expect("it leads");
        replica.read().expect("it leads");
    }
    assert_eq!(before - Rc::strong_count(&payload), 10);
}

#[test]
fn a_long_log_is_freed_in_steps() {
    let payload = Rc::from([7]);
    let mut replica = after_a_long_log(&payload);
    (0..2).for_each(|_| replica.handle_timeout());
    assert_eq!(Rc::strong_count(&payload), 1);
}
