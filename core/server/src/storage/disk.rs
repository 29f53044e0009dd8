//! [`Disk`]: the thread that owns the store, so that no other thread waits for an fsync of the log.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::thread::{self, JoinHandle};
use std::time::Instant;

use raftbare::NodeId;
use raftbare::replica::{Batch, ChunkToSend, NewSnapshot, Snapshot};
use raftbare_service::driver::Done;
use tokio::sync::oneshot;
use tracing::info;

pub(crate) use super::log::Payload;
use super::log::{SnapshotFile, Store, StoreError};
use super::markers;
use super::spool::Spool;
use crate::net::links::Links;
use crate::util::tasks::job;

mod latency;
mod send_snapshot;
mod snapshot_load;
#[cfg(test)]
mod tests;

pub(crate) use latency::StoreTimes;

use send_snapshot::SnapshotSender;
use snapshot_load::SnapshotLoad;

/// The message that is logged when a node loads a snapshot.
pub const SNAPSHOT_LOADED: &str = "continues from a snapshot";

/// The result of a task. An error is final: the thread exits.
pub(crate) type Report = Result<Durable, StoreError>;

/// What a task has made durable.
pub(crate) enum Durable {
    Batch(Batch<Payload>),
    Snapshot(NewSnapshot),
}

impl<S> From<Durable> for Done<S, Payload> {
    fn from(durable: Durable) -> Self {
        match durable {
            Durable::Batch(batch) => Self::Stored(batch),
            Durable::Snapshot(new) => Self::Saved(new),
        }
    }
}

/// A task for the disk thread.
pub(crate) enum Task {
    /// Appends a batch to the log.
    Store(Batch<Payload>),
    /// Sends a chunk of the stored snapshot to a peer.
    SendChunk(NodeId, ChunkToSend),
    /// Sends the file for a new snapshot through the channel.
    CreateSnapshot(Sender<SnapshotFile>),
    /// Makes the new snapshot in the spool durable.
    Save(NewSnapshot, Spool),
    /// Removes the file of a new snapshot that will not be saved.
    DiscardSnapshot,
    /// Reads the stored snapshot into the spool in the background, then sends the spool through the channel.
    Load(Snapshot, Spool, Sender<Spool>),
    /// Notes in this store whether the state is an unconfirmed copy.
    MarkCopied(PathBuf, bool),
    /// Runs [`Store::purge`], and then notifies the channel.
    Purge(oneshot::Sender<()>),
}

/// The handle of the disk thread, which runs tasks in order. Dropping the handle waits for the queued tasks and closes the
/// store.
#[derive(Debug)]
pub(crate) struct Disk {
    /// The task queue. `None` only while the handle is dropped.
    tasks: Option<Sender<Task>>,
    thread: Option<JoinHandle<()>>,
    times: Arc<StoreTimes>,
}

impl Disk {
    /// Starts the thread, which calls `report` for each finished job until the store fails.
    pub(crate) fn start(
        id: u64,
        store: Box<dyn Store>,
        links: Links,
        report: impl Fn(Report) + Send + 'static,
    ) -> io::Result<Self> {
        let (tasks, inbox) = channel();
        let times = Arc::new(StoreTimes::default());
        let worker = Worker::new(store, links, times.clone());
        let thread = thread::Builder::new().name(format!("raft-disk-{id}"));
        let thread = thread.spawn(job(move || worker.run(&inbox, report)))?;
        Ok(Self {
            tasks: Some(tasks),
            thread: Some(thread),
            times,
        })
    }

    /// Returns the latency histogram of the batches.
    pub(crate) fn times(&self) -> &StoreTimes {
        &self.times
    }

