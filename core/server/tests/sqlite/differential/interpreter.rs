//! Runs a generated command, on a node and on plain SQLite.

use std::sync::Mutex;

use raftbare_server::Context;
use raftbare_server::sqlite::Database;
use raftbare_server::sqlite::rusqlite::types::Value;
use raftbare_server::sqlite::rusqlite::{Connection, Error, Result};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Statement {
    pub(super) sql: String,
    /// SQL that runs for each row, while the statement is still active.
    pub(super) per_row: String,
    pub(super) ignores_errors: bool,
}

/// The rows of each statement, or the extended code of its ignored error.
pub(super) type Transcript = Vec<Result<Vec<String>, i32>>;

/// One call of `apply`. Senders see only one node's answer, and not the index of a failed command.
#[derive(Debug)]
pub(super) struct Call {
    pub(super) command: usize,
    pub(super) node: u64,
    pub(super) context: Context,
    pub(super) outcome: Result<Transcript, i32>,
}

pub(super) static CALLS: Mutex<Vec<Call>> = Mutex::new(Vec::new());

/// A command has a number and statements.
pub(super) struct Interpreter;

impl Database for Interpreter {
    type Command = (usize, Vec<Statement>);
    type Answer = Transcript;
    const SCHEMA: &[&str] = &[
        "CREATE TABLE audit (id INTEGER PRIMARY KEY AUTOINCREMENT, event, at DEFAULT CURRENT_TIMESTAMP)",
    ];
    const CALENDAR_TIME_SINCE: Option<u32> = Some(1);

    fn apply(
        tables: &Connection,
        (command, statements): Self::Command,
        context: &Context,
    ) -> Result<Transcript> {
        let result = run(tables, &statements);
        if result.is_ok() && tables.is_autocommit() {
            // An application that has ignored the rollback continues to write.
            let _ = tables.execute("INSERT INTO audit (event) VALUES ('leaked')", []);
        }
        // The name of a node's thread ends with its node ID.
        let node = std::thread::current()
            .name()
            .and_then(|it| it.chars().last()?.to_digit(10));
        CALLS.lock().unwrap().push(Call {
            command,
            node: node.unwrap().into(),
            context: *context,
            outcome: result.as_ref().cloned().map_err(code),
        });
        result
    }
}

/// Runs statements until one fails, or the transaction has ended.
pub(super) fn run(tables: &Connection, statements: &[Statement]) -> Result<Transcript> {
    let run = |it: &Statement| match rows(tables, &it.sql, &it.per_row) {
        Err(error) if it.ignores_errors => Ok(Err(code(&error))),
        result => result.map(Ok),
    };
    statements
        .iter()
        .take_while(|_| !tables.is_autocommit())
        .map(run)
        .collect()
}

pub(super) fn rows(tables: &Connection, sql: &str, per_row: &str) -> Result<Vec<String>> {
    let mut statement = tables.prepare_cached(sql)?;
    let rows = statement.query_map([], |row| {
        let values: Vec<Value> = (0..).map_while(|at| row.get(at).ok()).collect();
        tables.execute_batch(per_row)?;
        Ok(format!("{values:?}"))
    });
    rows?.collect()
}

pub(super) fn code(error: &Error) -> i32 {
    match error {
        Error::SqliteFailure(error, _) | Error::SqlInputError { error, .. } => {
            error.extended_code.into()
        }
        _ => panic!("{error} does not come from SQLite"),
    }
}
