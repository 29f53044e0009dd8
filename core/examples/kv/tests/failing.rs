//! A disk that fails: the node ends, and says why.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::channel;

use raftbare::NodeId;
use raftbare::replica::ReplicaOptions;
use raftbare_kv::failure::Failure;
use raftbare_kv::node::Node;
use raftbare_kv::store::Tables;
use raftbare_kv::transport::Links;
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

/// A node that founds its cluster alone, on a disk whose syncs fail with this error.
fn end_of_a_node(error: io::ErrorKind) -> Failure {
    let good_syncs = Arc::new(AtomicU64::new(u64::MAX));
    let disk = Disk {
        memory: InMemoryBackend::new(),
        good_syncs: good_syncs.clone(),
        error,
    };
    let id = NodeId::new(1);
    let (tables, loaded) = Tables::open_on(disk, id).expect("the disk still works");
    let runtime = tokio::runtime::Builder::new_current_thread()
        .build()
        .unwrap();
    let links = Links::new(1, [].into(), runtime.handle().clone());
    let node = Node::new(
        id,
        ReplicaOptions::default(),
        (Box::new(tables), loaded),
        links,
        channel(),
    );
    let mut node = node.unwrap();
    node.found(&[id]);
    good_syncs.store(0, Ordering::SeqCst);
    node.run().expect_err("nothing could be stored")
}

/// After a failed sync the system may have forgotten what was not written, and still shows it.
#[test]
fn a_failed_sync_ends_the_node_and_the_machine_must_be_restarted() {
    let failure = end_of_a_node(io::ErrorKind::Other);
    assert_eq!(failure.code, Failure::STORE);
    let text = failure.to_string();
    assert!(
        text.starts_with("the store of node 1 has failed: "),
        "{text}"
    );
    assert!(text.contains("Restart the machine before"), "{text}");
    assert!(text.contains("`remove-node`"), "{text}");
}

#[test]
fn a_sync_that_finds_the_disk_full_needs_space_and_a_restart_of_the_machine() {
    for full in [io::ErrorKind::StorageFull, io::ErrorKind::QuotaExceeded] {
        let text = end_of_a_node(full).to_string();
        assert!(text.contains("the disk is full"), "{text}");
        assert!(text.contains("free some space"), "{text}");
        assert!(text.contains("Restart the machine before"), "{text}");
    }
}
