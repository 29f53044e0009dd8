//! [`Writer`]: the connection that applies commands. Many commands share a transaction, each in its own savepoint.
//!
//! Nodes end their transactions and restart at different commands, so no result may depend on either. Nor may a result depend
//! on the node's release: commands get exactly the results of format 1, until a log entry [switches](Writer::upgrade) all
//! nodes to the newer behavior.

use std::cell::{Cell, OnceCell, RefCell};
use std::sync::Arc;

use raftbare_service::Context;
use raftbare_service::engine::DatabaseFlags;
use rusqlite::config::DbConfig;
use rusqlite::{Connection, ErrorCode, ffi};

use super::authorizer::{self, Authorizer, Mode};
use super::collations;
use super::dates::{self, Dates};
use super::functions::{self, Prepare};
use super::scrub::{self, Checksums, Scrub};
use crate::Stop;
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

/// A successful command or timer in the open transaction.
pub(super) struct Redo {
    pub(super) context: Context,
    /// The encoded command, or `None` for `wake`.
    pub(super) command: Option<Arc<[u8]>>,
}

pub(super) struct Writer {
    pub(super) connection: Connection,
    pub(super) authorizer: Authorizer,
    /// The number of migration steps that have run.
    pub(super) version: u32,
    /// The rolling checksum, or `None` for an in-memory database.
    pub(super) scrub: Option<Scrub>,
    /// The newest checksum, until the node takes it.
    pub(super) checksum: Cell<Option<Checksums>>,
    dates: Dates,
    /// What must be repeated if a command rolls back the transaction.
    pub(super) uncommitted: RefCell<Vec<Redo>>,
    /// See [`DatabaseFlags`].
    pub(super) is_interrupted: bool,
    needs_commit: Cell<bool>,
    has_collations: Cell<bool>,
    has_virtual_tables: Cell<bool>,
    /// Whether `ANALYZE` has sampled values, with which the planner compares the constants of a statement.
    has_samples: Cell<bool>,
    /// Whether the transaction has the settings for steps.
    can_spill: Cell<bool>,
    /// SQLite's `data_version` when the connection was opened. It changes only if another connection commits.
    data_version: Cell<i64>,
    /// The first fatal error. Once it is set, nothing is applied or committed.
    failure: OnceCell<DatabaseError>,
}

impl Writer {
    pub(super) fn in_memory(prepare: Prepare) -> Result<Self> {
        let connection = Connection::open_in_memory()?;
        connection.execute_batch(metadata::TABLES)?;
        let this = Self::new(connection, 0, None, prepare)?;
        this.upgrade_connection(prepare).map(|()| this)
    }

    pub(super) fn new(
        mut connection: Connection,
        version: u32,
        scrub: Option<Scrub>,
        prepare: Prepare,
    ) -> Result<Self> {
        connection.execute_batch(SETTINGS)?;
        connection.execute_batch(FOR_COMMANDS)?;
        functions::forbid(&connection, functions::FORBIDDEN)?;
        let dates = Dates::register(&connection)?;
        let authorizer = Authorizer::enforce(&mut connection)?;
        let data_version = Cell::new(data_version(&connection)?);
        let this = Self {
            dates,
            version,
            scrub,
            data_version,
            authorizer,
            ..Self::of_reader(connection)
        };
        if metadata::is_upgraded(&this.connection)? {
            this.upgrade_connection(prepare)?;
        }
        Ok(this)
    }

    /// Switches to the results of format 2, for good. All nodes do so at the same log entry.
    pub(super) fn upgrade(&self, prepare: Prepare) {
        if !self.is_upgraded() && self.begin().is_some() {
            self.attempt(metadata::upgrade);
            self.attempt(|_| self.upgrade_connection(prepare));
            self.needs_commit.set(true);
        }
    }

    pub(super) fn is_upgraded(&self) -> bool {
        self.authorizer.is_upgraded()
    }

