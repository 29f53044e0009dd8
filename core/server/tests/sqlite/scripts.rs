//! [`Scripts`]: a database whose commands and queries are SQL, so that a test can try any.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use raftbare_kit::wait::TIMEOUT;
use raftbare_server::Context;
use raftbare_server::sqlite::rusqlite::functions::FunctionFlags;
use raftbare_server::sqlite::rusqlite::{Connection, OptionalExtension as _, Result};
use raftbare_server::sqlite::{Database, DatabaseQueries};

const STEPS: [&str; 3] = [
    "CREATE TABLE items (id INTEGER PRIMARY KEY, name TEXT UNIQUE, data BLOB);
     CREATE TABLE stamps (note TEXT, at TEXT DEFAULT CURRENT_TIMESTAMP);
     CREATE TABLE alarms (at INTEGER PRIMARY KEY) WITHOUT ROWID",
    "ALTER TABLE items ADD COLUMN stock INTEGER NOT NULL DEFAULT 7 CHECK (stock >= 0)",
    "CREATE UNIQUE INDEX one_each ON items (data)",
];

/// The program with the first `VERSION` steps.
///
/// A command is a list of statements, and its answer the number of items. The "statements" `panic at 1 3`, `loop at 1` and
/// `differ at 2` plant mistakes at these nodes, and one that begins with `?` ignores its error. `dawdle at 2 until FILE` is
/// slow until that file exists.
pub(crate) struct Scripts<const VERSION: usize = 1>;

impl<const VERSION: usize> Database for Scripts<VERSION> {
    type Command = Vec<String>;
    type Answer = u64;
    const SERVICE_NAME: &str = "scripts";
    const SCHEMA: &[&str] = STEPS.split_at(VERSION).0;
    const QUORUM_TIME_SINCE: Option<u32> = if VERSION >= 2 { Some(2) } else { None };
    const CALENDAR_TIME_SINCE: Option<u32> = Self::QUORUM_TIME_SINCE;

    fn prepare(connection: &Connection) -> Result<()> {
        connection.create_collation("backwards", |a, b| b.cmp(a))
    }

    fn apply(tables: &Connection, script: Vec<String>, _: &Context) -> Result<u64> {
        // The name of a node's thread ends with its node ID.
        let thread = std::thread::current();
        let is_here = |nodes: &str| {
            thread
                .name()
                .is_some_and(|it| it.ends_with(|id| nodes.contains(id)))
        };
        for line in script {
            if let Some(nodes) = line.strip_prefix("panic at ") {
                assert!(!is_here(nodes), "a planted panic");
            } else if let Some(nodes) = line.strip_prefix("differ at ") {
                tables.execute("UPDATE items SET data = ?", [is_here(nodes)])?;
            } else if let Some(nodes) = line.strip_prefix("loop at ") {
                while tables.query_one("SELECT ?", [is_here(nodes)], |row| row.get(0))? {}
            } else if let Some(rest) = line.strip_prefix("dawdle at ") {
                let (nodes, file) = rest.split_once(" until ").unwrap();
                if is_here(nodes) && !std::path::Path::new(file).exists() {
                    std::thread::sleep(Duration::from_millis(300));
                }
            } else if let Some(sql) = line.strip_prefix('?') {
                let _ = tables.execute(sql, []);
            } else {
                tables.prepare(&line)?.query([])?.next()?;
            }
        }
        tables.query_one("SELECT count(*) FROM items", [], |row| row.get(0))
    }

    fn wakes_at(tables: &Connection, _: u32) -> Result<Option<u64>> {
        tables
            .query_one("SELECT at FROM alarms LIMIT 1", [], |row| row.get(0))
            .optional()
    }

    fn wake(tables: &Connection, context: &Context) -> Result<()> {
        tables
            .execute("DELETE FROM alarms WHERE at <= ?", [context.time_ms])
            .map(drop)
    }
}

impl<const VERSION: usize> DatabaseQueries for Scripts<VERSION> {
    type Query = String;
    type Found = String;

