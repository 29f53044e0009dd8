//! What a runtime or an operator can get wrong without stopping the cluster or losing data.

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, RefUnwindSafe, UnwindSafe, catch_unwind, resume_unwind};

use raftbare::LogEntry;
use raftbare::replica::{NewSnapshot, Output, Replica};
use raftbare_tests::values::{append_call, at, entries, id, term};

use crate::cluster::{Cluster, envelope, options};
use crate::snapshots::behind;

/// Three nodes that all want a snapshot.
fn due() -> Cluster {
    let mut options = options();
    options.snapshot_after = 4;
    let mut cluster = Cluster::bootstrapped(3, &options);
    write(&mut cluster, 5);
    assert!(cluster.replica(1).wants_snapshot());
    cluster
}

fn write(cluster: &mut Cluster, commands: u8) {
    for number in 0..commands {
        cluster.propose(1, &[number]);
        cluster.settle();
    }
    cluster.fire_timer(1);
}

fn begin(cluster: &mut Cluster, node: u64) -> NewSnapshot {
    let new = cluster.replica(node).begin_snapshot();
    new.expect("something is new")
}

fn last_index(cluster: &mut Cluster, node: u64) -> u64 {
    let log = cluster.replica(node).node().log();
    log.last_position().index.get()
}

#[test]
fn a_dropped_snapshot_is_wanted_again_and_a_slow_one_is_not() {
    let mut cluster = due();
    let new = begin(&mut cluster, 1);
    write(&mut cluster, 20);
    assert!(!cluster.replica(1).wants_snapshot());
    drop(new);
    assert!(cluster.replica(1).wants_snapshot());
    assert!(cluster.snapshot(1));
}

#[test]
fn a_dropped_snapshot_does_not_block_a_marker() {
    let mut cluster = due();
    drop(begin(&mut cluster, 1));
    let replica = cluster.replica(1);
    assert!(replica.compact_log(replica.applied()));
}

#[test]
fn a_follower_that_has_dropped_a_snapshot_takes_that_of_the_leader() {
    let mut cluster = behind();
    drop(begin(&mut cluster, 3));
    cluster.fire_timer(1);
    assert_eq!(cluster.take_events(3), ["load 1/22"]);
}

#[test]
fn a_clone_of_the_replica_hides_no_drop() {
    let mut cluster = due();
    let new = begin(&mut cluster, 1);
    let clone = cluster.replica(1).clone();
    drop(new);
    assert!(cluster.replica(1).wants_snapshot() && clone.wants_snapshot());
}

#[test]
fn the_first_of_two_snapshots_counts_after_the_second_is_dropped_even_on_another_thread() {
    fn is_plain<T: Send + Sync + Unpin + UnwindSafe + RefUnwindSafe>(_: &T) {}
    let mut cluster = due();
    let first = begin(&mut cluster, 1);
    drop(begin(&mut cluster, 1));
    let first = std::thread::spawn(|| first).join().unwrap();
    is_plain(&first);
    is_plain(cluster.replica(1));
    assert!(!cluster.replica(1).wants_snapshot());
    assert!(cluster.replica(1).finish_snapshot(first));
}

#[test]
fn a_cluster_above_a_lowered_max_log_commits_an_entry_that_only_the_leader_has() {
    let mut cluster = Cluster::bootstrapped(3, &options());
    write(&mut cluster, 20);
    cluster.isolated.insert(1);
    cluster.propose(1, b"only at the leader");
    cluster.run(1);
    cluster.deliver();
    cluster.isolated.clear();
    cluster.options.max_log = 10;
    (1..=3).for_each(|node| cluster.crash(node));
    cluster.elect(1);
    cluster.fire_timer(1);
    for node in 1..=3 {
        assert_eq!(cluster.member(node).state.len(), 21, "node {node}");
        assert!(cluster.snapshot(node));
    }
    write(&mut cluster, 1);
    assert_eq!(cluster.member(3).state.len(), 22);
}

#[test]
fn max_log_can_be_lowered_one_node_at_a_time() {
    let mut cluster = Cluster::bootstrapped(3, &options());
    write(&mut cluster, 20);
    cluster.options.max_log = 10;
    for node in [3, 2] {
        cluster.crash(node);
        write(&mut cluster, 1);
        assert!(cluster.snapshot(node));
    }
    write(&mut cluster, 1);
    (0..64).for_each(|_| cluster.fire_timer(1));
    cluster.assert_equal_states();
    assert_eq!(cluster.member(3).state.len(), 23);
}

#[test]
fn restarts_do_not_let_a_log_within_max_log_exceed_it() {
    let mut cluster = Cluster::bootstrapped(3, &options());
    cluster.options.max_log = 8;
    for _ in 0..5 {
        cluster.crash(3);
        write(&mut cluster, 20);
        // The initial configuration, the start of the term, and the commands.
        assert_eq!(last_index(&mut cluster, 3), 2 + 8);
    }
}

#[test]
fn messages_that_were_not_taken_cause_no_batch() {
    let mut cluster: Cluster = Cluster::bootstrapped(3, &options());
    let replica = cluster.replica(1);
    replica.handle_timeout();
    let batch = replica.next_batch().expect("a heartbeat is due");
    let first = replica.persisted(batch).next();
    assert!(matches!(first, Some(Output::SetTimer(_))));
    assert!(replica.next_batch().is_none());
}

/// A payload whose conversion from `B` panics the first time.
#[derive(Clone)]
struct Picky(Vec<u8>);

impl AsRef<[u8]> for Picky {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl From<&[u8]> for Picky {
    fn from(bytes: &[u8]) -> Self {
        thread_local!(static HAS_PANICKED: Cell<bool> = const { Cell::new(false) });
        if bytes == b"B" && !HAS_PANICKED.replace(true) {
            resume_unwind(Box::new(()));
        }
        Self(bytes.to_vec())
    }
}

#[test]
fn a_caught_panic_in_the_conversion_of_a_payload_mixes_no_commands() {
    let mut replica = Replica::<Picky>::start(id(2), options());
    let log = [
        LogEntry::Term(term(1)),
        LogEntry::Command,
        LogEntry::Command,
    ];
    let call = append_call(1, 1, 1, 0, entries(at(0, 0), log));
    let bytes = envelope(&call, &[b"A", b"B"]);
    assert!(catch_unwind(AssertUnwindSafe(|| replica.receive(&bytes))).is_err());
    replica.receive(&bytes).unwrap();
    let payload = |index| replica.payload(at(1, index)).unwrap().as_ref();
    assert_eq!([payload(2), payload(3)], [b"A", b"B"]);
}
