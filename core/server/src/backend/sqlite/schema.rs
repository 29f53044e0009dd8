//! Runs and validates the migration steps of a schema.

use std::time::UNIX_EPOCH;

use rusqlite::config::DbConfig::{SQLITE_DBCONFIG_DQS_DML, SQLITE_DBCONFIG_ENABLE_FKEY};
use rusqlite::fallible_iterator::FallibleIterator as _;
use rusqlite::{Batch, Connection, Error, ErrorCode, OptionalExtension as _, ffi};

use super::authorizer::{self, Authorizer, Mode};
use super::cascades::Cascade;
use super::database::Database;
use super::functions;
use super::writer::Writer;
use crate::storage::database::catalog;
use crate::storage::database::error::{DatabaseError, Result};
pub(crate) use crate::storage::database::schema::Schema;
use crate::util::progress::LongWork;
use crate::{Stop, StopKind};

const NO_SPACE: &str = "a step of SCHEMA has run out of space or cannot create a file, in the data directory or in SQLite's \
     temporary directory. That is the first writable one of $SQLITE_TMPDIR, $TMPDIR, /var/tmp and /tmp, or %TMP% on Windows. \
     Free some space, or set SQLITE_TMPDIR to a directory on a larger disk and start again";

impl Schema {
    /// The schema of a tool that works with any service.
    #[cfg(feature = "ctl")]
    pub(crate) const UNKNOWN: Self = Self {
        service: "",
        steps: &[],
        prepare: |_| Ok(()),
        dates_since: None,
    };

    pub(super) const fn of<D: Database>() -> Self {
        Self {
            service: D::SERVICE_NAME,
            steps: D::SCHEMA,
            prepare: D::prepare,
            dates_since: D::CALENDAR_TIME_SINCE,
        }
    }

    pub(crate) fn is_known(self) -> bool {
        !self.steps.is_empty()
    }

    /// Registers the application's functions, collations and tokenizers.
    pub(super) fn prepared(self, connection: Connection) -> rusqlite::Result<Connection> {
        functions::register(&connection, self.prepare).map(|()| connection)
    }

    /// Returns the date that a step would get now.
    pub(super) fn date_for(self, step: u32) -> Option<u64> {
        let now = || UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64;
        self.dates_since.is_some_and(|it| it <= step).then(now)
    }
}

/// Runs a step, and rolls back its changes if it fails. Returns `None` if the database has failed.
pub(super) fn run(
    writer: &Writer,
    step: &str,
    forbids_cascades: bool,
) -> Option<rusqlite::Result<()>> {
    let _work = LongWork::begin();
    run_with(writer, step, false, |it| {
        match forbids_cascades && it.changes_rows && it.has_rows(&writer.connection)? {
            true => Err(user_error(it.to_string())),
            false => Ok(()),
        }
    })
}

/// As [`run`]. `before_cascade` is called before each `DROP TABLE`, for each cascade that it starts. With
/// `skips_violations`, the step continues after a statement that violates a constraint.
fn run_with(
    writer: &Writer,
    step: &str,
    skips_violations: bool,
    mut before_cascade: impl FnMut(Cascade) -> rusqlite::Result<()>,
) -> Option<rusqlite::Result<()>> {
    let (authorizer, is_rebuild) = (&writer.authorizer, turns_foreign_keys_off(step));
    let mut run_statements = |connection: &Connection| {
        let mut statements = Batch::new(connection, step);
        authorizer.take_dropped();
        while let Some(mut statement) = statements.next()? {
            if let Some(table) = authorizer.take_dropped().filter(|_| !is_rebuild) {
                let cascades =
                    authorizer.during(Mode::Runtime, || Cascade::of(connection, &table))?;
                cascades.into_iter().try_for_each(&mut before_cascade)?;
            }
            match statement.raw_query().next() {
                Err(error) if !(skips_violations && is_violation(&error)) => return Err(error),
                _ => {}
            }
            // While it runs, a statement can be prepared again, or drop the tables of a full-text index.
            authorizer.take_dropped();
        }
        Ok(())
    };
    writer.run(Mode::Schema, |connection| {
        let result = match is_rebuild {
            true if skips_violations => {
                rebuild(connection, authorizer, || run_statements(connection))
            }
            true => rebuild(connection, authorizer, || connection.execute_batch(step))
                .and_then(|()| authorizer.during(Mode::Runtime, || check_foreign_keys(connection))),
            false => run_statements(connection),
        };
        if let Some(kind) = result.as_ref().err().and_then(lack_of_space) {
            writer.attempt(|_| Err::<(), _>(DatabaseError::new(kind, NO_SPACE)));
        }
        result?;
        catalog::deferred_key(connection)?.map_or(Ok(()), |it| Err(user_error(it)))
    })
}

fn is_violation(error: &Error) -> bool {
    error.sqlite_error_code() == Some(ErrorCode::ConstraintViolation)
}

/// Classifies the errors that a temporary file can cause. SQLite does not say which file has failed.
fn lack_of_space(error: &Error) -> Option<StopKind> {
    match error.sqlite_extended_error_code()? {
        ffi::SQLITE_FULL => Some(StopKind::DiskFull),
        ffi::SQLITE_CANTOPEN | ffi::SQLITE_IOERR_GETTEMPPATH => Some(StopKind::Io),
        _ => None,
    }
}

