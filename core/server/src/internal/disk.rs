//! [`Disk`]: the thread that owns the store. So nobody else waits for an fsync.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::thread::{self, JoinHandle};
use std::time::Instant;

use raftbare_service::driver::{Done, Job, Replay, ReplicatedState};
use tracing::info;

use super::frames::Frame;
use super::links::Links;
pub use super::store::Payload;
use super::store::{Store, StoreError};

mod background;
mod replayer;
mod sent;
mod times;

pub use replayer::{Report, Then};
pub use times::StoreTimes;

use background::Background;
use replayer::{Purpose, Replayer};
use sent::Sent;

/// The text in the log when a node has loaded a snapshot.
pub const SNAPSHOT_LOADED: &str = "continues from a snapshot";

/// Something to do for the thread.
#[expect(
    clippy::large_enum_variant,
    reason = "nearly every task is a job of the driver, and a box for each would cost more than the copy"
)]
enum Task {
    Job(Job<Payload>),
    Copy(Replay<Payload>, Then),
}

/// Does jobs in their order. When this is dropped, the thread ends the jobs that it has, and closes the store.
#[derive(Debug)]
pub struct Disk {
    /// `None` at the end.
    tasks: Option<Sender<Task>>,
    thread: Option<JoinHandle<()>>,
    times: Arc<StoreTimes>,
}

impl Disk {
    /// Starts the thread. It reports the ends of jobs, until the store fails.
    pub fn start<S: ReplicatedState + Default>(
        id: u64,
        store: Box<dyn Store>,
        links: Links,
        report: impl Fn(Report<S>) + Clone + Send + 'static,
    ) -> io::Result<Self> {
        let (tasks, inbox) = channel();
        let times = Arc::new(StoreTimes::default());
        let worker = Worker {
            store,
            links,
            replayer: Replayer::start::<S>(id, report.clone())?,
            times: times.clone(),
            sent: Sent::default(),
            must_clean: true,
            background: VecDeque::new(),
        };
        let thread = thread::Builder::new().name(format!("raft-disk-{id}"));
        let thread = thread.spawn(move || worker.run(&inbox, report))?;
        Ok(Self {
            tasks: Some(tasks),
            thread: Some(thread),
            times,
        })
    }

    /// Returns how long the batches took.
    pub fn times(&self) -> &StoreTimes {
        &self.times
    }

    pub fn begin(&self, job: Job<Payload>) {
        self.send(Task::Job(job));
    }

    /// Makes a copy of the state, in the form of a snapshot, and passes it to `then` on another thread.
    pub fn copy_state(&self, replay: Replay<Payload>, then: Then) {
        self.send(Task::Copy(replay, then));
    }

    fn send(&self, task: Task) {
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
    replayer: Replayer,
    times: Arc<StoreTimes>,
    sent: Sent,
    /// The store may have something to remove.
    must_clean: bool,
    background: VecDeque<Background>,
}

impl Worker {
    /// Does jobs, and small steps of other work between them.
    fn run<S>(mut self, tasks: &Receiver<Task>, report: impl Fn(Report<S>)) {
        loop {
            let is_idle = !self.must_clean && self.background.is_empty();
            let task = match is_idle {
                true => tasks.recv().map_err(TryRecvError::from),
                false => tasks.try_recv(),
            };
            let done = match task {
                Ok(Task::Job(job)) => self.execute(job),
                Ok(Task::Copy(replay, then)) => self.read(Purpose::Copy(then, replay)),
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

    fn execute<S>(&mut self, job: Job<Payload>) -> Result<Option<Done<S, Payload>>, StoreError> {
        Ok(match job {
            Job::Store(batch) => {
                let start = Instant::now();
                self.store.save(&batch)?;
                self.times.note(start.elapsed());
                if let Some(snapshot) = batch.snapshot() {
                    self.must_clean = true;
                    self.sent.replace(snapshot);
                }
                Some(Done::Stored(batch))
            }
            Job::SendChunk(to, chunk) => {
                let mut snapshot = self.store.snapshot()?;
                let part = snapshot.read(chunk.offset(), chunk.len())?;
                self.sent.check(to, &chunk, &part)?;
                let frame = Frame::new(|bytes| {
                    chunk.encode(&part, bytes).expect("a Vec has room");
                });
                self.links.send(to.get(), frame);
                None
            }
            Job::Replay(new, replay) => self.read(Purpose::Replace(new, replay))?,
            Job::Save(new, bytes) => {
                self.background.push_back(Background::save(new, bytes));
                None
            }
            Job::Load(snapshot) => {
                info!(%snapshot, len = snapshot.len(), "{SNAPSHOT_LOADED}");
                self.read(Purpose::Load(snapshot))?
            }
        })
    }

    /// Begins to read the stored snapshot, before a new one is written: that takes longer.
    fn read<S>(&mut self, purpose: Purpose) -> Result<Option<Done<S, Payload>>, StoreError> {
        let reading = Background::read(self.store.snapshot()?, purpose);
        self.background.push_front(reading);
        Ok(None)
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
        let (rest, saved) = background.step(&mut *self.store, &self.replayer)?;
        rest.into_iter()
            .for_each(|it| self.background.push_front(it));
        Ok(saved.map(Done::Saved))
    }
}
