//! A first start and a later start accept different stores, so that a lost store does not pass for a new one.

use raftbare::Term;
use raftbare::replica::{Replica, ReplicaOptions, Start, StoredError};
use raftbare_tests::values::{id, ids};

use crate::site::{Disk, Site, compacting};

#[test]
fn a_member_with_an_empty_store_is_refused() {
    let mut site = Site::new(&[1, 2, 3], ReplicaOptions::default(), 1);
    let error = site.open(2, Disk::default(), Start::Later).unwrap_err();
    assert_eq!(error, StoredError::Empty);
    assert!(
        error
            .to_string()
            .contains("never joined may repeat its first start")
    );
}

#[test]
fn a_first_start_is_refused_with_a_log_or_a_snapshot() {
    for options in [ReplicaOptions::default(), compacting(1)] {
        let mut site = Site::new(&[1, 2, 3], options, 1);
        assert!(site.write("x"));
        site.run(100);
        let disk = site.at(2).disk.clone();
        assert_eq!(site.open(2, disk, Start::First), Err(StoredError::NotEmpty));
    }
}

#[test]
fn a_node_that_waits_to_be_added_restarts_in_either_way() {
    for is_asynchronous in [false, true] {
        for start in [Start::First, Start::Later] {
            let mut options = ReplicaOptions::default();
            options.node.asynchronous_storage = is_asynchronous;
            let mut site = Site::new(&[1], options, 1);
            site.start(2);
            let disk = site.at(2).disk.clone();
            site.open(2, disk, start).unwrap();
            site.replica(1).add_member(id(2)).unwrap();
            site.run(700);
            assert!(site.replica(2).node().config().voters.contains(&id(2)));
        }
    }
}

#[test]
fn a_repeated_first_start_keeps_the_term_and_the_vote() {
    let mut stored = Disk::default().load();
    (stored.current_term, stored.voted_for) = (Term::new(3), Some(id(2)));
    let replica = Replica::restart(id(1), ReplicaOptions::default(), stored, Start::First).unwrap();
    let node = replica.node();
    assert_eq!(
        (node.current_term(), node.voted_for()),
        (Term::new(3), Some(id(2)))
    );
}

/// Returns what a store without transactions has after each write of the node that bootstraps a cluster.
fn disks_during_bootstrap(options: ReplicaOptions) -> Vec<Disk> {
    let mut disks = vec![Disk::default()];
    let mut replica = Replica::restart(id(1), options, disks[0].load(), Start::First).unwrap();
    replica.create_cluster(&ids(&[1, 2, 3]));
    while let Some(batch) = replica.next_batch() {
        for change in batch.changes() {
            let mut disk = disks.last().unwrap().clone();
            disk.write(&change);
            disks.push(disk);
        }
        replica.persisted(batch).for_each(drop);
    }
    disks
}

#[test]
fn the_cluster_forms_after_a_crash_at_any_write_of_its_bootstrap() {
    for is_asynchronous in [false, true] {
        let mut options = ReplicaOptions::default();
        options.node.asynchronous_storage = is_asynchronous;
        let mut repeated = 0;
        let disks = disks_during_bootstrap(options.clone());
        for disk in &disks {
            let mut site = Site::empty(options.clone(), 1);
            (2..=3).for_each(|node| site.start(node));
            match site.open(1, disk.clone(), Start::First) {
                Ok(()) => repeated += usize::from(site.replica(1).create_cluster(&ids(&[1, 2, 3]))),
                Err(_) => site.restore(1, disk.clone()),
            }
            site.run(2_000);
            assert!(site.write("x"));
        }
        assert!((2..disks.len()).contains(&repeated), "{repeated}");
    }
}
