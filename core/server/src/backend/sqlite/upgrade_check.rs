//! The part of `check-upgrade` that concerns a database.

use std::path::Path;

use rusqlite::Connection;

use super::open::check_steps;
use super::schema::{self, Schema};
use super::validation::DryRun;
use crate::Stop;
use crate::backend::upgrade_check::{Coverage, Inspected, outdated};
use crate::storage::database::error::{DatabaseError, Result};
use crate::storage::database::files::{self, Files};

/// Checks the steps of this binary as a start does, but through a connection that only reads.
pub(super) fn check_upgrade(schema: Schema, node: &Inspected<'_>) -> Result<Coverage, Stop> {
    let dry_run = DryRun::of(schema)?;
    let mut coverage = Coverage::default();
    let valid = "Each step of SCHEMA runs on an empty database.";
    coverage.checked.push(valid.into());
    let path = Files::of(node.store_dir.parent().unwrap_or(Path::new(""))).database();
    let steps = schema.steps.len() as u32;
    match run_steps(schema, &path).map_err(DatabaseError::into_stop)? {
        Some(version) if version > steps => return Err(outdated(version, steps)),
        Some(version) => {
            dry_run.check_pending(|| version)?;
            let text = format!("The steps up to {version}, which have run here, are unchanged.");
            coverage.checked.push(text);
        }
        None => {
            let text =
                "The steps that have run, because this directory has no database with their texts.";
            coverage.unchecked.push(text.into());
        }
    }
    coverage.unchecked.extend(
        [
            "New steps on your rows. The leader rehearses them before they run.",
            "Whether this binary reads old commands, and gets the same results from them. A database does not replay its log.",
        ]
        .map(String::from),
    );
    Ok(coverage)
}

/// Returns the number of steps that the database has run, if it knows their texts. Fails if one of them has changed.
fn run_steps(schema: Schema, path: &Path) -> Result<Option<u32>> {
    if !path.try_exists()? {
        return Ok(None);
    }
    let connection = files::connect_without_trace(path)?;
    if is_new_import(&connection)? {
        return Ok(None);
    }
    check_steps(schema, &connection)?;
    Ok(Some(schema::version(&connection)?))
}

fn is_new_import(connection: &Connection) -> rusqlite::Result<bool> {
    let sql = "SELECT EXISTS (SELECT * FROM raftbare_schema WHERE step IS NULL)";
    connection.query_one(sql, [], |row| row.get(0))
}
