//! [`Suspensions`]: keeps later commits out of the database file while that file is copied.
//!
//! Any process can run a checkpoint, so the copies share a read transaction. SQLite checkpoints no commit that is newer than a
//! running read, and does not restart a WAL that the read needs.

use std::path::Path;
use std::sync::{Arc, Mutex, Weak};

use rusqlite::{Connection, Result};
use tracing::warn;

use super::files::connect;
use crate::util::lock::lock;

/// `BEGIN` takes no lock until the first read.
const READ: &str = "PRAGMA schema_version";

/// All suspensions of one database.
#[derive(Debug)]
pub(super) struct Suspensions {
    state: Arc<Mutex<State>>,
}

/// Lasts until it is dropped or [lifted](Suspensions::lift), or until the database is closed.
#[derive(Debug)]
pub(super) struct Suspension {
    state: Weak<Mutex<State>>,
    transaction: u64,
}

#[derive(Debug)]
struct State {
    reader: Connection,
    /// The sequence number of the reader's running or next transaction.
    transaction: u64,
    /// The number of suspensions that share the running transaction.
    holders: usize,
}

impl Suspensions {
    /// Opens the files at once, because a backup must also work after the data directory was moved.
    pub(super) fn open(path: &Path) -> Result<Self> {
        let reader = connect(path)?;
        reader.query_one(READ, [], |_| Ok(()))?;
        let state = Arc::new(Mutex::new(State {
            reader,
            transaction: 0,
            holders: 0,
        }));
        Ok(Self { state })
    }

    pub(super) fn is_empty(&self) -> bool {
        lock(&self.state).holders == 0
    }

    pub(super) fn add(&self) -> Result<Suspension> {
        let mut state = lock(&self.state);
        if state.reader.is_autocommit() {
            state.reader.execute_batch("BEGIN")?;
        }
        state.reader.query_one(READ, [], |_| Ok(()))?;
        state.holders += 1;
        Ok(Suspension {
            state: Arc::downgrade(&self.state),
            transaction: state.transaction,
        })
    }

    /// Ends all suspensions, without waiting for their holders.
    pub(super) fn lift(&self) {
        lock(&self.state).end_transaction();
    }
}

impl Suspension {
    pub(super) fn is_lifted(&self) -> bool {
        let state = self.state.upgrade();
        state.is_some_and(|state| lock(&state).transaction != self.transaction)
    }
}

impl Drop for Suspension {
    fn drop(&mut self) {
        let Some(state) = self.state.upgrade() else {
            return;
        };
        let mut state = lock(&state);
        if state.transaction == self.transaction {
            state.holders -= 1;
            if state.holders == 0 {
                state.end_transaction();
            }
        }
    }
}

impl State {
    fn end_transaction(&mut self) {
        self.transaction += 1;
        self.holders = 0;
        if !self.reader.is_autocommit()
            && let Err(error) = self.reader.execute_batch("ROLLBACK")
        {
            warn!(%error, "cannot resume the checkpoints after a copy: restart this node if its WAL keeps growing");
        }
    }
}
