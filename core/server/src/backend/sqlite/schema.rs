//! Runs the migration steps of a schema.

use std::time::UNIX_EPOCH;

use rusqlite::config::DbConfig::{SQLITE_DBCONFIG_DQS_DML, SQLITE_DBCONFIG_ENABLE_FKEY};
use rusqlite::fallible_iterator::FallibleIterator as _;
use rusqlite::{Batch, Connection, Error, ErrorCode, OptionalExtension as _, Statement, ffi};

use super::authorizer::{Authorizer, Mode};
use super::cascades::{self, Cascade};
use super::database::Database;
use super::functions;
use super::step_error::StepError;
use super::writer::Writer;
use crate::StopKind;
use crate::storage::database::catalog;
use crate::storage::database::error::DatabaseError;
pub(crate) use crate::storage::database::schema::Schema;
use crate::util::progress::LongWork;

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

/// A step that fails on the rows of a database.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Failure {
    pub(super) step: u32,
    pub(super) error: String,
}

/// Runs a step, and rolls back its changes if it fails. Returns `None` if the database has failed.
pub(super) fn run(
    writer: &Writer,
    step: &str,
    forbids_cascades: bool,
) -> Option<Result<(), StepError>> {
    let _work = LongWork::begin();
    run_with(writer, step, false, |cascade| match forbids_cascades {
        true => cascade.forbid(&writer.connection),
        false => Ok(()),
    })
}

/// As [`run`]. `before_cascade` is called before each `DROP TABLE`, for each cascade that it starts. With
/// `skips_violations`, the step continues after a statement that violates a constraint.
pub(super) fn run_with(
    writer: &Writer,
    step: &str,
    skips_violations: bool,
    mut before_cascade: impl FnMut(&Cascade) -> rusqlite::Result<()>,
) -> Option<Result<(), StepError>> {
    let (authorizer, is_rebuild) = (&writer.authorizer, turns_foreign_keys_off(step));
    let mut rest = Some(step);
    let mut run_statements = |connection: &Connection| {
        let mut statements = Batch::new(connection, step);
        authorizer.take_dropped();
        while let Some(mut statement) = statements.next()? {
            let cascades = match authorizer.take_dropped().filter(|_| !is_rebuild) {
                Some(it) => authorizer.during(Mode::Runtime, || Cascade::of(connection, &it))?,
                None => Vec::new(),
            };
            cascades.iter().try_for_each(&mut before_cascade)?;
            let result = statement.raw_query().next().map(drop);
            match result {
                Err(error) if !is_violation(&error) => return Err(error),
                Err(error) if !skips_violations => {
                    return Err(cascades::explain(error, &cascades, connection));
                }
                _ => {}
            }
            // While it runs, a statement can be prepared again, or drop the tables of a full-text index.
            authorizer.take_dropped();
            rest = rest.and_then(|sql| after(&statement, sql));
        }
        Ok(())
    };
    let result = writer.run(Mode::Schema, |connection| {
        let mut result = match is_rebuild {
            true => rebuild(connection, authorizer, || run_statements(connection)),
            false => run_statements(connection),
        };
        if is_rebuild && !skips_violations && result.is_ok() {
            result = authorizer.during(Mode::Runtime, || check_foreign_keys(connection));
        }
        if let Some(kind) = result.as_ref().err().and_then(lack_of_space) {
            writer.attempt(|_| Err::<(), _>(DatabaseError::new(kind, NO_SPACE)));
        }
        result?;
        catalog::deferred_key(connection)?
            .map_or(Ok(()), |description| Err(user_error(description)))
    })?;
    Some(result.map_err(|it| StepError::new(it, step, rest)))
}

/// Returns the text that follows the first statement of `sql`, unless that statement has parameters.
pub(super) fn after<'a>(statement: &Statement<'_>, sql: &'a str) -> Option<&'a str> {
    Some(sql.split_once(&statement.expanded_sql()?)?.1)
}

pub(super) fn is_violation(error: &Error) -> bool {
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
        match after.iter().find(|reference| !before.contains(reference)) {
            None => Ok(()),
            Some((child, parent)) => Err(user_error(format!(
                "`{child}` references the missing table `{parent}`. Drop that foreign key, too, or rebuild the \
                 table. References follow a renamed table, so create the new table under another name, copy the rows, drop \
                 the old table, and then rename the new table"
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
    value.is_some_and(|it| ["off", "0", "false", "no"].contains(&it.trim_matches(['\'', '"'])))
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

pub(super) fn failure(number: u32, error: &StepError) -> String {
    format!("step {number} of SCHEMA has failed: {error}. Correct this step")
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
    fn a_running_step_is_not_a_hang() {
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
