//! A redb file whose disk fails: the error has the cause from which the service takes its advice.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use raftbare::NodeId;
use raftbare::replica::{Replica, ReplicaOptions};
use raftbare_kv::store::Tables;
use raftbare_server::internal::store::{Cause, Store as _, StoreError};
use redb::StorageBackend;
use redb::backends::InMemoryBackend;

/// A disk in memory, whose syncs fail from some moment on.
#[derive(Debug)]
struct Disk {
    memory: InMemoryBackend,
    /// How many more syncs succeed.
    good_syncs: Arc<AtomicU64>,
    error: io::ErrorKind,
}

impl StorageBackend for Disk {
    fn len(&self) -> io::Result<u64> {
        self.memory.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.memory.read(offset, out)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.memory.set_len(len)
    }

    fn sync_data(&self) -> io::Result<()> {
        let take = |left: u64| left.checked_sub(1);
        match self
            .good_syncs
            .fetch_update(Ordering::SeqCst, Ordering::SeqCst, take)
        {
            Ok(_) => self.memory.sync_data(),
            Err(_) => Err(self.error.into()),
        }
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.memory.write(offset, data)
    }
}

/// Stores a first batch on a disk whose syncs fail with this error.
fn error_of_a_batch(error: io::ErrorKind) -> StoreError {
    let good_syncs = Arc::new(AtomicU64::new(u64::MAX));
    let disk = Disk {
        memory: InMemoryBackend::new(),
        good_syncs: good_syncs.clone(),
        error,
    };
    let id = NodeId::new(1);
    let (mut tables, _) = Tables::open_on(disk, id).expect("the disk still works");
    let mut replica = Replica::start(id, ReplicaOptions::default());
    replica.create_cluster(&[id]);
    good_syncs.store(0, Ordering::SeqCst);
    tables
        .save(&replica.next_batch().unwrap())
        .expect_err("nothing could be stored")
}

/// For this cause, the service says that the machine must be restarted.
#[test]
fn a_failed_sync_is_not_reported_as_corruption() {
    assert_eq!(error_of_a_batch(io::ErrorKind::Other).cause(), Cause::Other);
}

#[test]
fn a_sync_that_finds_the_disk_full_needs_space_and_a_restart_of_the_machine() {
    for full in [io::ErrorKind::StorageFull, io::ErrorKind::QuotaExceeded] {
        let error = error_of_a_batch(full);
        assert!(error.to_string().ends_with("free some space"), "{error}");
        assert_eq!(error.cause(), Cause::Other);
    }
}
