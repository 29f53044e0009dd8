//! [`Rehearsal`]: tries the pending steps on a node's rows before they are finalized.
//!
//! Only a *trial* can hold a step back: a run on the node's whole database, which is rolled back. A trial takes as long as
//! the step, so a large database gets a trial only if the step fails on a sample of its rows.

mod sample;

use std::path::PathBuf;
use std::time::Instant;

use rusqlite::{Connection, ffi};
use tracing::warn;

use super::defaults;
use super::schema::{self, Schema};
use super::writer::Writer;
use super::{authorizer, shrink};
use crate::storage::database::error::Result;
use crate::storage::database::files;
use crate::util::progress::LongWork;

/// A database of up to this many bytes needs no sample.
const SMALL: u64 = 8 << 20;
/// A statement is abandoned after this many SQLite instructions on a sample, where it need not terminate.
const SAMPLE_INSTRUCTIONS: i32 = 20_000_000;
/// A failed trial is repeated after this multiple of its duration, because commands can repair the rows.
const BACKOFF: u64 = 20;
const MIN_BACKOFF_MS: u64 = 1_000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Failure {
    pub(super) step: u32,
    pub(super) error: String,
    /// SQLite's extended code.
    code: Option<i32>,
}

pub(super) struct Rehearsal {
    schema: Schema,
    database: PathBuf,
    /// The version and the applied index of the last run.
    last: Option<(u32, u64)>,
    retry_ms: u64,
    /// The result of the last trial.
    failure: Option<Failure>,
    /// The failure on a sample that has caused the last trial. It causes no second trial.
    suspicion: Option<Failure>,
}

impl Rehearsal {
    pub(super) fn new(schema: Schema, database: PathBuf) -> Self {
        Self {
            schema,
            database,
            last: None,
            retry_ms: 0,
            failure: None,
            suspicion: None,
        }
    }

    /// Returns the failure of a step after this version.
    pub(super) fn failure(&self, version: u32) -> Option<&Failure> {
        self.failure.as_ref().filter(|it| it.step > version)
    }

    /// Returns whether [`run`](Self::run) is needed. `is_due` says that the leader is about to finalize a step.
    pub(super) fn is_stale(&self, version: u32, applied: u64, is_due: bool, now_ms: u64) -> bool {
        match self.last.filter(|it| it.0 == version) {
            None => (version as usize) < self.schema.steps.len(),
            Some((_, index)) if index == applied => false,
            Some(_) if self.failure.is_some() => now_ms >= self.retry_ms,
            Some(_) => is_due,
        }
    }

    /// Tries the pending steps. The node's writer must have committed.
    pub(super) fn run(&mut self, live: &Writer, applied: u64, now_ms: u64) {
        let (_work, begun) = (LongWork::begin(), Instant::now());
        let needs_trial = self.failure(live.version).is_some()
            || self.needs_trial(live).unwrap_or_else(|error| {
                warn!(error = %error.cause(), "cannot take a sample of the rows to rehearse the new steps of SCHEMA");
                false
            });
        self.failure = needs_trial.then(|| self.trial(live)).flatten();
        self.last = Some((live.version, applied));
        self.retry_ms = now_ms + MIN_BACKOFF_MS.max(begun.elapsed().as_millis() as u64 * BACKOFF);
    }

    fn needs_trial(&mut self, live: &Writer) -> Result<bool> {
        if shrink::space(&live.connection)?.0 <= SMALL {
            return Ok(true);
        }
        let mut writer = Writer::in_memory(self.schema.prepare)?;
        writer.set_date(self.schema.date_for(live.version));
        sample::copy(&live.connection, &writer.connection)?;
        writer
            .connection
            .progress_handler(SAMPLE_INSTRUCTIONS, Some(|| true))?;
        // A sample lacks parent rows and the content of full-text indexes.
        let expected = [ffi::SQLITE_CONSTRAINT_FOREIGNKEY, ffi::SQLITE_CORRUPT_VTAB].map(Some);
        let found = run_pending(&writer, self.schema, live.version)
            .ok()
            .flatten();
        let found = found.filter(|it| !expected.contains(&it.code));
        Ok(found.is_some() && std::mem::replace(&mut self.suspicion, found) != self.suspicion)
    }

