//! Runs and validates the migration steps of a schema.

use raftbare_service::engine::test_calendar;
use rusqlite::config::DbConfig::{SQLITE_DBCONFIG_DQS_DML, SQLITE_DBCONFIG_ENABLE_FKEY};
use rusqlite::fallible_iterator::FallibleIterator as _;
use rusqlite::{Batch, Connection, Error, ErrorCode, OptionalExtension as _};

use super::authorizer::{self, Authorizer, Mode};
use super::cascades::Cascade;
use super::functions::Prepare;
use super::writer::Writer;
use crate::util::progress::LongWork;
use crate::{Stop, StopKind};

/// Runs a step, and rolls back its changes if it fails. Returns `None` if the database has failed.
pub(super) fn run(
    writer: &Writer,
    step: &str,
    forbids_cascades: bool,
) -> Option<rusqlite::Result<()>> {
    let _work = LongWork::begin();
    run_with(writer, step, |it| {
        match forbids_cascades && it.changes_rows && it.has_rows(&writer.connection)? {
            true => Err(user_error(it.to_string())),
            false => Ok(()),
        }
    })
}

/// As [`run`]. `before_cascade` is called before each `DROP TABLE`, for each cascade that it starts.
fn run_with(
    writer: &Writer,
    step: &str,
    mut before_cascade: impl FnMut(Cascade) -> rusqlite::Result<()>,
) -> Option<rusqlite::Result<()>> {
    let authorizer = &writer.authorizer;
    writer.run(Mode::Schema, |connection| {
        if turns_foreign_keys_off(step) {
            rebuild(connection, authorizer, step)?;
            return check_not_deferred(connection);
        }
        let mut statements = Batch::new(connection, step);
        authorizer.take_dropped();
        while let Some(mut statement) = statements.next()? {
            if let Some(table) = authorizer.take_dropped() {
                let cascades =
                    authorizer.during(Mode::Runtime, || Cascade::of(connection, &table))?;
                cascades.into_iter().try_for_each(&mut before_cascade)?;
            }
            statement.raw_query().next()?;
            // While it runs, a statement can be prepared again, or drop the tables of a full-text index.
            authorizer.take_dropped();
        }
        check_not_deferred(connection)
    })
}

/// Runs a step with foreign keys off, and checks them afterwards.
fn rebuild(connection: &Connection, authorizer: &Authorizer, step: &str) -> rusqlite::Result<()> {
    // Other steps can reference a table that does not exist.
    let before = authorizer.during(Mode::Runtime, || dangling_references(connection))?;
    // A misspelt column in double quotes would be a string, and replace the value in every copied row.
    let allows_strings = connection.db_config(SQLITE_DBCONFIG_DQS_DML)?;
    connection.set_db_config(SQLITE_DBCONFIG_DQS_DML, false)?;
    // Unlike the PRAGMA, this works within a transaction.
    connection.set_db_config(SQLITE_DBCONFIG_ENABLE_FKEY, false)?;
    let result = authorizer.during(Mode::Rebuild, || connection.execute_batch(step));
    connection.set_db_config(SQLITE_DBCONFIG_ENABLE_FKEY, true)?;
    connection.set_db_config(SQLITE_DBCONFIG_DQS_DML, allows_strings)?;
    result?;
    authorizer.during(Mode::Runtime, || {
        let after = dangling_references(connection)?;
        match after.iter().find(|it| !before.contains(it)) {
            None => check_foreign_keys(connection),
            Some((child, parent)) => Err(user_error(format!(
                "`{child}` references the missing table `{parent}`. References follow a renamed table, so create the new \
                 table under another name, copy the rows, drop the old table, and then rename the new table"
            ))),
        }
    })
}

/// Returns the child and the parent of each foreign key whose parent table does not exist.
fn dangling_references(connection: &Connection) -> rusqlite::Result<Vec<(String, String)>> {
    let mut keys = connection.prepare(
        r#"SELECT child.name, fk."table" FROM sqlite_schema AS child, pragma_foreign_key_list(child.name) AS fk
           WHERE child.type = 'table'
               AND fk."table" COLLATE NOCASE NOT IN (SELECT name FROM sqlite_schema WHERE type = 'table')
           ORDER BY 1, 2"#,
    )?;
    keys.query_map([], |row| row.try_into())?.collect()
}

