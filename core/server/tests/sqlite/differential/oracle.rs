//! [`Oracle`]: plain SQLite, with one transaction for each command. [`Counts`]: what a run has covered.

use std::collections::BTreeMap;

use raftbare_server::sqlite::Database as _;
use raftbare_server::sqlite::rusqlite::functions::FunctionFlags;
use raftbare_server::sqlite::rusqlite::{Connection, ffi};

use super::generator::{Command, EVENTS, KINDS, SAVEPOINT_ENDS};
use super::interpreter::{Interpreter, Transcript, code, run};

/// The errors that senders must get in each run.
const ERRORS: [(&str, i32); 11] = [
    ("invalid SQL", ffi::SQLITE_ERROR),
    ("blocked savepoint", ffi::SQLITE_BUSY),
    ("locked r-tree", ffi::SQLITE_LOCKED_VTAB),
    ("value too large", ffi::SQLITE_TOOBIG),
    ("wrong type", ffi::SQLITE_MISMATCH),
    ("ignored rollback", ffi::SQLITE_ABORT_ROLLBACK),
    ("RAISE", ffi::SQLITE_CONSTRAINT_TRIGGER),
    ("violated CHECK", ffi::SQLITE_CONSTRAINT_CHECK),
    ("violated NOT NULL", ffi::SQLITE_CONSTRAINT_NOTNULL),
    ("violated UNIQUE", ffi::SQLITE_CONSTRAINT_UNIQUE),
    ("violated foreign key", ffi::SQLITE_CONSTRAINT_FOREIGNKEY),
];

#[derive(Debug)]
pub(super) struct Counts(BTreeMap<&'static str, usize>);

impl Counts {
    pub(super) fn new() -> Self {
        let kinds = KINDS.iter().chain(&SAVEPOINT_ENDS).map(|it| it.0);
        Self(kinds.map(|it| (it, 0)).collect())
    }

    /// Even a count of 0 makes the name required.
    pub(super) fn add(&mut self, name: &'static str, count: impl Into<usize>) {
        *self.0.entry(name).or_default() += count.into();
    }

    pub(super) fn missing(&self) -> Vec<&str> {
        self.0
            .iter()
            .filter(|it| *it.1 == 0)
            .map(|it| *it.0)
            .collect()
    }
}

pub(super) struct Expected {
    /// What `apply` returns.
    pub(super) outcome: Result<Transcript, i32>,
    /// What the sender gets.
    pub(super) response: Result<Transcript, i32>,
}

pub(super) struct Oracle(pub(super) Connection);

impl Oracle {
    pub(super) fn new(schema: &str) -> Self {
        let tables = Connection::open_in_memory().unwrap();
        for sql in ["PRAGMA foreign_keys = ON", Interpreter::SCHEMA[0], schema] {
            tables.execute_batch(sql).unwrap();
        }
        Self(tables)
    }

    pub(super) fn apply(
        &self,
        command: &Command,
        unix_time_ms: u64,
        counts: &mut Counts,
    ) -> Expected {
        let (tables, date) = (&self.0, "SELECT datetime(? / 1000, 'unixepoch')");
        let date: String = tables
            .query_one(date, [unix_time_ms], |it| it.get(0))
            .unwrap();
        tables
            .create_scalar_function(
                "current_timestamp",
                0,
                FunctionFlags::SQLITE_UTF8,
                move |_| Ok(date.clone()),
            )
            .unwrap();
        let (statements, kinds): (Vec<_>, Vec<_>) = command.iter().cloned().unzip();
        tables.execute_batch("BEGIN").unwrap();
        let outcome = run(tables, &statements).map_err(|it| code(&it));
        counts.add("rollback of the transaction", tables.is_autocommit());
        let mut response = outcome.clone();
        match (tables.is_autocommit(), outcome.is_ok()) {
            (true, true) => response = Err(ffi::SQLITE_ABORT_ROLLBACK),
            (true, false) => {}
            (false, true) => tables.execute_batch("COMMIT").unwrap(),
            (false, false) => tables.execute_batch("ROLLBACK").unwrap(),
        }
        for (name, code) in ERRORS {
            counts.add(name, response == Err(code));
        }
        for (rows, kind) in response.iter().flatten().zip(kinds) {
            counts.add("ignored error", rows.is_err());
            if let (Ok(rows), Some(kind)) = (rows, kind) {
                counts.add(kind, !rows.is_empty());
            }
        }
        Expected { outcome, response }
    }

    pub(super) fn count_events(&self, counts: &mut Counts) {
        for event in EVENTS {
            let sql = "SELECT count(*) FROM audit WHERE event = ?";
            let count: usize = self.0.query_one(sql, [event], |it| it.get(0)).unwrap();
            counts.add(event, count);
        }
    }
}
