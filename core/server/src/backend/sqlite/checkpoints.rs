//! [`Checkpoints`]: the thread that does all fsyncs of a database, and keeps its WAL short.
//!
//! SQLite reuses a WAL only if a transaction begins while all its pages are in the database file. So the thread checkpoints
//! most pages while commands are applied, and asks the node to pause apply for the rest.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use crate::storage::database::error::{DatabaseError, Result};
use crate::storage::database::wal::Wal;

/// The size at which a WAL is checkpointed, in bytes.
const FULL_WAL: u64 = 32 << 20;
/// The thread tries to get the pending bytes down to this number before it pauses apply.
const MAX_PENDING: u64 = 4 << 20;
/// A WAL of any size is checkpointed if that cuts an eighth off the database file, and at least this many bytes.
const MIN_EXCESS: u64 = 1 << 20;
/// The most checkpoints before a pause. A writer can outrun the disk, and a long read holds pages back.
const ATTEMPTS: usize = 3;
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The least time between two pauses of apply.
const MIN_PAUSE_INTERVAL: Duration = Duration::from_millis(500);

/// An event from the checkpoint thread to the node.
#[derive(Debug)]
pub(super) enum Event {
    /// The node must commit, pause apply, and call [`Checkpoints::restart`].
    WantsPause,
    PauseOver,
    Failed(DatabaseError),
}

enum Job {
    Sync(Box<dyn FnOnce() + Send>),
    Restart,
}

/// A handle to the thread. Dropping it waits until the thread has finished its queued work.
#[derive(Debug)]
pub(super) struct Checkpoints {
    /// The thread's queue. It is `None` only during the drop.
    jobs: Option<Sender<Job>>,
    thread: Option<JoinHandle<()>>,
}

impl Checkpoints {
    pub(super) fn start(
        wal: Arc<Wal>,
        notify: impl Fn(Event) + Send + 'static,
    ) -> io::Result<Self> {
        let (jobs, inbox) = channel();
        let run = move || {
            run(&wal, &inbox, &notify).unwrap_or_else(|error| notify(Event::Failed(error)));
        };
        let thread = thread::Builder::new()
            .name("raft-checkpoint".into())
            .spawn(run)?;
        Ok(Self {
            jobs: Some(jobs),
            thread: Some(thread),
        })
    }

    /// Calls `then` when the transactions so far are durable.
    pub(super) fn sync(&self, then: impl FnOnce() + Send + 'static) {
        self.submit(Job::Sync(Box::new(then)));
    }

    pub(super) fn restart(&self) {
        self.submit(Job::Restart);
    }

    fn submit(&self, job: Job) {
        // If the thread has failed, it has already reported that to the node.
        let _ = self.jobs.as_ref().map(|it| it.send(job));
    }
}

impl Drop for Checkpoints {
    fn drop(&mut self) {
        drop(self.jobs.take());
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

fn run(wal: &Wal, jobs: &Receiver<Job>, notify: &impl Fn(Event)) -> Result<()> {
    // The earliest time for the next checkpoint, or `None` while a pause is requested.
    let mut next = Some(Instant::now());
    loop {
        match jobs.recv_timeout(POLL_INTERVAL) {
            Ok(Job::Sync(then)) => wal.sync().map(|()| then())?,
            Ok(Job::Restart) => {
                wal.restart()?;
                notify(Event::PauseOver);
                next = Some(Instant::now() + MIN_PAUSE_INTERVAL);
            }
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return Ok(()),
        }
        wal.check_linked()?;
        if next.is_some_and(|it| it <= Instant::now()) && copy_most(wal)? {
            notify(Event::WantsPause);
            next = None;
        }
    }
}

/// Returns whether the WAL is full or the database has shrunk, and a pause would complete a checkpoint.
fn copy_most(wal: &Wal) -> Result<bool> {
    let fill = wal.size()?;
    if fill.pending == 0 {
        return Ok(false);
    }
    if fill.len < FULL_WAL {
        // Only a complete checkpoint truncates the file. No pause helps while a reader holds back older transactions.
        let has_shrunk = || {
            wal.excess_len()
                .map(|it| it > MIN_EXCESS.max(wal.database_len() / 8))
        };
        return Ok(has_shrunk()?
            && wal
                .checkpoint()?
                .is_some_and(|it| it.len - it.pending >= fill.len)
            && has_shrunk()?);
    }
    for _ in 0..ATTEMPTS {
        // A reader holds back all transactions since it began: a few for a short read, and many for a long read.
        if wal.checkpoint()?.is_none_or(|it| it.pending > FULL_WAL / 2) {
            return Ok(false);
        }
        if wal.size()?.pending <= MAX_PENDING {
            break;
        }
    }
    Ok(true)
}
