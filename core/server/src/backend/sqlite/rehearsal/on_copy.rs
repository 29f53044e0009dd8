//! [`OnCopy`]: the thread that copies a large database, and tries the pending steps on the copy.

use std::io;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use rusqlite::Connection;

use super::limits::{Interruption, Limits};
use super::trial::Trial;
use crate::StopKind;
use crate::backend::sqlite::cascades::Cascade;
use crate::backend::sqlite::rows::{self, quote};
use crate::backend::sqlite::schema::{Failure, Schema};
use crate::storage::data_dir;
use crate::storage::database::error::DatabaseError;
use crate::storage::database::files::{self, Files};
use crate::storage::database::vacuum::vacuum_into;
use crate::util::tasks::SQL_STACK_BYTES;

/// The copy is synced this often, because the Raft log's fsync can queue behind its unwritten pages.
const SYNC_INTERVAL: Duration = Duration::from_millis(50);

/// What a rehearsal that has passed says about a later state.
#[derive(Debug, Default)]
pub(super) struct Pass {
    /// How long the steps have taken.
    pub(super) duration: Duration,
    /// The queries that have found no row: for empty tables, and for rows that reference a table which a step drops. The
    /// rehearsal says nothing about such rows.
    untried: Vec<String>,
}

impl Pass {
    /// Returns whether a database has a kind of row that the rehearsal has not seen.
    pub(super) fn misses_rows(&self, connection: &Connection) -> bool {
        self.untried.iter().any(|it| has_rows(connection, it))
    }
}

pub(super) type Outcome = Result<Result<Pass, Failure>, Interruption>;

/// Dropping the handle cancels the rehearsal, and waits until the copy is deleted.
pub(super) struct OnCopy {
    limits: Limits,
    /// `None` once the outcome is taken.
    thread: Option<JoinHandle<Outcome>>,
}

impl OnCopy {
    pub(super) fn start(files: Files, schema: Schema, limits: Limits) -> io::Result<Self> {
        let own_limits = limits.clone();
        let run = move || {
            let outcome = rehearse(&files, schema, &own_limits);
            files::remove(&files.rehearsal())?;
            own_limits.unless_interrupted(outcome)
        };
        let thread = thread::Builder::new()
            .name("raft-rehearsal".into())
            .stack_size(SQL_STACK_BYTES)
            .spawn(run)?;
        Ok(Self {
            limits,
            thread: Some(thread),
        })
    }

    pub(super) fn cancel(&self) {
        self.limits.cancel();
    }

    /// Returns the outcome once, when the thread has ended.
    pub(super) fn take_outcome(&mut self) -> Option<Outcome> {
        let thread = self.thread.take_if(|it| it.is_finished())?;
        let panicked = || DatabaseError::new(StopKind::Other, "its thread has panicked");
        Some(thread.join().unwrap_or_else(|_| Err(panicked().into())))
    }
}

impl Drop for OnCopy {
    fn drop(&mut self) {
        self.cancel();
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

fn rehearse(files: &Files, schema: Schema, limits: &Limits) -> Outcome {
    copy(files, schema, limits)?;
    let mut trial = Trial::begin(files::connect(&files.rehearsal())?, schema)?;
    limits.enforce(trial.connection(), || ())?;
    let begun = Instant::now();
    if let Some(failure) = trial.run()? {
        return Ok(Err(failure));
    }
    let duration = begun.elapsed();
    let cascades = trial.into_cascades();

    let mut connection = schema.prepared(files::connect_to_read(&files.rehearsal())?)?;
    limits.enforce(&mut connection, || ())?;
    let tables = rows::names(&connection)?;
    let tables = tables
        .iter()
        .map(|it| format!("SELECT 1 FROM {}", quote(it)));
    let queries = tables.chain(cascades.into_iter().map(Cascade::into_query));
    let untried = queries.filter(|it| !has_rows(&connection, it)).collect();
    Ok(Ok(Pass { duration, untried }))
}

/// Copies the used pages of the database. Unlike a backup, this can be interrupted at any time.
fn copy(files: &Files, schema: Schema, limits: &Limits) -> Result<(), Interruption> {
    let mut source = schema.prepared(files::connect_to_read(&files.database())?)?;
    let path = files.rehearsal();
    files::remove(&path)?;
    let file = data_dir::private_file().create_new(true).open(&path)?;
    let mut next_sync = Instant::now() + SYNC_INTERVAL;
    limits.enforce(&mut source, move || {
        if Instant::now() >= next_sync {
            // The copy need not be durable.
            let _ = file.sync_data();
            next_sync = Instant::now() + SYNC_INTERVAL;
        }
    })?;
    Ok(vacuum_into(&source, &path)?)
}

/// A query fails if a step has created its table, which has no rows before that step.
fn has_rows(connection: &Connection, query: &str) -> bool {
    let found = connection.prepare(query).and_then(|mut it| it.exists([]));
    found.unwrap_or(false)
}
