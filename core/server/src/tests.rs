//! Tests that need more than the public interface: stores that fail, and early snapshots.

use std::error::Error as _;
use std::io;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Barrier, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use raftbare::replica::Stored;
use raftbare_kit::ports;
use raftbare_kit::wait::TIMEOUT;
use serde::{Deserialize, Serialize};

use crate::inbox::Input;
use crate::node::INPUT_TIME;
use crate::node::launch::{self, NodeConfig};
use crate::storage::log::{Directory, DiskDirectory, LogStore, Sizes, StoreFile};
use crate::storage::open::deferred;
use crate::storage::open::{open, owner};
use crate::{Context, Error, Service, StateMachine, Stop, StopKind};

async fn start<M: StateMachine + Send>(config: NodeConfig) -> Result<Service<M>, Stop> {
    launch::start(config).await.map(Service::new)
}

/// All numbers that were written.
#[derive(Default, Serialize, Deserialize)]
struct Numbers(Vec<u64>);

impl StateMachine for Numbers {
    type Command = u64;
    type Answer = ();

    fn apply(&mut self, number: u64, _context: &Context) {
        self.0.push(number);
    }
}

/// A directory or file whose fsyncs fail once `is_broken` is set.
#[derive(Debug)]
struct Failing<T: ?Sized> {
    is_broken: Arc<AtomicBool>,
    error: io::ErrorKind,
    inner: Box<T>,
}

impl<T: ?Sized> Failing<T> {
    fn file(&self, inner: Box<dyn StoreFile>) -> Box<dyn StoreFile> {
        Box::new(Failing {
            is_broken: self.is_broken.clone(),
            error: self.error,
            inner,
        })
    }

    fn check(&self) -> io::Result<()> {
        match self.is_broken.load(Ordering::SeqCst) {
            true => Err(self.error.into()),
            false => Ok(()),
        }
    }
}

impl Directory for Failing<dyn Directory> {
    fn names(&self) -> io::Result<Vec<String>> {
        self.inner.names()
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn StoreFile>> {
        Ok(self.file(self.inner.open(name)?))
    }

    fn create(&self, name: &str) -> io::Result<Box<dyn StoreFile>> {
        Ok(self.file(self.inner.create(name)?))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.inner.rename(from, to)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.inner.remove(name)
    }

    fn sync(&self) -> io::Result<()> {
        self.check()?;
        self.inner.sync()
    }
}

impl StoreFile for Failing<dyn StoreFile> {
    fn size(&mut self) -> io::Result<u64> {
        self.inner.size()
    }

    fn read(&mut self, offset: u64, bytes: &mut [u8]) -> io::Result<()> {
        self.inner.read(offset, bytes)
    }

