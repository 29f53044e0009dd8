//! [`Writer`]: the connection that applies commands. Many commands share a transaction, each in its own savepoint.

use std::cell::{Cell, OnceCell};

use raftbare_service::Context;
use raftbare_service::engine::Checksum;
use rusqlite::Connection;

use super::authorizer::{Authorizer, Mode};
use super::functions;
use super::scrub::Scrub;
use crate::storage::database::error::{DatabaseError, Result, is_local};
use crate::storage::database::metadata;

/// A command never spills to the disk, so a full disk cannot change its result, even if it ignores errors. `ON` and `OFF`
/// would have no effect within a transaction, and a multiple of 256 counts as `OFF`.
const FOR_COMMANDS: &str = "PRAGMA cache_spill = 2000000001; PRAGMA temp_store = MEMORY";
/// A migration step may spill, because an index can be larger than memory.
const FOR_STEPS: &str = "PRAGMA cache_spill = 2001; PRAGMA temp_store = FILE";
/// The page cache keeps 8 MB. Foreign keys are set explicitly, because their default depends on how SQLite was compiled.
const SETTINGS: &str =
    "PRAGMA synchronous = NORMAL; PRAGMA cache_size = -8000; PRAGMA journal_size_limit = 134217728;
    PRAGMA foreign_keys = ON";

pub(super) struct Writer {
    pub(super) connection: Connection,
    pub(super) authorizer: Authorizer,
    /// The number of migration steps that have run.
    pub(super) version: u32,
    /// The rolling checksum, or `None` for an in-memory database.
    pub(super) scrub: Option<Scrub>,
    /// The newest checksum, until the node takes it.
    pub(super) checksum: Cell<Option<Checksum>>,
    /// Whether the transaction has the settings for steps.
    can_spill: Cell<bool>,
    /// SQLite's `data_version` when the connection was opened. It changes only if another connection commits.
    data_version: i64,
    /// The first fatal error. Once it is set, nothing is applied or committed.
    failure: OnceCell<DatabaseError>,
}

impl Writer {
    pub(super) fn in_memory() -> Result<Self> {
        let connection = Connection::open_in_memory()?;
        connection.execute_batch(metadata::TABLES)?;
        Self::new(connection, 0, None)
    }

    pub(super) fn new(
        mut connection: Connection,
        version: u32,
        scrub: Option<Scrub>,
    ) -> Result<Self> {
        connection.execute_batch(SETTINGS)?;
        connection.execute_batch(FOR_COMMANDS)?;
        functions::replace(&connection)?;
        let authorizer = Authorizer::enforce(&mut connection)?;
        let data_version = data_version(&connection)?;
        Ok(Self {
            version,
            scrub,
            data_version,
            authorizer,
            ..Self::of_reader(connection)
        })
    }

    /// Wraps a read connection, which never applies a command.
    pub(super) fn of_reader(connection: Connection) -> Self {
        connection.set_prepared_statement_cache_capacity(128);
        Self {
            connection,
            authorizer: Authorizer::default(),
            version: 0,
            scrub: None,
            checksum: Cell::new(None),
            can_spill: Cell::new(false),
            data_version: 0,
            failure: OnceCell::new(),
        }
    }

    pub(super) fn is_in_memory(&self) -> bool {
        self.scrub.is_none()
    }

    pub(super) fn failure(&self) -> Option<&DatabaseError> {
        self.failure.get()
    }

    /// Runs the runtime's own SQL, for which any error is fatal. Returns `None` if the database has failed, now or earlier.
    pub(super) fn attempt<T, E: Into<DatabaseError>>(
        &self,
        work: impl FnOnce(&Connection) -> Result<T, E>,
    ) -> Option<T> {
        let result = self.failure().is_none().then(|| work(&self.connection))?;
        result.map_err(|error| self.failure.set(error.into())).ok()
    }

    /// Opens the transaction, unless it is open.
    pub(super) fn begin(&self) -> Option<()> {
        self.attempt(|it| {
            // After a step that has renamed something, SQLite refuses this within the transaction.
            if it.is_autocommit() && self.can_spill.take() {
                it.execute_batch(FOR_COMMANDS)?;
            }
            if self.is_in_memory() || !it.is_autocommit() {
                return Ok(());
            }
            it.prepare_cached("BEGIN IMMEDIATE -- raftbare")?
                .execute([])?;
            match data_version(it)? == self.data_version {
                true => Ok(()),
                false => Err(DatabaseError::damaged("another program has changed it")),
            }
        })
    }

    pub(super) fn commit(&self) -> Option<()> {
        self.execute("COMMIT -- raftbare")
    }

    fn execute(&self, sql: &str) -> Option<()> {
        self.attempt(|it| it.prepare_cached(sql)?.execute([]).map(drop))
    }

    /// Runs application code in a savepoint, and rolls back its changes if it fails. Returns `None` if the database has
    /// failed.
    pub(super) fn run<T>(
        &self,
        mode: Mode,
        work: impl FnOnce(&Connection) -> rusqlite::Result<T>,
    ) -> Option<rusqlite::Result<T>> {
        self.begin()?;
        if mode == Mode::Schema {
            self.attempt(|it| it.execute_batch(FOR_STEPS))?;
            self.can_spill.set(true);
        }
        self.forget_last_statement()?;
        self.execute("SAVEPOINT raftbare")?;
        let result = self.guard(mode, work)?;
        // Such a rollback also undoes the earlier commands of the transaction. The panic makes the node apply them again.
        assert!(
            !self.connection.is_autocommit(),
            "a statement has rolled back the whole transaction: use ABORT in place of ROLLBACK, and pass errors on"
        );
        if result.is_err() {
            self.execute("ROLLBACK TO raftbare")?;
        }
        self.execute("RELEASE raftbare")?;
        Some(result)
    }

    /// Resets `last_insert_rowid()` and `changes()`, which would otherwise depend on restarts and commits.
    fn forget_last_statement(&self) -> Option<()> {
        match (
            self.connection.last_insert_rowid(),
            self.connection.changes(),
        ) {
            (0, 1) => Some(()),
            _ => self.execute("REPLACE INTO raftbare_zero VALUES (0)"),
        }
    }

    /// Runs application code under the rules of this mode. Returns `None` if the database has failed.
    pub(super) fn guard<T>(
        &self,
        mode: Mode,
        work: impl FnOnce(&Connection) -> rusqlite::Result<T>,
    ) -> Option<rusqlite::Result<T>> {
        self.attempt(|it| match self.authorizer.during(mode, || work(it)) {
            Err(error) if is_local(&error, self.can_spill.get()) => Err(error),
            result => Ok(result),
        })
    }

    /// Adds a command with this answer to the checksum.
    pub(super) fn scrub(&mut self, context: &Context, answer: &[u8]) -> Option<()> {
        let Some(scrub) = &mut self.scrub else {
            return Some(());
        };
        let checksum = scrub.step(&self.connection, context, answer);
        if let Some(checksum) = self.attempt(|_| checksum)? {
            self.checksum.set(Some(checksum));
        }
        Some(())
    }
}

fn data_version(connection: &Connection) -> rusqlite::Result<i64> {
    connection
        .prepare_cached("PRAGMA data_version")?
        .query_one([], |row| row.get(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn foreign_keys_are_on_whatever_the_default_of_the_library_is() -> Result<()> {
        let connection = Connection::open_in_memory()?;
        connection.pragma_update(None, "foreign_keys", false)?;
        let connection = Writer::new(connection, 0, None)?.connection;
        assert!(connection.pragma_query_value(None, "foreign_keys", |it| it.get(0))?);
        Ok(())
    }
}