/// Runs a step with foreign keys off, and checks that their parent tables still exist.
fn rebuild(
    connection: &Connection,
    authorizer: &Authorizer,
    run: impl FnOnce() -> rusqlite::Result<()>,
) -> rusqlite::Result<()> {
    // Other steps can reference a table that does not exist.
    let before = authorizer.during(Mode::Runtime, || dangling_references(connection))?;
    // A misspelt column in double quotes would be a string, and replace the value in every copied row.
    let allows_strings = connection.db_config(SQLITE_DBCONFIG_DQS_DML)?;
    connection.set_db_config(SQLITE_DBCONFIG_DQS_DML, false)?;
    // Unlike the PRAGMA, this works within a transaction.
    connection.set_db_config(SQLITE_DBCONFIG_ENABLE_FKEY, false)?;
    let result = authorizer.during(Mode::Rebuild, run);
    connection.set_db_config(SQLITE_DBCONFIG_ENABLE_FKEY, true)?;
    connection.set_db_config(SQLITE_DBCONFIG_DQS_DML, allows_strings)?;
    result?;
    authorizer.during(Mode::Runtime, || {
        let after = dangling_references(connection)?;
        match after.iter().find(|it| !before.contains(it)) {
            None => Ok(()),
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
    let (mut rest, mut first) = (step.trim_start_matches('\u{feff}'), String::new());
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
        let text = format!(
            "a row of `{child}` references a row that `{parent}` lacks. With foreign keys off, DELETE does not cascade"
        );
        let code = ffi::Error::new(ffi::SQLITE_CONSTRAINT_FOREIGNKEY);
        Err(Error::SqliteFailure(code, Some(text)))
    })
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

/// The result of all steps on an empty database.
pub(super) struct DryRun {
    pub(super) writer: Writer,
    /// The cascades that each step starts.
    pub(super) cascades: Vec<Vec<Cascade>>,
    /// Whether a step violates a constraint unless the database has rows from commands or from an import.
    pub(super) needs_rows: bool,
}

/// Runs all steps on an empty database, so that a node with invalid SQL does not start.
pub(super) fn dry_run(schema: Schema) -> Result<DryRun, Stop> {
    if functions::runs_pragma(schema.prepare) {
        return Err(Stop::usage(
            "`Database::prepare` runs a PRAGMA: remove it. The node sets the journal, the syncing and foreign keys itself",
        ));
    }
    let failed = |it: DatabaseError| Stop::failed(StopKind::Other, it.to_string()).with_source(it);
    let writer = Writer::in_memory(schema.prepare).map_err(failed)?;
    let (mut cascades, mut needs_rows) = (vec![Vec::new(); schema.steps.len()], false);
    for ((number, step), cascades) in (1..).zip(schema.steps).zip(&mut cascades) {
        writer.set_date(schema.date_for(number));
        let mut attempt = |skips_violations| {
            cascades.clear();
            let collect = |it| {
                cascades.push(it);
                Ok(())
            };
            run_with(&writer, step, skips_violations, collect)?.err()
        };
        let mut error = attempt(false);
        if number > 1 && error.as_ref().is_some_and(is_violation) {
            (needs_rows, error) = (true, attempt(true));
        }
        if let Some(error) = error {
            return Err(Stop::usage(failure(number, &error)).with_source(error));
        }
    }
    match writer.failure().cloned() {
        Some(error) => Err(failed(error)),
        None => Ok(DryRun {
            writer,
            cascades,
            needs_rows,
        }),
    }
}

/// Describes the first difference between the schema of a database and the schema that all these steps create.
pub(super) fn difference(schema: Schema, connection: &Connection) -> Result<Option<String>> {
    let expected = dry_run(schema).map_err(DatabaseError::Other)?.writer;
    Ok(catalog::difference(
        &catalog::objects(connection)?,
        &catalog::objects(&expected.connection)?,
    ))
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

/// If the database is a new import, checks that the steps which it replaces create its schema, and records their texts.
pub(super) fn adopt(schema: Schema, connection: &Connection) -> Result<()> {
    let refusal = |text: String| DatabaseError::wrong_binary(text);
    let count = "SELECT count(*) FROM raftbare_schema WHERE step IS NULL";
    let count: usize = connection.query_one(count, [], |row| row.get(0))?;
    if count == 0 {
        return Ok(());
    }
    let Some(steps) = schema.steps.get(..count) else {
        return Err(refusal(format!(
            "the imported file replaces {count} steps, but SCHEMA has {}: import it with the number of steps that create \
             its schema",
            schema.steps.len()
        )));
    };
    if let Some(difference) = difference(Schema { steps, ..schema }, connection)? {
        return Err(refusal(format!(
            "the imported file differs from SCHEMA after step {count}: {difference}. Make the steps up to there create the \
             schema of the file, and put changes into a later step"
        )));
    }
    let transaction = connection.unchecked_transaction()?;
    transaction.execute("DELETE FROM raftbare_schema", [])?;
    for (number, step) in (1..).zip(steps) {
        record_step(&transaction, number, step)?;
    }
    Ok(transaction.commit()?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::util::progress::Progress;

    #[test]
    fn a_step_that_runs_out_of_space_names_the_temporary_directory() {
        let writer = Writer::in_memory(|it| it.pragma_update(None, "max_page_count", 20)).unwrap();
        assert_eq!(
            run(
                &writer,
                "CREATE TABLE big AS SELECT zeroblob(1000000)",
                false
            ),
            None
        );
        let stop = writer.failure().unwrap().clone().into_stop();
        assert_eq!(stop.kind(), StopKind::DiskFull);
        assert!(stop.to_string().contains("SQLITE_TMPDIR"), "{stop}");
    }

    #[test]
    fn a_pragma_in_prepare_is_refused() {
        let schema = Schema {
            service: "",
            steps: &[],
            prepare: |it| it.pragma_update(None, "synchronous", "OFF"),
            dates_since: None,
        };
        assert!(dry_run(schema).is_err_and(|it| it.to_string().contains("runs a PRAGMA")));
    }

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