    fn write(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.inner.write(offset, bytes)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.check()?;
        self.inner.sync()
    }
}

/// Returns why a node stops when its fsyncs fail with this error after its first write.
async fn stop_after(error: io::ErrorKind) -> Stop {
    let is_broken = Arc::new(AtomicBool::new(false));
    let directory = tempfile::tempdir().unwrap();
    let store_dir = directory.path().join("store");
    std::fs::create_dir(&store_dir).unwrap();
    let disk: Failing<dyn Directory> = Failing {
        is_broken: is_broken.clone(),
        error,
        inner: Box::new(DiskDirectory::open(&store_dir, true).unwrap()),
    };
    let open = move || {
        let store = LogStore::make_in(Box::new(disk), owner(1), Sizes::default()).unwrap();
        Ok((store, Stored::default()))
    };
    let builder = Service::<Numbers>::builder(1, directory.path()).timeout(TIMEOUT);
    let config = builder.into_config(deferred(open)).unwrap();
    let service = start::<Numbers>(config).await.unwrap();
    assert_eq!(service.write(1).await, Ok(()));
    is_broken.store(true, Ordering::SeqCst);
    let failed = service
        .write(2)
        .await
        .expect_err("a write that was not stored is acknowledged");
    let stop: Stop = failed.source().unwrap().downcast_ref().cloned().unwrap();
    assert_eq!(failed, Error::Stopped(stop.clone()));
    let source: &io::Error = stop.source().unwrap().downcast_ref().unwrap();
    assert_eq!(source.kind(), error);
    assert_eq!(service.stopped().await, stop);
    assert_eq!(stop.exit_code(), 3);
    stop
}

#[tokio::test]
async fn a_failed_sync_stops_the_node_before_it_answers() {
    let stop = stop_after(io::ErrorKind::Other).await;
    assert_eq!(stop.kind(), StopKind::Io);
    let text = stop.to_string();
    assert!(text.starts_with("the store has failed: "), "{text}");
    assert!(text.contains("Restart the machine before"), "{text}");
}

#[tokio::test]
async fn after_a_full_disk_a_plain_restart_is_enough() {
    let stop = stop_after(io::ErrorKind::QuotaExceeded).await;
    assert_eq!(stop.kind(), StopKind::DiskFull);
    let stop = stop_after(io::ErrorKind::StorageFull).await;
    assert_eq!(stop.kind(), StopKind::DiskFull);
    let text = stop.to_string();
    assert!(text.contains("the disk is full"), "{text}");
    assert!(
        text.ends_with("Free some space, then start this node again if it has stopped"),
        "{text}"
    );
}

#[test]
fn a_source_changes_neither_the_traits_nor_the_equality_of_errors() {
    fn has_traits<T: Clone + Eq + Send + Sync + Unpin + UnwindSafe + RefUnwindSafe>() {}
    has_traits::<Error>();
    let with_source = Stop::of_file(io::Error::other("text"));
    assert_eq!(with_source, Stop::store(StopKind::Other, "text"));
    assert_ne!(with_source, Stop::usage("text"));
}

#[tokio::test]
async fn a_panic_on_the_node_thread_stops_the_node() {
    let directory = tempfile::tempdir().unwrap();
    let builder = Service::<Numbers>::builder(1, directory.path());
    let service = builder.start().await.unwrap();
    let visit = Input::Visit(Box::new(|_| panic!("on purpose")));
    assert!(service.handle.inbox.send(visit).is_ok());
    let stop = service.stopped().await;
    assert_eq!((stop.kind(), stop.exit_code()), (StopKind::Panic, 1));
}

/// A node that was down gets a snapshot. Later, all nodes restart from their own snapshots.
#[tokio::test]
async fn nodes_continue_from_snapshots() {
    let directory = tempfile::tempdir().unwrap();
    let nodes = ports::addresses(3);
    let start_node = async |id: u64| {
        let directory = directory.path().join(id.to_string());
        let builder = Service::<Numbers>::builder(id, &directory)
            .timeout(TIMEOUT)
            .first_nodes(nodes.clone());
        let open = Box::new(move || open(id, &directory));
        let mut config = builder.into_config(deferred(open)).unwrap();
        let replica = &mut config.options.driver.replica;
        (replica.snapshot_after, replica.keep_bytes) = (50, 0);
        (replica.chunk_bytes, replica.max_snapshot_bytes_in_flight) = (100, 1_000);
        start::<Numbers>(config).await.unwrap()
    };
    let [first, second, third] = [
        start_node(1).await,
        start_node(2).await,
        start_node(3).await,
    ];
    third.write(0).await.unwrap();
    third.shutdown().await.unwrap();
    for number in 1..400 {
        first.write(number).await.unwrap();
    }
    let third = start_node(3).await;
    let len = |it: &Numbers| it.0.len();
    assert_eq!(third.read(len).await, Ok(400));
    third.write(400).await.unwrap();
    let ends =
        [first, second, third].map(|service| tokio::spawn(async move { service.shutdown().await }));
    for end in ends {
        assert_eq!(end.await.unwrap(), Ok(()));
    }
    let mut services = Vec::new();
    for id in 1..=3 {
        services.push(start_node(id).await);
    }
    for service in &services {
        let sum = service.read(|it| it.0.iter().sum::<u64>()).await;
        assert_eq!(sum, Ok(400 * 401 / 2), "{services:?}");
    }
}

#[tokio::test]
async fn a_turn_follows_a_slow_input_although_more_inputs_wait() {
    let directory = tempfile::tempdir().unwrap();
    let builder = Service::<Numbers>::builder(1, directory.path()).timeout(TIMEOUT);
    let service = builder.start().await.unwrap();
    service.write(1).await.unwrap();
    let ((sender, times), (open, gate)) = (mpsc::channel(), mpsc::channel::<()>());
    for gate in [Some(gate), None] {
        let sender = sender.clone();
        let visit = Input::Visit(Box::new(move |inside| {
            let _ = gate.map(|gate| gate.recv());
            thread::sleep(INPUT_TIME);
            sender.send(inside.busy).unwrap();
        }));
        assert!(service.handle.inbox.send(visit).is_ok());
    }
    drop(open);
    // The busy time grows only when a turn has ended.
    assert!(times.recv().unwrap() < times.recv().unwrap());
}

/// A counter whose first snapshot blocks until the test releases it.
#[derive(Default, Serialize, Deserialize)]
struct Slow(u64);

static GATE: Barrier = Barrier::new(2);
static IS_PASSED: AtomicBool = AtomicBool::new(false);

impl StateMachine for Slow {
    type Command = u64;
    type Answer = u64;

