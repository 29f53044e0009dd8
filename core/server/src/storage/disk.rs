//! `Disk`: the thread that owns the store. So nobody else waits for an fsync.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::thread::{self, JoinHandle};
use std::time::Instant;

use raftbare::NodeId;
use raftbare::replica::{Batch, ChunkToSend, NewSnapshot, Snapshot};
use raftbare_service::driver::Done;
use tracing::info;

pub use super::log::Payload;
use super::log::{Store, StoreError};
use super::spool::Spool;
use crate::net::frames::Frame;
use crate::net::links::Links;
use crate::util::tasks::job;

mod background;
mod latency;
mod send_snapshot;
#[cfg(test)]
mod tests;

pub use latency::StoreTimes;

use background::Background;
use send_snapshot::Sent;

/// The text in the log when a node has loaded a snapshot.
pub const SNAPSHOT_LOADED: &str = "continues from a snapshot";

/// The end of a task, or of the store.
pub(crate) type Report<S> = Result<Done<S, Payload>, StoreError>;

/// Something to do for the thread.
#[expect(
    clippy::large_enum_variant,
    reason = "nearly every task is a batch, and a box for each would cost more than the copy"
)]
pub(crate) enum Task {
    Store(Batch<Payload>),
    SendChunk(NodeId, ChunkToSend),
    Save(NewSnapshot, Spool),
    /// Fill the spool with the stored snapshot, and pass it on.
    Load(Snapshot, Spool, Sender<Spool>),
}

/// Does jobs in their order. When this is dropped, the thread ends the jobs that it has, and closes the store.
#[derive(Debug)]
pub(crate) struct Disk {
    /// `None` at the end.
    tasks: Option<Sender<Task>>,
    thread: Option<JoinHandle<()>>,
    times: Arc<StoreTimes>,
}

impl Disk {
    /// Starts the thread. It reports the ends of jobs, until the store fails.
    pub(crate) fn start<S>(
        id: u64,
        store: Box<dyn Store>,
        links: Links,
        report: impl Fn(Report<S>) + Send + 'static,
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

    /// Returns how long the batches took.
    pub(crate) fn times(&self) -> &StoreTimes {
        &self.times
    }

    pub(crate) fn begin(&self, task: Task) {
        if let Some(tasks) = &self.tasks {
            // If the store has failed, the report of that is on its way.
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

/// The thread's own data.
struct Worker {
    store: Box<dyn Store>,
    links: Links,
    times: Arc<StoreTimes>,
    sent: Sent,
    /// The store may have something to remove.
    must_clean: bool,
    /// Number of bytes of the commands in the last batch.
    logged: usize,
    background: VecDeque<Background>,
}

impl Worker {
    fn new(store: Box<dyn Store>, links: Links, times: Arc<StoreTimes>) -> Self {
        Self {
            store,
            links,
            times,
            sent: Sent::default(),
            must_clean: true,
            logged: 0,
            background: VecDeque::new(),
        }
    }

    /// Does jobs, and small steps of other work between them.
    fn run<S>(mut self, tasks: &Receiver<Task>, report: impl Fn(Report<S>)) {
        let mut has_stored = false;
        loop {
            let is_idle = !self.must_clean && self.background.is_empty();
            let task = match is_idle {
                true => tasks.recv().map_err(TryRecvError::from),
                // Under load, the next batch can always be waiting. So a step follows each batch.
                false if has_stored => Err(TryRecvError::Empty),
                false => tasks.try_recv(),
            };
            has_stored = matches!(task, Ok(Task::Store(_)));
            let done = match task {
                Ok(task) => self.execute(task),
                Err(TryRecvError::Empty) => self.continue_background(),
                Err(TryRecvError::Disconnected) => return,
            };
            match done {
                Ok(None) => {}
                Ok(Some(done)) => report(Ok(done)),
                Err(error) => return report(Err(error)),
            }
        }
    }

    fn execute<S>(&mut self, task: Task) -> Result<Option<Done<S, Payload>>, StoreError> {
        Ok(match task {
            Task::Store(batch) => {
                let start = Instant::now();
                self.store.save(&batch)?;
                self.times.note(start.elapsed());
                self.logged = batch
                    .records()
                    .filter_map(|it| it.payload().map(<[u8]>::len))
                    .sum();
                if let Some(snapshot) = batch.snapshot() {
                    self.must_clean = true;
                    self.sent.replace(snapshot);
                }
                Some(Done::Stored(batch))
            }
            Task::SendChunk(to, chunk) => {
                let mut snapshot = self.store.snapshot()?;
                let part = snapshot.read(chunk.offset(), chunk.len())?;
                self.sent.check(to, &chunk, &part)?;
                let frame = Frame::new(|bytes| {
                    chunk.encode(&part, bytes).expect("a Vec has room");
                });
                self.links.send(to.get(), frame);
                None
            }
            Task::Save(new, spool) => {
                self.background.push_back(Background::Saving(new, spool, 0));
                None
            }
            Task::Load(snapshot, spool, to) => {
                info!(%snapshot, len = snapshot.len(), "{SNAPSHOT_LOADED}");
                let reading = Background::Reading(snapshot, self.store.snapshot()?, spool, to);
                self.background.push_front(reading);
                None
            }
        })
    }

    fn continue_background<S>(&mut self) -> Result<Option<Done<S, Payload>>, StoreError> {
        // This makes room for the next snapshot.
        if self.must_clean {
            self.must_clean = self.store.clean()?;
            return Ok(None);
        }
        let Some(background) = self.background.pop_front() else {
            return Ok(None);
        };
        let (rest, saved) = background.step(&mut *self.store, std::mem::take(&mut self.logged))?;
        rest.into_iter()
            .for_each(|it| self.background.push_front(it));
        Ok(saved.map(Done::Saved))
    }
}