    /// Queues a task.
    pub(crate) fn begin(&self, task: Task) {
        if let Some(tasks) = &self.tasks {
            // If the store has failed, the thread has already reported the error.
            let _ = tasks.send(task);
        }
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        drop(self.tasks.take());
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

/// The state of the disk thread.
struct Worker {
    store: Box<dyn Store>,
    links: Links,
    times: Arc<StoreTimes>,
    sender: SnapshotSender,
    /// Whether the store may have obsolete files.
    needs_cleanup: bool,
    /// The total length of the commands in the last batch. It paces the background work.
    logged: usize,
    /// The unfinished loads of snapshots. Only the last one makes progress.
    loads: Vec<SnapshotLoad>,
}

impl Worker {
    fn new(store: Box<dyn Store>, links: Links, times: Arc<StoreTimes>) -> Self {
        Self {
            store,
            links,
            times,
            sender: SnapshotSender::default(),
            needs_cleanup: true,
            logged: 0,
            loads: Vec::new(),
        }
    }

    /// Runs tasks, and small steps of background work between them.
    fn run(mut self, tasks: &Receiver<Task>, report: impl Fn(Report)) {
        let mut has_stored = false;
        loop {
            let is_idle = !self.needs_cleanup && self.loads.is_empty();
            let task = match is_idle {
                true => tasks.recv().map_err(TryRecvError::from),
                // Under load, a batch may always be waiting. One step after each batch keeps background work from starving.
                false if has_stored => Err(TryRecvError::Empty),
                false => tasks.try_recv(),
            };
            has_stored = matches!(task, Ok(Task::Store(_)));
            let done = match task {
                Ok(task) => self.execute(task),
                Err(TryRecvError::Empty) => self.continue_background().map(|()| None),
                Err(TryRecvError::Disconnected) => break,
            };
            match done {
                Ok(None) => {}
                Ok(Some(done)) => report(Ok(done)),
                Err(error) => {
                    report(Err(error));
                    break;
                }
            }
        }
        // An unfinished snapshot can be what has filled the disk.
        self.store.discard_own_snapshot();
    }

    fn execute(&mut self, task: Task) -> Result<Option<Durable>, StoreError> {
        Ok(match task {
            Task::Store(batch) => {
                let start = Instant::now();
                self.store.save(&batch)?;
                self.times.record(start.elapsed());
                self.logged = batch
                    .records()
                    .filter_map(|it| it.payload().map(<[u8]>::len))
                    .sum();
                if let Some(snapshot) = batch.snapshot() {
                    self.needs_cleanup = true;
                    self.sender.on_new_snapshot(snapshot);
                }
                Some(Durable::Batch(batch))
            }
            Task::SendChunk(to, chunk) => {
                self.sender.send(&*self.store, &self.links, to, &chunk)?;
                None
            }
            Task::CreateSnapshot(to) => {
                let _ = to.send(self.store.create_own_snapshot()?);
                None
            }
            Task::Save(mut new, spool) => {
                let len = spool.len();
                new.set_checksum(len, spool.checksum());
                spool.finish_in(&mut *self.store)?;
                info!(position = %new.position(), len, "saved a snapshot");
                Some(Durable::Snapshot(new))
            }
            Task::DiscardSnapshot => {
                self.store.discard_own_snapshot();
                None
            }
            Task::Load(snapshot, spool, to) => {
                info!(%snapshot, len = snapshot.len(), "{SNAPSHOT_LOADED}");
                let file = self.store.snapshot()?;
                self.loads.push(SnapshotLoad {
                    snapshot,
                    file,
                    spool,
                    to,
                });
                None
            }
            Task::MarkCopied(store, is_copied) => {
                markers::set_copied(&store, is_copied);
                None
            }
            Task::Purge(done) => {
                self.store.purge()?;
                let _ = done.send(());
                None
            }
        })
    }

    fn continue_background(&mut self) -> Result<(), StoreError> {
        // Clean up first, to free disk space for the next snapshot.
        if self.needs_cleanup {
            self.needs_cleanup = self.store.clean()?;
        } else if let Some(load) = self.loads.pop() {
            let rest = load.step(std::mem::take(&mut self.logged))?;
            self.loads.extend(rest);
        }
        Ok(())
    }
}