    fn apply(&mut self, add: u64, _context: &Context) -> u64 {
        let thread = thread::current();
        let is_copy = thread.name().is_some_and(|it| it.starts_with("raft-copy"));
        if is_copy && !IS_PASSED.swap(true, Ordering::SeqCst) {
            GATE.wait();
            GATE.wait();
        }
        self.0 += add;
        self.0
    }
}

#[tokio::test]
async fn a_node_writes_and_restarts_while_a_snapshot_is_made() {
    let directory = tempfile::tempdir().unwrap();
    let start_node = async || {
        let directory = directory.path().to_owned();
        let builder = Service::<Slow>::builder(1, &directory).timeout(TIMEOUT);
        let mut config = builder
            .into_config(deferred(move || open(1, &directory)))
            .unwrap();
        config.options.driver.replica.snapshot_after = 50;
        start::<Slow>(config).await.unwrap()
    };
    let service = start_node().await;
    for sum in 1..=100 {
        assert_eq!(service.write(1).await, Ok(sum));
    }
    GATE.wait();
    for sum in 101..=200 {
        assert_eq!(service.write(1).await, Ok(sum));
    }
    assert_eq!(service.shutdown().await, Ok(()));
    let service = start_node().await;
    assert_eq!(service.write(1).await, Ok(201));
    GATE.wait();
    assert_eq!(service.shutdown().await, Ok(()));
}

/// The watchdog writes the status of a slow node at any point of a turn. A waiting writer blocks new readers, so a node that
/// borrowed the status twice would wait for itself.
#[tokio::test]
async fn a_node_keeps_running_while_another_thread_writes_its_status() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().to_owned();
    let builder = Service::<Numbers>::builder(1, &path).timeout(TIMEOUT);
    let config = builder.into_config(deferred(move || open(1, &path)));
    let config = config.unwrap();
    let status = config.status.clone();
    let service = start::<Numbers>(config).await.unwrap();
    let (ended, has_ended) = mpsc::channel();
    thread::spawn(move || {
        let end = Instant::now() + Duration::from_secs(3);
        while Instant::now() < end {
            status.send_if_modified(|_| false);
        }
        ended.send(())
    });
    has_ended.recv_timeout(TIMEOUT).expect("no deadlock");
    assert_eq!(service.write(1).await, Ok(()));
    assert_eq!(service.shutdown().await, Ok(()));
}
