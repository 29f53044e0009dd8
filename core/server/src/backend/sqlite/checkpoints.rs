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
const FULL: u64 = 32 << 20;
/// The thread tries to get the pending bytes down to this number before it pauses apply.
const REST: u64 = 4 << 20;
/// The most checkpoints before a pause. A writer can outrun the disk, and a long read holds pages back.
const ATTEMPTS: usize = 3;
const PAUSE: Duration = Duration::from_millis(100);
/// The least time between two pauses of apply.
const BETWEEN: Duration = Duration::from_millis(500);

/// An event from the checkpoint thread to the node.
#[derive(Debug)]
pub(super) enum News {
    /// The node must commit, pause apply, and call [`Checkpoints::restart`].
    WantsPause,
    PauseOver,
    Failed(DatabaseError),
}

enum Order {
    Sync(Box<dyn FnOnce() + Send>),
    Restart,
}

/// A handle to the thread. Dropping it waits until the thread has finished its queued work.
#[derive(Debug)]
pub(super) struct Checkpoints {
    /// The thread's queue. It is `None` only during the drop.
    orders: Option<Sender<Order>>,
    thread: Option<JoinHandle<()>>,
}

impl Checkpoints {
    pub(super) fn start(
        journal: Arc<Wal>,
        tell: impl Fn(News) + Send + 'static,
    ) -> io::Result<Self> {
        let (orders, inbox) = channel();
        let run =
            move || run(&journal, &inbox, &tell).unwrap_or_else(|error| tell(News::Failed(error)));
        let thread = thread::Builder::new()
            .name("raft-checkpoint".into())
            .spawn(run)?;
        Ok(Self {
            orders: Some(orders),
            thread: Some(thread),
        })
    }

    /// Calls `then` when the transactions so far are durable.
    pub(super) fn sync(&self, then: impl FnOnce() + Send + 'static) {
        self.order(Order::Sync(Box::new(then)));
    }

    pub(super) fn restart(&self) {
        self.order(Order::Restart);
    }

    fn order(&self, order: Order) {
        // If the thread has failed, it has already reported that to the node.
        let _ = self.orders.as_ref().map(|it| it.send(order));
    }
}

impl Drop for Checkpoints {
    fn drop(&mut self) {
        drop(self.orders.take());
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

fn run(journal: &Wal, orders: &Receiver<Order>, tell: &impl Fn(News)) -> Result<()> {
    // The earliest time for the next checkpoint, or `None` while a pause is requested.
    let mut next = Some(Instant::now());
    loop {
        match orders.recv_timeout(PAUSE) {
            Ok(Order::Sync(then)) => journal.sync().map(|()| then())?,
            Ok(Order::Restart) => {
                journal.restart()?;
                tell(News::PauseOver);
                next = Some(Instant::now() + BETWEEN);
            }
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return Ok(()),
        }
        journal.check_linked()?;
        if next.is_some_and(|it| it <= Instant::now()) && copy_most(journal)? {
            tell(News::WantsPause);
            next = None;
        }
    }
}

/// Returns whether the WAL is full, and a pause would let it be reused.
fn copy_most(journal: &Wal) -> Result<bool> {
    let fill = journal.fill()?;
    if fill.len < FULL || fill.pending == 0 {
        return Ok(false);
    }
    for _ in 0..ATTEMPTS {
        // A reader holds back all transactions since it began: a few for a short read, and many for a long read.
        if journal.checkpoint()?.is_none_or(|it| it.pending > FULL / 2) {
            return Ok(false);
        }
        if journal.fill()?.pending <= REST {
            break;
        }
    }
    Ok(true)
}
