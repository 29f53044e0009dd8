//! [`Sqlite`]: a [`Database`] with its connection.

use std::fmt;
use std::marker::PhantomData;
use std::ops::Deref;

use raftbare_service::{Context, FormatError, decode};
use rusqlite::{Connection, ErrorCode};

use super::authorizer::{self, Mode};
use super::database::Database;
use super::failed_command::MARK;
use super::schema;
use super::writer::Writer;

/// The state machine for a [`Database`]. Use it with [`Service`](crate::Service), [`Client`](crate::Client),
/// [`check`](crate::check()) and `raftbare_sim::simulate`.
///
/// It dereferences to a [`Connection`], with which reads and conditions run SQL. Outside of a `Service`, the database is
/// in memory.
pub struct Sqlite<D> {
    pub(super) writer: Writer,
    wakes_at: Option<u64>,
    database: PhantomData<fn() -> D>,
}

impl<D: Database> Sqlite<D> {
    pub(super) fn new(writer: Writer) -> Self {
        Self {
            writer,
            wakes_at: None,
            database: PhantomData,
        }
    }

    /// Runs the migration steps up to this version. A failed step cannot be skipped, so apply halts as after a panic, until
    /// the node gets a corrected binary or the database of a member on which the step has succeeded.
    pub(super) fn migrate(&mut self, version: u32, forbids_cascades: bool) {
        let steps = (1..=version)
            .zip(D::SCHEMA)
            .skip(self.writer.version as usize);
        for (number, step) in steps {
            match schema::run(&self.writer, step, forbids_cascades) {
                None => return,
                Some(Err(error)) => panic!("{}", schema::failure(number, &error)),
                Some(Ok(())) => drop(
                    self.writer
                        .attempt(|it| schema::record_step(it, number, step)),
                ),
            }
            self.writer.version = number;
            self.update_wake_time();
        }
    }

    /// Applies a command, or returns why it has failed. Returns `None` if this node's database has failed.
    pub(super) fn command<T>(
        &mut self,
        command: D::Command,
        context: &Context,
        finish: impl FnOnce(D::Answer) -> rusqlite::Result<T>,
    ) -> Option<Result<T, String>> {
        if context.version > self.writer.version {
            // `check` has no log, and so no entry that finalizes the version.
            self.migrate(context.version, false);
        }
        let result = self.writer.run(Mode::Command, |it| {
            D::apply(it, command, context).and_then(finish)
        })?;
        self.update_wake_time();
        Some(result.map_err(|error| {
            let text = format!(
                "the command has failed, and has changed nothing: {}",
                authorizer::explain(&error)
            );
            // In a test, a bug in the application must not pass for a rejected command.
            assert!(!(self.writer.is_in_memory() && is_bug(&error)), "{text}");
            text
        }))
    }

    pub(super) fn apply_bytes(
        &mut self,
        command: &[u8],
        context: &Context,
        answer: &mut Vec<u8>,
    ) -> Result<(), FormatError> {
        let command = decode(command).ok_or(FormatError)?;
        let result = self
            .command(command, context, |it| encode(&it))
            .ok_or(FormatError)?;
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
        if let Some(Err(error)) = self.writer.run(Mode::Command, |it| D::wake(it, context)) {
            panic!("`wake` has failed: {}", authorizer::explain(&error));
        }
        self.update_wake_time();
    }

    /// Recomputes when `wake` is due. Call this after each change to the tables.
    pub(super) fn update_wake_time(&mut self) {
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
        Self::new(Writer::in_memory().expect("there is memory for an empty database"))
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
