//! Finds the column defaults that fail in every command, such as `randomblob(8)`.

use std::collections::BTreeMap;

use super::authorizer::{self, Mode};
use super::writer::Writer;

/// A default without parentheses is a literal, except for the keywords for the current time.
const DEFAULTS: &str = "SELECT t.name || '.' || c.name, c.dflt_value FROM pragma_table_list AS t, pragma_table_info(t.name) AS c
                        WHERE t.type = 'table' AND (c.dflt_value LIKE '%(%' OR c.dflt_value LIKE 'current%')";

/// Evaluates each computed default at the writer's date. Returns the columns, each with a sentence if its default fails.
pub(super) fn check(writer: &Writer) -> rusqlite::Result<BTreeMap<String, Option<String>>> {
    let mut statement = writer.connection.prepare(DEFAULTS)?;
    let defaults: Vec<(String, String)> = statement
        .query_map([], |row| row.try_into())?
        .collect::<Result<_, _>>()?;
    let evaluate = |(column, sql)| {
        let select = || {
            writer
                .connection
                .query_one(&format!("SELECT {sql}"), [], |_| Ok(()))
        };
        let error = writer.authorizer.during(Mode::Command, select).err();
        let text = error.map(|error| {
            format!(
                "the default of `{column}` fails: {}",
                authorizer::explain(&error)
            )
        });
        (column, text)
    };
    Ok(defaults.into_iter().map(evaluate).collect())
}
