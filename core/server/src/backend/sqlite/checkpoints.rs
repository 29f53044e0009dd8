//! [`Checkpoints`]: the thread that does all fsyncs of a database, and keeps its WAL short.
//!
//! SQLite reuses a WAL only if a transaction begins while all its pages are in the database file. So the thread checkpoints
//! most pages while commands are applied, and asks the node to pause apply for the rest.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use tracing::warn;

use super::read_gate::ReadGate;
use crate::storage::database::error::{DatabaseError, Result};
use crate::storage::database::wal::{Wal, WalSize};

/// The size at which a WAL is checkpointed, in bytes.
const FULL_WAL: u64 = 32 << 20;
/// New reads wait once this many bytes of a WAL are checkpointed, and the WAL still has not restarted.
const OVERLAPPED_WAL: u64 = 48 << 20;
/// How long new reads wait for the running reads. A longer read makes the WAL grow instead.
const MAX_DRAIN: Duration = Duration::from_millis(200);
/// New reads wait even for long reads once the WAL has this many bytes, or a quarter of the free disk space.
const MAX_WAL: u64 = 1 << 30;
/// The size at which a WAL is a problem.
const LARGE_WAL: u64 = 128 << 20;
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
    /// The WAL has grown beyond [`LARGE_WAL`], or has been checkpointed since.
    WalIsLarge(bool),
    /// The disk lacks room for the WAL of the copies that were in progress.
    CopiesAborted,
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
        gate: Arc<ReadGate>,
        notify: impl Fn(Event) + Send + 'static,
    ) -> io::Result<Self> {
        let (jobs, inbox) = channel();
        let run = move || {
            let result = run(&wal, &gate, &inbox, &notify);
            gate.retire();
            result.unwrap_or_else(|error| notify(Event::Failed(error)));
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

fn run(wal: &Wal, gate: &ReadGate, jobs: &Receiver<Job>, notify: &impl Fn(Event)) -> Result<()> {
    // The earliest time for the next checkpoint, or `None` while a pause is requested.
    let mut next = Some(Instant::now());
    let mut drain = Drain::new(gate);
    let mut is_large = false;
    loop {
        match jobs.recv_timeout(POLL_INTERVAL) {
            Ok(Job::Sync(then)) => wal.sync().map(|()| then())?,
            Ok(Job::Restart) => {
                wal.restart()?;
                drain.end(wal.size()?);
                notify(Event::PauseOver);
                next = Some(Instant::now() + MIN_PAUSE_INTERVAL);
            }
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return Ok(()),
        }
        wal.check_linked()?;
        let size = wal.size()?;
        if is_large != (size.pending > 0 && size.len > LARGE_WAL) {
            is_large = !is_large;
            notify(Event::WalIsLarge(is_large));
        }
        limit_copies(wal, size, notify);
        if next.is_none_or(|it| Instant::now() < it) || drain.must_wait(wal, size) {
            continue;
        }
        if copy_most(wal, size)? {
            notify(Event::WantsPause);
            next = None;
        } else {
            // A reader that does not pass the gate holds the WAL back.
            drain.end(wal.size()?);
        }
    }
}

/// Aborts the copies once the WAL has taken half of the free space. Its checkpoint can need the other half.
fn limit_copies(wal: &Wal, size: WalSize, notify: &impl Fn(Event)) {
    if wal.has_copy() && size.pending > wal.free_disk_space() {
        warn!(
            megabytes = size.pending / 1_000_000,
            "the WAL has grown too much for this node's disk, so the copies and backups of the database fail: free some \
             space, or reduce the writes"
        );
        wal.abort_copies();
        notify(Event::CopiesAborted);
    }
}

/// Holds new reads back until the running reads have ended, if overlapping reads keep the WAL from restarting.
///
/// A single long read stops the checkpoints at its beginning. Overlapping reads let them advance, but never to the end. So the
/// checkpointed part of the WAL tells the two apart, and a single long read delays no other.
///
/// Nothing tells a short read from a report before it runs. So a drain gives up after [`MAX_DRAIN`], until the WAL is at its limit.
struct Drain<'a> {
    gate: &'a ReadGate,
    /// When the running drain has closed the gate.
    begun: Option<Instant>,
    /// The checkpointed bytes at the end of the last drain, until the WAL has restarted.
    drained: u64,
}

impl<'a> Drain<'a> {
    fn new(gate: &'a ReadGate) -> Self {
        Self {
            gate,
            begun: None,
            drained: 0,
        }
    }

    /// Begins a drain if one is due. Returns whether the next checkpoint must wait for readers.
    fn must_wait(&mut self, wal: &Wal, size: WalSize) -> bool {
        if size.checkpointed() < self.drained {
            self.drained = 0;
        }
        // No checkpoint runs during a copy, so reads would wait in vain.
        let can_help = size.pending > 0 && !wal.has_copy();
        if can_help && size.checkpointed() >= self.drained + OVERLAPPED_WAL {
            self.begun.get_or_insert_with(Instant::now);
            self.gate.close();
        }
        let has_readers = can_help && self.gate.has_timely_reader();
        let Some(begun) = self.begun.filter(|_| has_readers) else {
            return false;
        };
        if begun.elapsed() < MAX_DRAIN || size.len >= MAX_WAL.min(wal.free_disk_space() / 4) {
            return true;
        }
        self.end(size);
        false
    }

    fn end(&mut self, size: WalSize) {
        if self.begun.take().is_some() {
            self.drained = size.checkpointed();
            self.gate.open();
        }
    }
}

/// Returns whether the WAL is full or the database has shrunk, and a pause would complete a checkpoint.
fn copy_most(wal: &Wal, fill: WalSize) -> Result<bool> {
    if fill.pending == 0 {
        return Ok(false);
    }
    if fill.len < FULL_WAL {
        // Only a complete checkpoint truncates the file. No pause helps while a reader holds back older transactions.
        let has_shrunk = || {
            wal.excess_len()
                .map(|excess| excess > MIN_EXCESS.max(wal.database_len() / 8))
        };
        return Ok(has_shrunk()?
            && wal
                .checkpoint()?
                .is_some_and(|it| it.checkpointed() >= fill.len)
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