/// Returns whether the first statement of a step is `PRAGMA foreign_keys=OFF`.
fn turns_foreign_keys_off(step: &str) -> bool {
    let (mut rest, mut first) = (step, String::new());
    while let Some(letter) = rest.chars().next().filter(|it| *it != ';') {
        let mut comments = [("--", "\n"), ("/*", "*/")].into_iter();
        rest = match comments.find_map(|(start, end)| Some((rest.strip_prefix(start)?, end))) {
            Some((comment, end)) => comment.split_once(end).map_or("", |it| it.1),
            None => {
                first.extend(letter.to_lowercase().filter(|it| !it.is_whitespace()));
                &rest[letter.len_utf8()..]
            }
        };
    }
    let value = first.strip_prefix("pragmaforeign_keys=");
    value.is_some_and(|it| ["off", "0", "false", "no"].contains(&it))
}

fn check_foreign_keys(connection: &Connection) -> rusqlite::Result<()> {
    let orphan = connection.query_row("PRAGMA foreign_key_check", [], |row| {
        Ok((row.get::<_, String>(0)?, row.get::<_, String>(2)?))
    });
    orphan.optional()?.map_or(Ok(()), |(child, parent)| {
        Err(user_error(format!(
            "a row of `{child}` references a row that `{parent}` lacks. With foreign keys off, DELETE does not cascade"
        )))
    })
}

/// Rejects deferred foreign keys. SQLite checks them at the end of a transaction, and transactions differ between nodes.
fn check_not_deferred(connection: &Connection) -> rusqlite::Result<()> {
    let deferred = "SELECT 1 FROM sqlite_schema WHERE type = 'table' AND sql LIKE '%DEFERRABLE%INITIALLY%DEFERRED%'";
    match connection.prepare(deferred)?.exists([])? {
        true => Err(user_error(
            "a foreign key cannot be deferred: remove INITIALLY DEFERRED".into(),
        )),
        false => Ok(()),
    }
}

fn user_error(text: String) -> Error {
    Error::UserFunctionError(text.into())
}

pub(super) fn record_step(
    connection: &Connection,
    number: u32,
    step: &str,
) -> rusqlite::Result<usize> {
    connection.execute("INSERT INTO raftbare_schema VALUES (?, ?)", (number, step))
}

/// Returns the number of steps that have run.
pub(super) fn version(connection: &Connection) -> rusqlite::Result<u32> {
    connection.query_one("SELECT count(*) FROM raftbare_schema", [], |row| row.get(0))
}

pub(super) fn failure(number: u32, error: &Error) -> String {
    let exception = match error.sqlite_error_code() {
        Some(ErrorCode::AuthorizationForStatementDenied) => {
            ". Only `PRAGMA foreign_keys=OFF` is allowed as the first statement of a step"
        }
        _ => "",
    };
    format!(
        "step {number} of SCHEMA has failed: {}{exception}. Correct this step",
        authorizer::explain(error)
    )
}

/// Dry-runs all steps on an empty database, so that a bug is found before the cluster finalizes the version. Returns the
/// cascades that each step starts.
pub(super) fn dry_run(
    steps: &[&str],
    prepare: Prepare,
    dates_since: Option<u32>,
) -> Result<Vec<Vec<Cascade>>, Stop> {
    let writer = Writer::in_memory(prepare)
        .map_err(|it| Stop::failed(StopKind::Other, it.to_string()).with_source(it))?;
    let mut all = vec![Vec::new(); steps.len()];
    for ((number, step), cascades) in (1..).zip(steps).zip(&mut all) {
        writer.set_date(
            dates_since
                .filter(|it| *it <= number)
                .map(|_| test_calendar(0)),
        );
        let collect = |it| {
            cascades.push(it);
            Ok(())
        };
        if let Some(Err(error)) = run_with(&writer, step, collect) {
            return Err(Stop::usage(failure(number, &error)).with_source(error));
        }
    }
    let failure = writer.failure().cloned();
    failure.map_or(Ok(all), |it| {
        Err(Stop::failed(StopKind::Other, it.to_string()).with_source(it))
    })
}

/// Returns the first step whose stored text differs from `steps`. Changes of white space do not count.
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::util::progress::Progress;

    #[test]
    fn a_running_step_is_no_hang() {
        let (mut writer, progress) = (
            Writer::in_memory(|_| Ok(())).unwrap(),
            Progress::of_this_thread(),
        );
        let (sender, samples) = std::sync::mpsc::channel();
        let sample = move |_, _: &str, table: &str, _| {
            if table == "items" {
                sender.send(progress.take()).unwrap();
            }
        };
        writer.connection.update_hook(Some(sample)).unwrap();
        let step = "CREATE TABLE items (id); INSERT INTO items VALUES (1), (2)";
        assert_eq!(run(&writer, step, false), Some(Ok(())));
        assert_eq!(Vec::from_iter(samples.try_iter()), [true, true]);
    }
}
