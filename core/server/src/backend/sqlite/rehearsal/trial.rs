//! [`Trial`]: runs the steps that a database lacks, in a transaction that cannot commit.

use rusqlite::Connection;

use crate::backend::sqlite::cascades::Cascade;
use crate::backend::sqlite::defaults;
use crate::backend::sqlite::schema::{self, Failure, Schema};
use crate::backend::sqlite::writer::Writer;
use crate::storage::database::error::Result;

/// Dropping a trial rolls it back.
pub(in crate::backend::sqlite) struct Trial {
    writer: Writer,
    schema: Schema,
    /// The cascades that the steps have started so far.
    cascades: Vec<Cascade>,
}

impl Trial {
    pub(in crate::backend::sqlite) fn begin(
        connection: Connection,
        schema: Schema,
    ) -> Result<Self> {
        let version = schema::version(&connection)?;
        let mut writer = Writer::new(connection, version, None, schema.prepare)?;
        writer.connection.commit_hook(Some(|| true))?;
        writer.connection.execute_batch("BEGIN IMMEDIATE")?;
        writer.upgrade(schema.prepare);
        Ok(Self {
            writer,
            schema,
            cascades: Vec::new(),
        })
    }

    pub(super) fn connection(&mut self) -> &mut Connection {
        &mut self.writer.connection
    }

    /// Returns the first step that fails. An error is a fault of this machine, and says nothing about the steps.
    pub(in crate::backend::sqlite) fn run(&mut self) -> Result<Option<Failure>> {
        let (writer, schema) = (&self.writer, self.schema);
        for (step, sql) in (1..).zip(schema.steps).skip(writer.version as usize) {
            writer.set_date(schema.date_for(step - 1));
            let before = defaults::check(writer)?;
            writer.set_date(schema.date_for(step));
            let result = schema::run_with(writer, sql, false, |cascade| {
                self.cascades.push(cascade.clone());
                // The steps of a new cluster may cascade.
                match writer.version {
                    0 => Ok(()),
                    _ => cascade.forbid(&writer.connection),
                }
            });
            match result {
                None => break,
                Some(Ok(())) => {}
                Some(Err(error)) => {
                    let error = error.to_string();
                    return Ok(Some(Failure { step, error }));
                }
            }
            // An index on `date(x)` makes `date('now')` fail.
            let mut after = defaults::check(writer)?.into_iter();
            let has_worked = |column: &String| before.get(column) == Some(&None);
            if let Some(error) =
                after.find_map(|(column, error)| error.filter(|_| has_worked(&column)))
            {
                return Ok(Some(Failure { step, error }));
            }
        }
        writer.failure().cloned().map_or(Ok(None), Err)
    }

    /// Rolls back, and returns the cascades that the steps have started.
    pub(super) fn into_cascades(self) -> Vec<Cascade> {
        self.cascades
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::database::metadata;

    #[test]
    fn a_step_fails_if_it_breaks_a_default() -> Result<()> {
        let schema = Schema {
            service: "",
            steps: &[
                "CREATE TABLE t (id DEFAULT (random()), at DEFAULT (datetime('now')))",
                "CREATE INDEX days ON t (date(at))",
                "CREATE INDEX times ON t (datetime(at))",
            ],
            prepare: |_| Ok(()),
            dates_since: Some(0),
        };
        let connection = Connection::open_in_memory()?;
        connection.execute_batch(metadata::TABLES)?;
        let failure = Trial::begin(connection, schema)?.run()?.unwrap();
        assert!(
            failure.step == 3 && failure.error.contains("`t.at`"),
            "{failure:?}"
        );
        Ok(())
    }
}
