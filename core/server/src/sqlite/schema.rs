//! The steps of a schema.

use rusqlite::{Connection, Error};

use super::rules::{self, Mode};
use super::writer::Writer;
use crate::Stop;

pub(super) fn run(connection: &Connection, step: &str) -> rusqlite::Result<()> {
    connection.execute_batch(step)?;
    // They would be checked at the end of a transaction, which is another one on each node.
    let deferred = "SELECT 1 FROM sqlite_schema WHERE type = 'table' AND sql LIKE '%DEFERRABLE%INITIALLY%DEFERRED%'";
    match connection.prepare(deferred)?.exists([])? {
        true => Err(Error::UserFunctionError(
            "a foreign key cannot be deferred: remove INITIALLY DEFERRED".into(),
        )),
        false => Ok(()),
    }
}

pub(super) fn note(connection: &Connection, number: u32, step: &str) -> rusqlite::Result<usize> {
    connection.execute("INSERT INTO raftbare_schema VALUES (?, ?)", (number, step))
}

/// Returns the number of steps that have run.
pub(super) fn version(connection: &Connection) -> rusqlite::Result<u32> {
    connection.query_one("SELECT count(*) FROM raftbare_schema", [], |row| row.get(0))
}

pub(super) fn failure(number: u32, error: &Error) -> String {
    format!(
        "step {number} of SCHEMA has failed: {}. Correct this step",
        rules::explain(error)
    )
}

/// Runs all steps on empty tables, so that a mistake is found before the cluster agrees on it.
pub(super) fn rehearse(steps: &[&str]) -> Result<(), Stop> {
    let writer = Writer::in_memory().map_err(|it| Stop::failed(it.to_string()))?;
    for (number, step) in (1..).zip(steps) {
        if let Some(Err(error)) = writer.run(Mode::Schema, |it| run(it, step)) {
            return Err(Stop::usage(failure(number, &error)));
        }
    }
    let failure = writer.failure().map(ToString::to_string);
    failure.map_or(Ok(()), |it| Err(Stop::failed(it)))
}

/// Returns the first step that has run with another text. Changes of white space do not count.
pub(super) fn first_changed(
    connection: &Connection,
    steps: &[&str],
) -> rusqlite::Result<Option<(u32, String)>> {
    let mut stored =
        connection.prepare("SELECT version, step FROM raftbare_schema ORDER BY version")?;
    for (row, step) in stored
        .query_map([], |row| <(u32, String)>::try_from(row))?
        .zip(steps)
    {
        let row = row?;
        if !row.1.split_whitespace().eq(step.split_whitespace()) {
            return Ok(Some(row));
        }
    }
    Ok(None)
}
