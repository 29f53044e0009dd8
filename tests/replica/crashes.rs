//! The rows that a crash can leave, and the two ways to load them.

use raftbare::replica::{Replica, Stored, StoredError};
use raftbare_tests::values::{at, config, id, index, term};

use crate::cluster::{Cluster, options};
use crate::restarts::{restarted, snapshot, valid_records};
use crate::store::Store;

#[test]
fn a_restart_skips_records_covered_by_the_snapshot_and_refuses_a_gap() {
    // A crash after storing the snapshot's header can leave records that the snapshot covers.
    for first in 0..=3 {
        let replica = restarted(&valid_records()[first..], |stored| {
            stored.snapshot = Some(snapshot(at(1, 3)));
        })
        .expect("it fits");
        assert_eq!(replica.node().log().snapshot_position(), at(1, 3));
        assert_eq!(replica.node().log().last_position(), at(2, 5));
        assert_eq!(replica.payload(at(2, 5)), Some(&b"c".to_vec()));
        assert_eq!(replica.payload(at(1, 3)), None);
        assert_eq!(replica.delivered_index(), index(3));
    }
    let gap = restarted(&valid_records()[4..], |stored| {
        stored.snapshot = Some(snapshot(at(1, 3)));
    })
    .expect_err("a gap");
    assert_eq!(
        gap,
        StoredError::Gap {
            expected: at(1, 3),
            found: at(2, 4)
        }
    );
}

#[test]
fn a_log_that_does_not_contain_the_snapshot_is_dropped() {
    for position in [at(2, 3), at(2, 5), at(2, 9)] {
        let replica = restarted(&valid_records()[1..], |stored| {
            stored.snapshot = Some(snapshot(position));
        })
        .expect("it fits");
        let log = replica.node().log();
        assert_eq!(
            (log.snapshot_position(), log.last_position()),
            (position, position)
        );
        assert_eq!(replica.payload(at(2, 5)), None);
        assert_eq!(log.snapshot_config(), &config(&[1]));
    }
}

#[test]
fn loading_by_rows_and_by_parts_gives_the_same_result() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    for text in ["a", "b"] {
        cluster.propose(1, text.as_bytes());
        cluster.settle();
    }
    assert!(cluster.snapshot(1));
    cluster.propose(1, b"c");
    cluster.settle();
    let store = &cluster.member(1).store;
    let mut by_parts = Stored::<Vec<u8>>::default();
    let (current_term, voted_for) = store.hard_state;
    by_parts.current_term = term(current_term);
    by_parts.voted_for = voted_for;
    by_parts.snapshot = store.snapshot.clone();
    for (_, record) in store.rows.iter().filter(|(key, _)| **key > 0) {
        by_parts.push(record).expect("it fits");
    }
    let by_rows = store.stored::<Vec<u8>>(index(0));
    assert_eq!(format!("{by_parts:?}"), format!("{by_rows:?}"));
}

/// Installs a snapshot over a conflicting log, because that batch has the most kinds of changes.
#[test]
fn a_crash_between_two_changes_leaves_a_consistent_store() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    cluster.isolated.insert(1);
    for _ in 0..9 {
        cluster.propose(1, b"lost");
    }
    cluster.run(1);
    cluster.in_flight.clear();
    cluster.elect(2);
    cluster.propose(2, b"kept");
    cluster.settle();
    assert!(cluster.snapshot(2));
    cluster.isolated.clear();
    let mut most = 0;
    for _ in 0..30 {
        cluster.replica(2).handle_timeout();
        cluster.run(2);
        cluster.deliver();
        while cluster.take_batch(1) {
            most = most.max(crash_after_each_change(&cluster, 1));
            cluster.persist(1);
        }
        cluster.deliver();
    }
    assert_eq!(most, 3, "the header, the records below it, those above");
    cluster.settle();
    cluster.fire_timer(2);
    assert!(cluster.take_events(1).contains(&"load 2/4".to_owned()));
}

/// Checks that the node can restart after each change of its pending batch. Returns their number.
pub(crate) fn crash_after_each_change(cluster: &Cluster, node: u64) -> usize {
    let member = &cluster.members[&node];
    let batch = member.pending_batch.as_ref().expect("a batch is pending");
    let mut store = member.store.clone();
    let restart = |store: &Store| {
        let stored = store.stored::<Vec<u8>>(index(0));
        let start = stored.fitting_start();
        Replica::restart(id(node), options(), stored, start).expect("the store is consistent")
    };
    for change in batch.changes() {
        store.apply_change(&change);
        restart(&store);
    }
    let replica = restart(&store);
    let end = batch.records().last().map(|record| record.position());
    assert!(end.is_none_or(|end| replica.node().log().last_position() == end));
    batch.changes().count()
}
