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
    ///
    /// The nodes compare hashes of the texts. They ignore the amount of white space, except within quotes and for the newline
    /// that ends a `--` comment. CRLF equals LF everywhere, so write a line break in a literal as `char(10)` if your checkouts
    /// differ in their line endings.
    ///
    /// | If a step | Then |
    /// |---|---|
    /// | has invalid SQL, `BEGIN`, a pragma, a temporary table or a deferred foreign key, or was edited after it ran | the node does not start |
    /// | differs between two nodes | no new step is finalized. The status names the node, and the log names the step |
    /// | fails in the rehearsal of any node, or drops a table that other rows reference | no new step is finalized |
    /// | passes the rehearsal, but fails on one node | that node copies the database of another member, unless it reports `keeps_state`, as with only two servers |
    /// | passes the rehearsal, but fails on all nodes | apply halts: correct the step |
    /// | takes long, such as an index on millions of rows | the nodes serve no requests until it ends, and may then elect another leader |
    ///
    /// Once a node has run the correction of a failed step, nodes with the failing text copy its database and exit with code 3.
    ///
    /// Only the first steps of a new cluster may cascade in a `DROP TABLE`. After the first statement of a step, `PRAGMA
    /// foreign_keys` and `foreign_key_check` are ignored. Any step can read `quick_check`, `data_version` and `page_size`. Other
    /// pragmas are refused, including `defer_foreign_keys` and `legacy_alter_table`.
    #[doc(alias = "migrations")]
    const SCHEMA: &'static [&'static str];

    /// See [`StateMachine::QUORUM_TIME_SINCE`](crate::StateMachine::QUORUM_TIME_SINCE). The version is a number of steps.
    const QUORUM_TIME_SINCE: Option<u32> = None;

    /// The number of steps from which on `CURRENT_TIMESTAMP`, `'now'` and [`Context::unix_time_ms`] give the leader's calendar
    /// time. Default: none.
    ///
    /// A new service uses `Some(0)`. For an existing service, add a step, which can be empty, and name its number here.
    ///
    /// - The time is constant within a command. It **can go back** when a clock is set or the leader changes, so measure
    ///   timeouts with `context.time_ms`, which is not a date. `wakes_at` has no calendar time, and reads use the clock of their
    ///   node.
    /// - An index or a generated column must not depend on the time. If either one calls a function such as `date(x)`, that
    ///   function refuses `'now'` in all calls with the same number of arguments. Write `date(CURRENT_TIMESTAMP)` in your other
    ///   statements. A step that would break a default in this way is held back. A node warns at its start of each default that
    ///   cannot work.
    const CALENDAR_TIME_SINCE: Option<u32> = None;

    /// Registers your functions, collations and tokenizers. Runs once for each connection that executes your SQL.
    ///
    /// What you register must be deterministic, and must not change while an index or the log depends on it. Do not use the
    /// tables here, and set no pragmas, hooks or handlers. If this fails, the node does not start.
    ///
    /// A collation must order every text. In a service with its own collations, any panic during a command makes it a poison
    /// command, even a panic that is caught. The node notices that with a panic hook, so install your own hook before you start
    /// the node.
    ///
    /// rusqlite has no safe API for tokenizers, so register those through `connection.handle()`.
    ///
    /// ```
    /// use raftbare_server::sqlite::rusqlite::functions::FunctionFlags;
    /// use raftbare_server::sqlite::rusqlite::{Connection, Result};
    ///
    /// fn prepare(connection: &Connection) -> Result<()> {
    ///     connection.create_collation("by_length", |a, b| (a.len(), a).cmp(&(b.len(), b)))?;
    ///     connection.create_scalar_function("words", 1, FunctionFlags::SQLITE_DETERMINISTIC, |call| {
    ///         Ok(call.get::<String>(0)?.split_whitespace().count())
    ///     })
    /// }
    /// ```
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
    ///
    /// `OR ROLLBACK` and `RAISE(ROLLBACK)` fail the whole command, with code 516 if you ignore their error. They cost more than
    /// `ABORT`, because the node applies the other commands of its transaction again.
    ///
    /// # Determinism
    ///
    /// Most SQL whose result can differ between nodes is refused, and `sqlite_schema.rootpage` reads as `NULL`. These mistakes are
    /// not refused:
    ///
    /// - A query whose order matters needs `ORDER BY`, because versions of SQLite can choose different plans. Different versions
    ///   can also turn a `REAL` into different text.
    /// - The last bit of a computed `REAL` can differ between processors, as in arithmetic on 32-bit x86 or `bm25()` on ARM. A
    ///   command that stores or returns a computed `REAL` needs the same architecture on all nodes.
    /// - Do not change the settings or functions of the connection, or call its `total_changes` method. A restart resets all three.
    /// - Do not read the shadow tables of a full-text index, whose layout can differ between nodes. Do not select the hidden
    ///   column that has the name of a full-text table: its value counts the queries of one connection.
    /// - Do not insert the rowid 2^63 − 1. After that rowid, SQLite draws rowids at random.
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
