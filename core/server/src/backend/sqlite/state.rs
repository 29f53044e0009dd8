//! [`Sqlite`]: a [`Database`] with its connection.

use std::fmt;
use std::marker::PhantomData;
use std::ops::Deref;
use std::sync::Arc;

use raftbare_service::{Context, FormatError, decode};
use rusqlite::{Connection, ErrorCode};

use super::authorizer::{self, Mode};
use super::database::Database;
use super::failed_command::{self, MARK};
use super::schema::{self, Failure};
use super::writer::{Redo, Writer};

/// The state machine for a [`Database`]. Use it with [`Service`](crate::Service), [`Client`](crate::Client),
/// [`check`](crate::check()) and `raftbare_sim::simulate`.
///
/// It dereferences to a [`Connection`], with which reads and conditions run SQL. Outside of a `Service`, the database is
/// in memory.
///
/// Reads run on up to 16 threads, each in its own transaction. A long read does not delay writes, but `state.sqlite-wal` grows
/// until the read ends. If reads overlap without a gap, new reads wait about 200 ms for the running ones each time the WAL has
/// grown by 48 MiB. They wait until those reads end only once the WAL has 1 GiB, or a quarter of the free disk space.
/// The metric `raftbare_wal_bytes` has the size of the WAL, which is the problem `large_wal` above 128 MiB.
///
/// | Call | SQL is interrupted after |
/// |---|---|
/// | `read`, `peek`, `watch` and `query` of a `Service` | 90 % of `Builder::timeout`: 9 s by default |
/// | `query` and `watch_query` of a `Client` or a browser | 1.5 s |
pub struct Sqlite<D> {
    pub(super) writer: Writer,
    /// The step at which this state has panicked.
    pub(super) failed_step: Option<Failure>,
    wakes_at: Option<u64>,
    database: PhantomData<fn() -> D>,
}

impl<D: Database> Sqlite<D> {
    pub(super) fn new(writer: Writer) -> Self {
        Self {
            writer,
            failed_step: None,
            wakes_at: None,
            database: PhantomData,
        }
    }

    /// Runs the migration steps up to the version of `context`. A failed step cannot be skipped, so apply halts as after a panic, until
    /// the node gets a corrected binary or the database of a member on which the step has succeeded.
    pub(super) fn migrate(&mut self, context: &Context, upgrades: bool) {
        if upgrades {
            self.writer.upgrade(D::prepare);
        }
        let steps = (1..=context.version)
            .zip(D::SCHEMA)
            .skip(self.writer.version as usize);
        for (number, step) in steps {
            self.writer.set_date(context.unix_time_ms);
            match schema::run(&self.writer, step, upgrades) {
                None => return,
                Some(Err(error)) => {
                    self.failed_step = Some(Failure {
                        step: number,
                        error: error.to_string(),
                    });
                    panic!("{}", schema::failure(number, &error))
                }
                Some(Ok(())) => drop(
                    self.writer
                        .attempt(|it| schema::record_step(it, number, step)),
                ),
            }
            self.writer.version = number;
            self.update_wake_time();
        }
    }

    /// Applies a command, or returns why it has failed. Returns `None` if this node's database has failed, or the command
    /// was interrupted.
    pub(super) fn command<T>(
        &mut self,
        command: D::Command,
        context: &Context,
        finish: impl FnOnce(D::Answer) -> rusqlite::Result<T>,
    ) -> Option<rusqlite::Result<T>> {
        if context.version > self.writer.version {
            // `check` has no log, and so no entry that finalizes the version.
            self.migrate(context, false);
        }
        let result = self.run(context, |connection| {
            D::apply(connection, command, context).and_then(finish)
        })?;
        if result.is_err() && self.is_autocommit() {
            self.redo()?;
        }
        self.update_wake_time();
        Some(result)
    }

    fn run<T>(
        &self,
        context: &Context,
        work: impl FnOnce(&Connection) -> rusqlite::Result<T>,
    ) -> Option<rusqlite::Result<T>> {
        self.writer.set_date(context.unix_time_ms);
        self.writer.run(Mode::Command, work)
    }