    /// Runs the pending steps on the whole database, and rolls them back. The node's writer must have committed.
    pub(super) fn trial(&self, live: &Writer) -> Option<Failure> {
        // A second connection leaves no trace in the caches of the writer.
        let result = live.lend(|| trial(files::connect(&self.database)?, self.schema))?;
        // The step itself would stop this node, as when the disk is too small for an index.
        result.unwrap_or_else(|error| {
            Some(Failure {
                step: live.version + 1,
                error: error.cause().to_string(),
                code: None,
            })
        })
    }
}

/// Runs the steps that a database lacks, in a transaction that cannot commit.
pub(super) fn trial(connection: Connection, schema: Schema) -> Result<Option<Failure>> {
    let version = schema::version(&connection)?;
    let mut writer = Writer::new(connection, version, None, schema.prepare)?;
    writer.connection.commit_hook(Some(|| true))?;
    writer.connection.execute_batch("BEGIN IMMEDIATE")?;
    writer.upgrade(schema.prepare);
    run_pending(&writer, schema, version)
}

fn run_pending(writer: &Writer, schema: Schema, version: u32) -> Result<Option<Failure>> {
    for (step, sql) in (1..).zip(schema.steps).skip(version as usize) {
        writer.set_date(schema.date_for(step - 1));
        let before = defaults::check(writer)?;
        writer.set_date(schema.date_for(step));
        if let Some(Err(error)) = schema::run(writer, sql, version > 0) {
            let (code, error) = (
                error.sqlite_extended_error_code(),
                authorizer::explain(&error),
            );
            return Ok(Some(Failure { step, error, code }));
        }
        // An index on `date(x)` makes `date('now')` fail.
        let mut after = defaults::check(writer)?.into_iter();
        if let Some(error) =
            after.find_map(|(column, error)| error.filter(|_| before.get(&column) == Some(&None)))
        {
            return Ok(Some(Failure {
                step,
                error,
                code: None,
            }));
        }
    }
    writer.failure().cloned().map_or(Ok(None), Err)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backend::sqlite::scrub::Scrub;
    use crate::storage::database::metadata;

    #[test]
    fn a_step_fails_if_it_breaks_a_default() -> Result<()> {
        let schema = Schema {
            service: "",
            steps: &[
                "CREATE TABLE t (id DEFAULT (random()), at DEFAULT (datetime('now')))",
                "CREATE INDEX days ON t (date(at))",
                "CREATE INDEX times ON t (datetime(at))",
            ],
            prepare: |_| Ok(()),
            dates_since: Some(0),
        };
        let failure = run_pending(&Writer::in_memory(schema.prepare)?, schema, 0)?.unwrap();
        assert!(
            failure.step == 3 && failure.error.contains("`t.at`"),
            "{failure:?}"
        );
        Ok(())
    }

    #[test]
    fn a_trial_that_restarts_the_wal_is_no_write_of_another_program() -> Result<()> {
        let schema = Schema {
            service: "",
            steps: &["CREATE TABLE spills AS SELECT zeroblob(12000000)"],
            prepare: |_| Ok(()),
            dates_since: None,
        };
        let dir = tempfile::tempdir()?;
        let files = files::Files::of(dir.path());
        let connection = files.open()?;
        connection.execute_batch(metadata::TABLES)?;
        connection.query_one("PRAGMA wal_checkpoint(RESTART)", [], |_| Ok(()))?;
        let live = Writer::new(connection, 0, Some(Scrub::default()), schema.prepare)?;
        assert_eq!(Rehearsal::new(schema, files.database()).trial(&live), None);
        assert_eq!(live.begin(), Some(()));
        assert!(!live.connection.table_exists(None, "spills")?);
        Ok(())
    }
}