    fn upgrade_connection(&self, prepare: Prepare) -> Result<()> {
        functions::register(&self.connection, prepare).map_err(|error| {
            let stop = Stop::usage(format!("`Database::prepare` has failed: {error}"));
            DatabaseError::Other(stop.with_source(error))
        })?;
        self.has_collations
            .set(collations::watch(&self.connection)?);
        functions::forbid(&self.connection, functions::FORBIDDEN_AFTER_UPGRADE)?;
        // A virtual table caches parts of its shadow tables, so only the virtual table may change them.
        self.connection
            .set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, true)?;
        self.authorizer.upgrade();
        self.dates.set_advice(dates::ADVICE);
        Ok(self.reload_schema()?)
    }

    /// Loads the schema and the statistics as a restart would. DDL and `ANALYZE` leave other estimates in a connection.
    fn reload_schema(&self) -> rusqlite::Result<()> {
        let connection = &self.connection;
        if !self.is_in_memory() {
            scrub::update_vocabularies(connection)?;
        }
        connection.flush_prepared_statement_cache();
        connection.execute_batch("PRAGMA writable_schema = RESET")?;
        let has = |condition| {
            connection
                .prepare(&format!("SELECT 1 FROM sqlite_schema WHERE {condition}"))?
                .exists([])
        };
        self.has_virtual_tables
            .set(has("sql LIKE 'CREATE VIRTUAL%'")?);
        self.has_samples.set(has("name = 'sqlite_stat4'")?);
        self.dates.read_schema(connection)
    }

    /// Sets the time that SQL gets for `'now'`.
    pub(super) fn set_date(&self, unix_ms: Option<u64>) {
        // The plan of a cached statement would depend on the time at which this node has prepared it.
        if self.dates.set(unix_ms) && self.has_samples.get() {
            self.connection.flush_prepared_statement_cache();
        }
    }

    pub(super) fn flags(&self) -> DatabaseFlags {
        DatabaseFlags {
            needs_upgrade: !self.is_upgraded(),
            needs_commit: self.needs_commit.get() && !self.is_in_memory(),
            is_interrupted: self.is_interrupted,
        }
    }

    /// Records a successful command or timer, until the transaction is committed.
    pub(super) fn remember(&mut self, &context: &Context, command: Option<Arc<[u8]>>) {
        if !self.is_in_memory() {
            self.uncommitted.get_mut().push(Redo { context, command });
        }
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
            dates: Dates::default(),
            uncommitted: RefCell::default(),
            is_interrupted: false,
            needs_commit: Cell::new(false),
            has_collations: Cell::new(false),
            has_virtual_tables: Cell::new(false),
            has_samples: Cell::new(false),
            can_spill: Cell::new(false),
            data_version: Cell::new(0),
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
        self.attempt(|connection| {
            // After a step that has renamed something, SQLite refuses this within the transaction.
            if connection.is_autocommit() && self.can_spill.take() {
                connection.execute_batch(FOR_COMMANDS)?;
            }
            if self.is_in_memory() || !connection.is_autocommit() {
                return Ok(());
            }
            connection
                .prepare_cached("BEGIN IMMEDIATE -- raftbare")?
                .execute([])?;
            match data_version(connection)? == self.data_version.get() {
                true => Ok(()),
                false => Err(DatabaseError::damaged("another program has changed it")),
            }
        })
    }

    /// Between transactions, lets `work` write with another connection and roll back. That can restart the WAL, which changes
    /// `data_version`. Returns `None` if the database has failed.
    pub(super) fn lend<T>(&self, work: impl FnOnce() -> T) -> Option<T> {
        // This detects an earlier write of another program.
        self.begin().and_then(|()| self.commit())?;
        let result = work();
        self.data_version.set(self.attempt(data_version)?);
        Some(result)
    }

    pub(super) fn commit(&self) -> Option<()> {
        self.uncommitted.borrow_mut().clear();
        self.needs_commit.set(false);
        self.execute("COMMIT -- raftbare")
    }

    /// A cached statement does not pass the authorizer again. So `sql` ends with a comment that sets it apart from the
    /// statements of commands.
    fn execute(&self, sql: &str) -> Option<()> {
        self.attempt(|it| it.prepare_cached(sql)?.execute([]).map(drop))
    }

    /// Runs application code in a savepoint, and rolls back its changes if it fails. Returns `None` if the database has
    /// failed, or the command was interrupted. After an error, the whole transaction can have been rolled back.
    pub(super) fn run<T>(
        &self,
        mode: Mode,
        work: impl FnOnce(&Connection) -> rusqlite::Result<T>,
    ) -> Option<rusqlite::Result<T>> {
        self.begin()?;
        if mode == Mode::Schema {
            self.attempt(|it| it.execute_batch(FOR_STEPS))?;
            self.can_spill.set(true);
            // The rest of this transaction would differ from others: it spills, and `ROLLBACK TO` aborts open queries.
            self.needs_commit.set(true);
        }
        self.forget_last_statement()?;
        self.execute("SAVEPOINT raftbare -- raftbare")?;
        let before = authorizer::rollbacks();
        let rollbacks = || authorizer::rollbacks() - before;
        let mut result = self.guard(mode, work)?;
        if result.is_ok() && rollbacks() == 0 && self.is_upgraded() {
            result = self
                .guard(Mode::Runtime, |_| self.settle(mode))?
                .and(result);
        }
        if rollbacks() > 0 {
            return self
                .after_rollback(result.err().filter(|_| rollbacks() == 1))
                .map(Err);
        }
        if result.is_err() {
            self.execute("ROLLBACK TO raftbare -- raftbare")?;
        }
        self.execute("RELEASE raftbare -- raftbare")?;
        Some(result)
    }

    /// Completes the work that application code has left in the connection. An error here is an error of that code.
    fn settle(&self, mode: Mode) -> rusqlite::Result<()> {
        if mode == Mode::Schema || self.has_virtual_tables.get() {
            // A savepoint makes full-text indexes write their buffers. That can fail, which would be fatal in a commit.
            self.connection
                .prepare_cached("SAVEPOINT raftbare_flush -- raftbare")?
                .execute([])?;
        }
        match mode {
            Mode::Schema => self.reload_schema(),
            _ => Ok(()),
        }
    }

    /// Returns the error for application code that has rolled back the whole transaction, and then returned `error`.
    fn after_rollback(&self, error: Option<rusqlite::Error>) -> Option<rusqlite::Error> {
        assert!(
            self.is_upgraded(),
            "a statement has rolled back the whole transaction: use ABORT in place of ROLLBACK until all servers run \
             raftbare 0.1.5, and pass errors on"
        );
        // A savepoint after the rollback has begun another transaction.
        let has_continued = !self.connection.is_autocommit();
        if has_continued {
            self.attempt(|it| it.execute_batch("ROLLBACK"))?;
        }
        // With this commit, further rollbacks do not repeat the same commands.
        self.needs_commit.set(!self.uncommitted.borrow().is_empty());
        // Code that continues sees the last commit of this node, so its later errors differ between nodes.
        let is_cause = |error: &rusqlite::Error| {
            !has_continued
                && matches!(
                    error.sqlite_error_code(),
                    Some(ErrorCode::ConstraintViolation | ErrorCode::DiskFull)
                )
        };
        Some(error.filter(is_cause).unwrap_or_else(|| {
            let text =
                "a statement has rolled back the transaction, and its error was not passed on";
            rusqlite::Error::SqliteFailure(
                ffi::Error::new(ffi::SQLITE_ABORT_ROLLBACK),
                Some(text.into()),
            )
        }))
    }

    /// Resets `last_insert_rowid()` and `changes()`, which would otherwise depend on restarts and commits.
    fn forget_last_statement(&self) -> Option<()> {
        match (
            self.connection.last_insert_rowid(),
            self.connection.changes(),
        ) {
            (0, 1) => Some(()),
            _ => self.execute("REPLACE INTO raftbare_zero VALUES (0) -- raftbare"),
        }
    }

    /// Runs application code under the rules of this mode. Returns `None` if the database has failed, or the command was
    /// interrupted.
    pub(super) fn guard<T>(
        &self,
        mode: Mode,
        work: impl FnOnce(&Connection) -> rusqlite::Result<T>,
    ) -> Option<rusqlite::Result<T>> {
        let (running, has_lock) = (&self.authorizer.running, !self.connection.is_autocommit());
        let panics = collations::panics();
        let result = self
            .failure()
            .is_none()
            .then(|| self.authorizer.during(mode, || work(&self.connection)))?;
        if self.has_collations.get() && collations::panics() > panics {
            // Whether SQLite compares a text can depend on the layout of an index, so a command must get no result.
            assert!(mode == Mode::Schema, "{}", collations::PANICKED);
            return Some(Err(rusqlite::Error::UserFunctionError(
                collations::PANICKED.into(),
            )));
        }
        let code = result
            .as_ref()
            .err()
            .and_then(rusqlite::Error::sqlite_error_code);
        // Either the command or this machine is at fault. The recovery from poison commands finds out which.
        if code == Some(ErrorCode::OutOfMemory)
            && let Some((index, _)) = running.current()
        {
            tracing::error!(index, "a command has run out of memory");
            running.interrupt(index);
        }
        if running.is_interrupted() {
            return None;
        }
        // The holder of the write lock can only block itself. Release 0.1.4 stopped here, so format 1 has no other result.
        let is_own = has_lock && code == Some(ErrorCode::DatabaseBusy);
        self.attempt(|_| match result {
            Err(error) if !is_own && is_local(&error, self.can_spill.get()) => Err(error),
            result => Ok(result),
        })
    }

    /// Adds a command with this answer to the checksum.
    pub(super) fn scrub(&mut self, context: &Context, answer: &[u8]) -> Option<()> {
        let Some(scrub) = &mut self.scrub else {
            return Some(());
        };
        let checksum = scrub.step(
            &self.connection,
            context,
            answer,
            self.authorizer.is_upgraded(),
        );
        if let Some(checksum) = self.attempt(|_| checksum)? {
            self.checksum.set(Some(checksum));
        }
        Some(())
    }
}

fn data_version(connection: &Connection) -> rusqlite::Result<i64> {
    connection
        .prepare_cached("PRAGMA data_version -- raftbare")?
        .query_one([], |row| row.get(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn foreign_keys_are_on_whatever_the_default_of_the_library_is() -> Result<()> {
        let connection = Connection::open_in_memory()?;
        connection.pragma_update(None, "foreign_keys", false)?;
        connection.execute_batch(metadata::TABLES)?;
        let connection = Writer::new(connection, 0, None, |_| Ok(()))?.connection;
        assert!(connection.pragma_query_value(None, "foreign_keys", |it| it.get(0))?);
        Ok(())
    }
}
