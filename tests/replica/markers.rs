//! A state on disk: `compact_log` leaves a marker, and the state is copied when a follower needs it.

use raftbare::LogIndex;
use raftbare::replica::{NewSnapshot, Problem, Replica, Snapshot, Start, StoredError};
use raftbare_tests::values::{id, ids};

use crate::cluster::{Cluster, options};

fn compact(cluster: &mut Cluster, node: u64) {
    let member = cluster.member(node);
    member.applied = member.replica.applied();
    assert!(member.replica.compact_log(member.applied));
    cluster.run(node);
}

/// Nodes 1 and 2 have a marker at the end of their logs. Node 3 has missed an election and these commands, and is still cut off.
fn compacted(commands: &[&[u8]]) -> Cluster {
    let mut cluster = Cluster::bootstrapped(3, &options());
    cluster.isolated.insert(3);
    for command in commands {
        cluster.propose(1, command);
    }
    cluster.settle();
    cluster.replica(1).transfer_leadership(id(2)).unwrap();
    cluster.settle();
    cluster.fire_timer(2);
    compact(&mut cluster, 1);
    compact(&mut cluster, 2);
    cluster
}

#[test]
fn compaction_needs_no_copy_and_a_restart_applies_nothing_twice() {
    let mut cluster = compacted(&[b"a", b"b"]);
    assert!(cluster.member(1).store.records.is_empty());
    assert!(!cluster.replica(2).wants_copy());
    cluster.restart(1);
    assert!(
        cluster
            .replica(1)
            .snapshot()
            .is_some_and(Snapshot::is_marker)
    );
    cluster.take_events(1);
    cluster.propose(2, b"c");
    cluster.settle();
    cluster.fire_timer(2);
    assert_eq!(cluster.take_events(1), ["apply 2/6 c"]);
}

#[test]
fn the_copy_is_made_although_nothing_can_commit() {
    for commands in [&[&b"a"[..], b"b"][..], &[]] {
        let mut cluster = compacted(commands);
        cluster.isolated = [2].into();
        cluster.restart(1);
        cluster.restart(3);
        cluster.elect(1);
        let marker = cluster.replica(1).snapshot().unwrap().position();
        assert_eq!(cluster.replica(1).applied(), marker.index);
        assert!(cluster.replica(1).wants_copy());
        assert!(cluster.snapshot(1));
        assert!(
            !cluster.replica(1).wants_copy(),
            "an empty state is a copy too"
        );
        cluster.propose(1, b"c");
        cluster.settle();
        cluster.fire_timer(1);
        assert!(cluster.take_events(3).contains(&format!("load {marker}")));
        assert_eq!(cluster.member(3).state, [commands, &[b"c"]].concat());
    }
}

#[test]
fn a_missing_copy_is_reported_and_no_snapshot_is_sent() {
    let mut cluster = compacted(&[b"a"]);
    cluster.isolated.clear();
    for _ in 0..250 {
        cluster.fire_timer(2);
        assert!(cluster.replica(2).wants_copy());
        assert_eq!(cluster.replica(3).incoming_snapshot(), None);
    }
    assert_eq!(cluster.replica(3).snapshot(), None);
    let problem = Problem::MemberNeedsCopy(id(3));
    assert!(cluster.replica(2).problems().eq([problem]));
    assert!(problem.to_string().contains("`wants_copy`"));
}

#[test]
fn an_idle_node_can_return_to_a_state_in_memory() {
    let mut cluster = compacted(&[b"a"]);
    assert!(cluster.snapshot(1));
    cluster.crash(1);
    cluster.run(1);
    assert_eq!(cluster.member(1).state, [b"a"]);
}

#[test]
fn a_copy_that_has_failed_is_wanted_again() {
    let mut cluster = compacted(&[b"a"]);
    cluster.isolated.clear();
    cluster.fire_timer(2);
    let leader = cluster.replica(2);
    let copy = leader.begin_snapshot().unwrap();
    assert!(!leader.wants_copy());
    leader.abandon_snapshot(copy);
    assert!(leader.wants_copy());
}

/// A marker has no state, so a follower that accepted it would lose its data.
#[test]
fn a_follower_rejects_a_marker_that_is_sent_to_it() {
    let mut cluster = compacted(&[b"a"]);
    cluster.isolated.clear();
    cluster.fire_timer(2);
    let mut marker = Vec::new();
    cluster
        .replica(2)
        .snapshot()
        .unwrap()
        .encode(&mut marker)
        .unwrap();
    // A chunk from node 2 in term 2, at offset 0.
    cluster.receive(3, &[&[0x26, 2, 2], &marker[1..], &[0]].concat());
    cluster.run(3);
    assert_eq!(cluster.replica(3).snapshot(), None);
    assert!(cluster.replica(3).problems().eq([Problem::SnapshotDamaged]));
}

#[test]
fn a_state_behind_its_marker_does_not_start() {
    let mut cluster = compacted(&[b"a", b"b"]);
    let needed = cluster.replica(1).applied();
    for applied in (0..needed.get()).map(LogIndex::new) {
        let stored = cluster.member(1).store.stored::<Vec<u8>>(applied);
        let error = Replica::restart(id(1), options(), stored, Start::Later).unwrap_err();
        assert_eq!(error, StoredError::StateBehind { applied, needed });
    }
}

#[test]
fn any_applied_index_after_the_snapshot_can_be_compacted_and_no_other() {
    let mut cluster = compacted(&[]);
    cluster.propose(2, b"a");
    cluster.propose(2, b"b");
    cluster.settle();
    // Node 1 has these entries, and learns that the first two are committed.
    cluster.propose(2, b"c");
    cluster.settle();
    let follower = cluster.replica(1);
    let accepted = (0..9).filter(|&index| follower.clone().compact_log(LogIndex::new(index)));
    assert_eq!(Vec::from_iter(accepted), [4, 5]);

    let snapshot = follower.begin_snapshot().unwrap();
    assert!(!follower.compact_log(LogIndex::new(4)));
    assert!(!follower.finish_snapshot(NewSnapshot::for_new_cluster(&ids(&[1]))));
    assert!(follower.finish_snapshot(snapshot));
}
