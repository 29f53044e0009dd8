//! [`Object`]: the tables, indexes, views and triggers of a database, and the checks of a schema that comes from an imported
//! file or an edited backup, instead of from migration steps.

use std::collections::BTreeMap;
use std::fmt;

use rusqlite::{Connection, OptionalExtension as _, Result};

/// Parts of the names of the tables in which migration tools record their progress. The first covers diesel, sqlx and many more.
const TOOL_TABLES: &[&str] = &[
    "migration",
    "schema_history",
    "schema_version",
    "goose_db_version",
    "alembic_version",
    "ar_internal_metadata",
    "databasechangelog",
    "sequelizemeta",
];

/// A row of `sqlite_schema`.
#[derive(Debug)]
pub(crate) struct Object {
    kind: String,
    name: String,
    /// The name of the table to which the object belongs.
    table: String,
    pub(crate) sql: String,
}

impl Object {
    fn belongs_to_migration_tool(&self) -> bool {
        is_tool_table(&self.table)
    }
}

/// Returns whether a table is named like those in which migration tools record their progress.
pub(crate) fn is_tool_table(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    TOOL_TABLES.iter().any(|it| name.contains(it))
}

impl fmt::Display for Object {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the {} `{}`", self.kind, self.name)
    }
}

/// Returns the application's objects, in an order in which they can be created. SQLite's own tables, the shadow tables of
/// virtual tables and the metadata tables are omitted.
pub(crate) fn objects(connection: &Connection) -> Result<Vec<Object>> {
    let mut statement = connection.prepare(
        r"SELECT type, name, tbl_name, sql FROM sqlite_schema
          WHERE name NOT LIKE 'sqlite\_%' ESCAPE '\' AND NOT (type = 'table' AND name LIKE 'raftbare%')
              AND name NOT IN (SELECT name FROM pragma_table_list WHERE type = 'shadow')
          ORDER BY type <> 'table', type = 'trigger', rowid",
    )?;
    let objects = statement.query_map([], |row| {
        let (kind, name, table, sql) = row.try_into()?;
        Ok(Object {
            kind,
            name,
            table,
            sql,
        })
    })?;
    objects.collect()
}

/// Describes the first difference between the objects of a file and the objects that the steps create. The file can also have
/// the table of a migration tool.
pub(crate) fn difference(file: &[Object], steps: &[Object]) -> Option<String> {
    let key = |it: &Object| (it.kind.clone(), it.name.to_ascii_lowercase());
    let mut steps = BTreeMap::from_iter(steps.iter().map(|it| (key(it), it)));
    let created = Vec::from_iter(steps.values().map(|it| it.table.to_ascii_lowercase()));
    let is_created = |it: &Object| created.contains(&it.table.to_ascii_lowercase());
    for found in file {
        let sql = &found.sql;
        match steps.remove(&key(found)).map(|it| &it.sql) {
            None if found.belongs_to_migration_tool() && !is_created(found) => {}
            None => return Some(format!("only the file has {found}: `{sql}`")),
            Some(own) if tokens(own) != tokens(sql) => {
                return Some(format!(
                    "{found} is `{sql}` in the file, but `{own}` in SCHEMA"
                ));
            }
            Some(_) => {}
        }
    }
    let missing = steps.into_values().next()?;
    Some(format!("the file lacks {missing}"))
}

/// Splits a statement so that layout, comments, and the case and quoting of names do not count.
fn tokens(sql: &str) -> Vec<String> {
    const DELIMITERS: [(&str, &str); 6] = [
        ("--", "\n"),
        ("/*", "*/"),
        ("'", "'"),
        ("\"", "\""),
        ("`", "`"),
        ("[", "]"),
    ];
    let ends_word = |it: char| it.is_ascii() && !it.is_ascii_alphanumeric() && it != '_';
    let (mut rest, mut tokens) = (sql.trim_ascii(), Vec::new());
    while !rest.is_empty() {
        let token;
        if let Some(&(start, end)) = DELIMITERS.iter().find(|it| rest.starts_with(it.0)) {
            (token, rest) = rest[start.len()..].split_once(end).unwrap_or_default();
            match start {
                "--" | "/*" => {}
                "'" => tokens.push(format!("'{}", token.replace("\r\n", "\n"))),
                _ => tokens.push(token.to_ascii_lowercase()),
            }
        } else {
            (token, rest) = rest.split_at(rest.find(ends_word).unwrap_or(rest.len()).max(1));
            tokens.push(token.to_ascii_lowercase());
        }
        rest = rest.trim_ascii_start();
    }
    tokens
}

/// Describes a deferred foreign key. SQLite checks such a key at the end of a transaction, and transactions differ between
/// nodes.
pub(crate) fn deferred_key(connection: &Connection) -> Result<Option<String>> {
    first(
        connection,
        "SELECT 'a foreign key of `' || name || '` cannot be deferred: remove INITIALLY DEFERRED' FROM sqlite_schema
         WHERE type = 'table' AND sql LIKE '%DEFERRABLE%INITIALLY%DEFERRED%'",
    )
}

/// Describes an edit of a backup that a step could not have made.
pub(super) fn forbidden_edit(connection: &Connection) -> Result<Option<String>> {
    let on_metadata = first(
        connection,
        "SELECT format('the %s `%s` is on the reserved table `%s`: drop the %s', type, name, tbl_name, type)
         FROM sqlite_schema WHERE type IN ('trigger', 'index') AND sql NOT NULL AND tbl_name LIKE 'raftbare%'",
    )?;
    Ok(deferred_key(connection)?.or(on_metadata))
}

/// Returns the text in the first row of a query.
pub(crate) fn first(connection: &Connection, sql: &str) -> Result<Option<String>> {
    connection.query_row(sql, [], |row| row.get(0)).optional()
}

/// Returns the lowest and the highest rowid of each table that has rows, and whose rowids SQL can see.
pub(crate) fn rowid_ranges(connection: &Connection) -> Result<BTreeMap<String, (i64, i64)>> {
    let mut queries = connection.prepare(
        r#"SELECT t.name, format('SELECT (SELECT min(%s) FROM "%w"), (SELECT max(%s) FROM "%w")', column1, t.name, column1, t.name)
           FROM pragma_table_list AS t, (VALUES ('rowid'), ('_rowid_'), ('oid'))
           WHERE t.type IN ('table', 'shadow') AND NOT t.wr AND t.schema = 'main'
               AND column1 NOT IN (SELECT lower(name) FROM pragma_table_xinfo(t.name))
           GROUP BY t.name"#,
    )?;
    let mut ranges = BTreeMap::new();
    for row in queries.query_map([], |row| <(String, String)>::try_from(row))? {
        let (table, query) = row?;
        if let (Some(min), Some(max)) = connection.query_one(&query, [], |row| row.try_into())? {
            ranges.insert(table, (min, max));
        }
    }
    Ok(ranges)
}
