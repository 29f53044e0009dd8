use std::cell::RefCell;

use raftbare::replica::{Replica, ReplicaOptions};

use super::super::log::ReadSnapshot;
use super::*;
use crate::net::links::{Handshaker, LinkOptions};

/// A store that keeps nothing. Its snapshot consists of zeros.
#[derive(Debug)]
struct Blank;

impl Store for Blank {
    fn identity(&self) -> u64 {
        1
    }

    fn save(&mut self, _: &Batch<Payload>) -> Result<(), StoreError> {
        Ok(())
    }

    fn create_own_snapshot(&mut self) -> Result<SnapshotFile, StoreError> {
        unreachable!("the test takes no snapshot")
    }

    fn snapshot(&self) -> Result<Box<dyn ReadSnapshot>, StoreError> {
        Ok(Box::new(Self))
    }

    fn clean(&mut self) -> Result<bool, StoreError> {
        Ok(false)
    }
}

impl ReadSnapshot for Blank {
    fn read(&mut self, _: u64, len: usize) -> Result<Vec<u8>, StoreError> {
        Ok(vec![0; len])
    }
}

impl Handshaker for Blank {
    fn hello(&self, _: u64) -> Vec<u8> {
        Vec::new()
    }

    fn check(&self, _: u64, _: &[u8]) -> Result<(), String> {
        Ok(())
    }
}

#[tokio::test]
async fn a_snapshot_is_loaded_although_a_batch_is_always_waiting() {
    let (id, dir) = (NodeId::new(1), tempfile::tempdir().unwrap());
    let batch = || {
        let mut replica = Replica::start(id, ReplicaOptions::default());
        replica.create_cluster(&[id]);
        Task::Store(replica.next_batch().unwrap())
    };
    let position = raftbare::LogPosition::ZERO;
    let snapshot = Snapshot::for_new_cluster(position, id, &vec![0; 3 << 20]);
    let ((tasks, inbox), (sender, loaded)) = (channel(), channel());
    let load = Task::Load(snapshot, Spool::new(dir.path().into()), sender);
    for task in [load, batch(), batch(), batch(), batch(), batch(), batch()] {
        tasks.send(task).unwrap();
    }
    drop(tasks);

    let options = LinkOptions {
        max_frame: 0,
        tls: None,
    };
    let links = Links::new(tokio::runtime::Handle::current(), options, Arc::new(Blank));
    let is_loaded = RefCell::new(Vec::new());
    Worker::new(Box::new(Blank), links, Arc::default()).run(&inbox, |report| {
        assert!(matches!(report, Ok(Durable::Batch(_))));
        is_loaded.borrow_mut().push(loaded.try_recv().is_ok());
    });
    // One step follows each batch: the first cleans the store, and the others read 1 MiB each.
    assert_eq!(is_loaded.take(), [false, false, false, false, true, false]);
}
