//! Checks the steps of a schema on an empty database, and compares the result with a file.
//!
//! An imported file already has the result of the first steps. Those steps were written for another migration tool, and no node
//! runs them on its database. So they need only be valid in *plain* SQLite, without the restrictions that keep other steps
//! deterministic.

use rusqlite::fallible_iterator::FallibleIterator as _;
use rusqlite::hooks::{AuthAction, AuthContext, Authorization};
use rusqlite::{Batch, Connection};
use tracing::warn;

use super::schema::{self, Schema};
use super::step_error::StepError;
use super::writer::Writer;
use super::{broken_tables, defaults, functions};
use crate::storage::database::catalog::{self, Object};
use crate::storage::database::error::{DatabaseError, Result};
use crate::{Stop, StopKind};

/// The result of all steps on an empty database.
#[derive(Debug, Default)]
pub(super) struct DryRun {
    /// Whether a step violates a constraint unless the database has rows from commands or from an import.
    pub(super) needs_rows: bool,
    /// The column defaults and the tables at which commands would fail, each as a sentence.
    warnings: Vec<String>,
    /// The first step that breaks a rule for steps, although plain SQLite runs all steps.
    refused: Option<Refused>,
}

#[derive(Debug)]
struct Refused {
    step: u32,
    stop: Stop,
}

impl DryRun {
    /// Fails if a step is invalid SQL.
    pub(super) fn of(schema: Schema) -> Result<Self, Stop> {
        if functions::runs_pragma(schema.prepare) {
            return Err(Stop::usage(
                "`Database::prepare` runs a PRAGMA: remove it. The node sets the journal, the syncing and foreign keys itself",
            ));
        }
        let failed =
            |it: DatabaseError| Stop::failed(StopKind::Other, it.to_string()).with_source(it);
        let writer = Writer::in_memory(schema.prepare).map_err(failed)?;
        let mut this = Self::default();
        for (step, sql) in (1..).zip(schema.steps) {
            writer.set_date(schema.date_for(step));
            let attempt = |skips_violations| {
                schema::run_with(&writer, sql, skips_violations, |_| Ok(()))?.err()
            };
            let mut error = attempt(false);
            if step > 1 && matches!(&error, Some(it) if schema::is_violation(&it.error)) {
                this.needs_rows = true;
                error = attempt(true);
            }
            if let Some(error) = error {
                let stop = invalid(step, error);
                this.refused = Some(Refused { step, stop });
                run_plain(schema, |_| Ok(())).map_err(DatabaseError::into_stop)?;
                return Ok(this);
            }
        }
        if let Some(error) = writer.failure() {
            return Err(failed(error.clone()));
        }
        let defaults = defaults::check(&writer).unwrap_or_default();
        let warn_of = |reason| format!("inserts must not omit a column, because {reason}");
        this.warnings = defaults.into_values().flatten().map(warn_of).collect();
        this.warnings
            .extend(broken_tables::find(&writer.connection).unwrap_or_default());
        Ok(this)
    }

    /// Fails if a step is refused, unless it is among the first steps, which have run already. `version` returns their number.
    pub(super) fn check_pending(&self, version: impl FnOnce() -> u32) -> Result<(), Stop> {
        match &self.refused {
            Some(it) if it.step > version() => Err(it.stop.clone()),
            _ => Ok(()),
        }
    }

    pub(super) fn log_warnings(&self) {
        for warning in &self.warnings {
            warn!("{warning}");
        }
    }
}

fn invalid(step: u32, error: StepError) -> Stop {
    Stop::usage(schema::failure(step, &error)).with_source(error.error)
}

/// Runs all steps in plain SQLite, and calls `after_step` after each. Returns the database.
fn run_plain(
    schema: Schema,
    mut after_step: impl FnMut(&Connection) -> Result<()>,
) -> Result<Connection> {
    let mut connection = schema.prepared(Connection::open_in_memory()?)?;
    // A check must touch no file. `VACUUM` attaches a database without a name.
    connection.authorizer(Some(|context: AuthContext<'_>| match context.action {
        AuthAction::Attach { filename: "" } => Authorization::Allow,
        AuthAction::Attach { .. } | AuthAction::Unknown { .. } => Authorization::Deny,
        _ => Authorization::Allow,
    }))?;
    for (step, sql) in (1..).zip(schema.steps) {
        connection.pragma_update(None, "foreign_keys", false)?;
        let mut rest = Some(*sql);
        run_statements(&connection, sql, &mut rest)
            .map_err(|it| DatabaseError::Other(invalid(step, StepError::new(it, sql, rest))))?;
        after_step(&connection)?;
    }
    Ok(connection)
}

/// Skips the statements that violate a constraint, because they can need rows that only the real database has.
fn run_statements(
    connection: &Connection,
    sql: &str,
    rest: &mut Option<&str>,
) -> rusqlite::Result<()> {
    let mut statements = Batch::new(connection, sql);
    while let Some(mut statement) = statements.next()? {
        match statement.raw_query().next() {
            Err(error) if !schema::is_violation(&error) => return Err(error),
            _ => {}
        }
        *rest = rest.and_then(|it| schema::after(&statement, it));
    }
    Ok(())
}

/// Describes the first difference between the schema of a database and the schema that all these steps create.
pub(super) fn difference(schema: Schema, connection: &Connection) -> Result<Option<String>> {
    let expected = catalog::objects(&run_plain(schema, |_| Ok(()))?)?;
    Ok(catalog::difference(
        &catalog::objects(connection)?,
        &expected,
    ))
}

/// Returns the lowest number of steps that create these objects.
fn matching_steps(schema: Schema, objects: &[Object]) -> Option<usize> {
    let mut matches = Vec::new();
    // The steps before an invalid step still count.
    let _ = run_plain(schema, |connection| {
        matches.push(catalog::difference(objects, &catalog::objects(connection)?).is_none());
        Ok(())
    });
    matches.iter().position(|it| *it).map(|it| it + 1)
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
        let text = match matching_steps(schema, &catalog::objects(connection)?) {
            Some(found) => format!(
                "the imported file has the schema after step {found} of SCHEMA, not after step {count}: import it into an \
                 empty data directory with `--steps {found}`, or with {found} as the last argument of `import`"
            ),
            None => format!(
                "the imported file differs from SCHEMA after step {count}: {difference}. Make the steps up to there create \
                 the schema of the file, and put changes into a later step. If the file has run another number of steps, \
                 import it with that number as `--steps`"
            ),
        };
        return Err(refusal(text));
    }
    let transaction = connection.unchecked_transaction()?;
    transaction.execute("DELETE FROM raftbare_schema", [])?;
    for (number, step) in (1..).zip(steps) {
        schema::record_step(&transaction, number, step)?;
    }
    Ok(transaction.commit()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pragma_in_prepare_is_refused() {
        let schema = Schema {
            service: "",
            steps: &[],
            prepare: |it| it.pragma_update(None, "synchronous", "OFF"),
            dates_since: None,
        };
        assert!(DryRun::of(schema).is_err_and(|it| it.to_string().contains("runs a PRAGMA")));
    }
}