    /// Repeats the earlier commands of a transaction that the current command has rolled back.
    fn redo(&self) -> Option<()> {
        for Redo { context, command } in self.writer.uncommitted.borrow().iter() {
            let result = match command {
                Some(bytes) => {
                    let command = decode(bytes)?;
                    self.run(context, |it| D::apply(it, command, context).map(drop))?
                }
                None => self.run(context, |it| D::wake(it, context))?,
            };
            if let Err(error) = result {
                panic!(
                    "entry {} is not deterministic: it has succeeded, and fails when it is repeated: {error}",
                    context.index
                );
            }
        }
        Some(())
    }

    /// Returns the reason that the sender of a failed command gets.
    pub(super) fn explain(&self, error: &rusqlite::Error) -> String {
        let text = failed_command::reason(error, self.writer.is_upgraded());
        // In a test, a bug in the application must not pass for a rejected command.
        assert!(!(self.writer.is_in_memory() && is_bug(error)), "{text}");
        text
    }

    pub(super) fn apply_bytes(
        &mut self,
        command: &[u8],
        context: &Context,
        answer: &mut Vec<u8>,
    ) -> Result<(), FormatError> {
        let (bytes, running) = (
            Arc::<[u8]>::from(command),
            self.writer.authorizer.running.clone(),
        );
        let mut attempt = || self.command(decode(command)?, context, |answer| encode(&answer));
        let result = running.run(context.index, bytes.clone(), || match attempt()? {
            // The command has hidden the cause of a rollback, which can be a transient fault of this machine.
            Err(error) if error.sqlite_error_code() == Some(ErrorCode::OperationAborted) => {
                attempt()
            }
            result => Some(result),
        });
        self.writer.is_interrupted = result.is_none();
        let result = result.flatten().ok_or(FormatError)?;
        let result = result.map_err(|it| self.explain(&it));
        if result.is_ok() {
            self.writer.remember(context, Some(bytes));
        }
        self.writer
            .scrub(context, result.as_deref().unwrap_or(MARK))
            .ok_or(FormatError)?;
        answer.extend(result.unwrap_or_else(|reason| [MARK, reason.as_bytes()].concat()));
        Ok(())
    }

    pub(super) fn next_wake(&self) -> Option<u64> {
        self.wakes_at
    }

    pub(super) fn wake_up(&mut self, context: &Context) {
        if let Some(Err(error)) = self.run(context, |it| D::wake(it, context)) {
            panic!("`wake` has failed: {}", authorizer::explain(&error));
        }
        self.writer.remember(context, None);
        self.update_wake_time();
    }

    /// Recomputes when `wake` is due. Call this after each change to the tables.
    pub(super) fn update_wake_time(&mut self) {
        // `wakes_at` also runs after a restart, when there is no entry with a date.
        self.writer.set_date(None);
        let version = self.writer.version;
        if (1..=D::SCHEMA.len()).contains(&(version as usize)) {
            let at = self
                .writer
                .guard(Mode::Command, |it| D::wakes_at(it, version))
                .unwrap_or(Ok(None));
            self.wakes_at = at.unwrap_or_else(|error| {
                panic!("`wakes_at` has failed: {}", authorizer::explain(&error))
            });
        }
    }
}

fn encode(answer: &impl serde::Serialize) -> rusqlite::Result<Vec<u8>> {
    let bytes = postcard::to_allocvec(answer)
        .ok()
        .filter(|it| !it.starts_with(MARK));
    bytes.ok_or_else(|| {
        rusqlite::Error::UserFunctionError("its answer cannot be written as bytes".into())
    })
}

/// Returns whether an error is a bug rather than a matter of the data: invalid SQL, a forbidden function, or a wrong type.
fn is_bug(error: &rusqlite::Error) -> bool {
    let is_constraint = error.sqlite_error_code() == Some(ErrorCode::ConstraintViolation);
    !(is_constraint || *error == rusqlite::Error::QueryReturnedNoRows)
}

/// An empty database in memory.
impl<D: Database> Default for Sqlite<D> {
    fn default() -> Self {
        Self::new(Writer::in_memory(D::prepare).unwrap_or_else(|error| panic!("{error}")))
    }
}

impl<D> Deref for Sqlite<D> {
    type Target = Connection;

    fn deref(&self) -> &Connection {
        &self.writer.connection
    }
}

impl<D> fmt::Debug for Sqlite<D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sqlite")
            .field("path", &self.path())
            .finish_non_exhaustive()
    }
}
