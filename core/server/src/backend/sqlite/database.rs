//! [`Database`] and [`DatabaseQueries`]: the traits that you implement.

use raftbare_service::Context;
use rusqlite::{Connection, Result};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Tables, and the commands that change them.
///
/// ```
/// use raftbare_server::Context;
/// use raftbare_server::sqlite::rusqlite::{Connection, Result};
/// use raftbare_server::sqlite::{Database, Sqlite};
///
/// struct Notes;
///
/// impl Database for Notes {
///     type Command = String;
///     type Answer = i64;
///     const SCHEMA: &[&str] = &["CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT)"];
///
///     fn apply(tables: &Connection, text: String, _context: &Context) -> Result<i64> {
///         tables.query_one("INSERT INTO notes (text) VALUES (?) RETURNING id", [text], |row| row.get(0))
///     }
/// }
///
/// raftbare_server::check::<Sqlite<Notes>>(["milk".into(), "bread".into()], 1)?;
/// # Ok::<(), raftbare_server::Difference>(())
/// ```
pub trait Database: 'static {
    /// Changes the tables. As for a [`StateMachine`](crate::StateMachine), only add variants at the end.
    type Command: Serialize + DeserializeOwned;
    /// The result that the sender of a command gets.
    type Answer: Serialize + DeserializeOwned;

    /// See [`StateMachine::SERVICE_NAME`](crate::StateMachine::SERVICE_NAME).
    const SERVICE_NAME: &'static str = "";

    /// The migration steps that create and change the tables. Only append steps.
    ///
    /// A step runs once, at the same index on all nodes, when all members have the same text for it. [`Context::version`]
    /// is the number of steps that have run. To change only what `apply` does, add an empty step.
    ///
    /// Begin a step that rebuilds a table with `PRAGMA foreign_keys=OFF;`. Without it, the step is not finalized while its
    /// `DROP TABLE` would delete, change or orphan rows of another table.
    #[doc(alias = "migrations")]
    const SCHEMA: &'static [&'static str];

    /// See [`StateMachine::QUORUM_TIME_SINCE`](crate::StateMachine::QUORUM_TIME_SINCE). The version is a number of steps.
    const QUORUM_TIME_SINCE: Option<u32> = None;

    /// The number of steps from which on `CURRENT_TIMESTAMP`, `'now'` and [`Context::unix_time_ms`] give the leader's calendar
    /// time. Default: none.
    ///
    /// A new service uses `Some(0)`. For an existing service, add a step, which can be empty, and name its number here.
    const CALENDAR_TIME_SINCE: Option<u32> = None;

    /// Registers your functions, collations and tokenizers. Runs once for each connection that executes your SQL.
    ///
    /// What you register must be deterministic, and must not change while an index or the log depends on it. Do not use the
    /// tables here, and set no pragmas, hooks or handlers. If this fails, the node does not start.
    ///
    /// Commands and steps see these additions once all servers run raftbare 0.1.5 or newer.
    #[doc(alias("on_connect", "after_connect", "create_function", "extension"))]
    fn prepare(connection: &Connection) -> Result<()> {
        let _ = connection;
        Ok(())
    }

    /// Applies a committed command, in a transaction.
    ///
    /// If this returns an error, all its changes are rolled back, and the sender gets
    /// [`Error::Invalid`](crate::Error::Invalid) with [SQLite's code](crate::Error::sqlite_code). Propagate the errors that
    /// you do not expect: after a disk error, this node stops without responding.
    fn apply(
        tables: &Connection,
        command: Self::Command,
        context: &Context,
    ) -> Result<Self::Answer>;

    /// Returns the number of steps that a command needs. The command is refused until they have run. Default: 1.
    fn needs_version(command: &Self::Command) -> u32 {
        let _ = command;
        1
    }

    /// See [`StateMachine::wakes_at`](crate::StateMachine::wakes_at). It runs after each command, so it should use an index.
    fn wakes_at(tables: &Connection, version: u32) -> Result<Option<u64>> {
        let _ = (tables, version);
        Ok(None)
    }

    /// See [`StateMachine::wake`](crate::StateMachine::wake). An error counts as a panic.
    fn wake(tables: &Connection, context: &Context) -> Result<()> {
        let _ = (tables, context);
        Ok(())
    }
}

/// A [`Database`] that answers the queries of clients. Clients never send SQL.
pub trait DatabaseQueries: Database {
    /// Asks for a part of the tables.
    type Query: Serialize + DeserializeOwned;
    /// The result that the sender of a query gets.
    type Found: Serialize + DeserializeOwned;

    /// Answers a query, in a read-only transaction. The sender gets an error as [`Error::Invalid`](crate::Error::Invalid).
    fn find(tables: &Connection, query: Self::Query) -> Result<Self::Found>;
}