    fn find(tables: &Connection, sql: String) -> Result<String> {
        tables.query_one(&format!("SELECT CAST(({sql}) AS TEXT)"), [], |row| {
            row.get(0)
        })
    }
}

pub(crate) fn script(lines: &[&str]) -> Vec<String> {
    lines.iter().map(ToString::to_string).collect()
}

pub(crate) fn add(name: &str) -> Vec<String> {
    vec![format!("INSERT INTO items (name) VALUES ('{name}')")]
}

/// A command that takes a megabyte in the log, and changes nothing.
pub(crate) fn ballast() -> Vec<String> {
    vec![format!("panic at {}", " ".repeat(1_000_000))]
}

/// Inserts an item that is so large that steps are rehearsed on a copy.
pub(crate) const LARGE: &str = "INSERT INTO items (id, data) VALUES (0, zeroblob(9000000))";

/// Passes each rehearsal, and then fails if two items have equal data. It needs [`with_steps`].
pub(crate) const DECEIVES: &str =
    "UPDATE items SET data = id WHERE NOT is_live(0); CREATE UNIQUE INDEX one_each ON items (data)";

/// While a test holds this lock, `gate()` blocks.
pub(crate) static GATE: tokio::sync::RwLock<()> = tokio::sync::RwLock::const_new(());

/// Adds `gate()`, and `is_live(x)`, which is true once it was called with 1 on its connection. `dawdle(file)` is too slow
/// for a trial in place, and waits while that file exists.
pub(crate) fn add_functions(connection: &Connection) -> Result<()> {
    let (flags, is_live) = (FunctionFlags::SQLITE_UTF8, AtomicBool::new(false));
    connection.create_scalar_function("is_live", 1, flags, move |call| {
        Ok(is_live.fetch_or(call.get(0)?, Relaxed))
    })?;
    connection.create_scalar_function("dawdle", 1, flags, |call| {
        let (file, begun) = (call.get::<String>(0)?, Instant::now());
        std::thread::sleep(Duration::from_millis(250));
        while std::path::Path::new(&file).exists() && begun.elapsed() < TIMEOUT {
            std::thread::sleep(Duration::from_millis(10));
        }
        Ok(true)
    })?;
    connection.create_scalar_function("gate", 0, flags, |_| {
        while GATE.try_read().is_err() {
            std::thread::sleep(Duration::from_millis(10));
        }
        Ok(true)
    })
}

pub(crate) const NAMES: &str =
    "SELECT coalesce(group_concat(name), '') FROM (SELECT name FROM items ORDER BY id)";

/// Defines [`Scripts`] with other steps.
macro_rules! with_steps {
    ($name:ident, $($step:expr),+) => {
        struct $name;

        const _: () = {
            use raftbare_server::Context;
            use raftbare_server::sqlite::rusqlite::{Connection, Result};
            use raftbare_server::sqlite::{Database, DatabaseQueries};
            use $crate::scripts::Scripts;

            impl Database for $name {
                type Command = Vec<String>;
                type Answer = u64;
                const SERVICE_NAME: &str = "scripts";
                const SCHEMA: &[&str] = &[$($step),+];

                fn apply(tables: &Connection, script: Vec<String>, context: &Context) -> Result<u64> {
                    Scripts::<1>::apply(tables, script, context)
                }

                fn prepare(connection: &Connection) -> Result<()> {
                    $crate::scripts::add_functions(connection)
                }

                /// No rehearsal calls this.
                fn wakes_at(tables: &Connection, _: u32) -> Result<Option<u64>> {
                    tables.query_one("SELECT is_live(1)", [], |_| Ok(None))
                }

                fn needs_version(script: &Vec<String>) -> u32 {
                    1 + u32::from(script.iter().any(|it| it.ends_with("-- needs step 2")))
                }
            }

            impl DatabaseQueries for $name {
                type Query = String;
                type Found = String;

                fn find(tables: &Connection, sql: String) -> Result<String> {
                    Scripts::<1>::find(tables, sql)
                }
            }
        };
    };
}

pub(crate) use with_steps;
