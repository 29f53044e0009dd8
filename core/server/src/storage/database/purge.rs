//! [`purge`]: removes the remains of deleted rows from a backup, without the application's functions and collations.
//!
//! `VACUUM` needs them to create the tables and indexes again, although it then copies their b-trees in order. So it gets a
//! *masked* schema, which declares each b-tree as a table with one column and the default collation. SQLite appends the cells of
//! such a table to the copy without decoding or comparing them. The copy then gets the real schema, with its own root pages.

use std::path::Path;

use rusqlite::Connection;

use super::error::Result;
use super::{files, vacuum};
use crate::storage::atomic_file::{rename, temporary};
use crate::util::free_space;

/// The definitions of the masked b-trees. If a version of SQLite copied rows instead of cells, it would lose all columns but the
/// first. The generated column makes its `INSERT ... SELECT *` fail instead.
const WITH_ROWID: &str = "(cell, guard AS (0))";
const WITHOUT_ROWID: &str = "(cell PRIMARY KEY, guard AS (0)) WITHOUT ROWID";

const CLEAR_SCHEMA: &str = "PRAGMA writable_schema = ON; DELETE FROM sqlite_schema";

/// A row of `sqlite_schema`.
struct Object {
    rowid: i64,
    kind: String,
    name: String,
    table: String,
    /// 0 if the object has no b-tree.
    root_page: i64,
    sql: Option<String>,
    /// Whether the b-tree is that of an index, or of a table without rowids.
    is_index: bool,
}

impl Object {
    fn masked_name(&self) -> String {
        format!("tree_{}", self.root_page)
    }
}

/// Rewrites a new backup, because its free pages, the gaps in its other pages and the samples of `ANALYZE` have deleted values.
///
/// After an error, the file is unusable.
pub(crate) fn purge(backup: &Path) -> Result<()> {
    let mut connection = files::connect(backup)?;
    let used = "SELECT (page_count - freelist_count) * page_size FROM pragma_page_count, pragma_freelist_count, pragma_page_size";
    free_space::check_disk(backup, connection.query_one(used, [], |row| row.get(0))?)?;
    let schema = read_schema(&connection)?;
    delete_samples(&connection, &schema)?;
    mask(&mut connection, &schema)?;
    drop(connection);
    // SQLite would take a path that begins with `file:` for a URI.
    let new = Path::new(".").join(temporary(backup.parent().unwrap_or(Path::new(""))));
    let replace = || {
        vacuum::write(&files::connect(backup)?, &new)?;
        unmask(&mut files::connect(&new)?, &schema)?;
        vacuum::finish(&new)?;
        Ok(rename(&new, backup)?)
    };
    let replaced = replace();
    let _ = files::remove(&new);
    replaced
}

fn read_schema(connection: &Connection) -> rusqlite::Result<Vec<Object>> {
    let mut statement = connection.prepare(
        "SELECT rowid, type, name, tbl_name, coalesce(rootpage, 0), sql, EXISTS (SELECT 1 FROM pragma_index_info(object.name))
         FROM sqlite_schema AS object",
    )?;
    let objects = statement.query_map([], |row| {
        let (rowid, kind, name, table, root_page, sql, is_index) = row.try_into()?;
        Ok(Object {
            rowid,
            kind,
            name,
            table,
            root_page,
            sql,
            is_index,
        })
    })?;
    objects.collect()
}

/// Samples are copies of index entries. The query planner can do without them, and all nodes of a restored cluster plan alike,
/// because they all get this file. An imported file can have the tables of older versions of SQLite.
fn delete_samples(connection: &Connection, schema: &[Object]) -> rusqlite::Result<()> {
    for table in ["sqlite_stat2", "sqlite_stat3", "sqlite_stat4"] {
        if schema.iter().any(|object| object.name == table) {
            connection.execute(&format!("DELETE FROM {table}"), [])?;
        }
    }
    Ok(())
}

/// Replaces the schema. Only a new connection sees the change.
fn mask(connection: &mut Connection, schema: &[Object]) -> rusqlite::Result<()> {
    let transaction = connection.transaction()?;
    transaction.execute_batch(CLEAR_SCHEMA)?;
    for object in schema.iter().filter(|object| object.root_page > 0) {
        let name = object.masked_name();
        let definition = match object.is_index {
            true => WITHOUT_ROWID,
            false => WITH_ROWID,
        };
        let sql = format!("CREATE TABLE {name} {definition}");
        transaction.execute(
            "INSERT INTO sqlite_schema VALUES ('table', ?1, ?1, ?2, ?3)",
            (name, object.root_page, sql),
        )?;
    }
    transaction.commit()
}

/// Restores the schema in its order, because commands can read `sqlite_schema`.
fn unmask(connection: &mut Connection, schema: &[Object]) -> rusqlite::Result<()> {
    let transaction = connection.transaction()?;
    let new_root_page = |object: &Object| match object.root_page {
        0 => Ok(0),
        _ => transaction.query_one(
            "SELECT rootpage FROM sqlite_schema WHERE name = ?",
            [object.masked_name()],
            |row| row.get(0),
        ),
    };
    let root_pages: Vec<i64> = schema.iter().map(new_root_page).collect::<Result<_, _>>()?;
    transaction.execute_batch(CLEAR_SCHEMA)?;
    for (object, root_page) in schema.iter().zip(root_pages) {
        transaction.execute(
            "INSERT INTO sqlite_schema (rowid, type, name, tbl_name, rootpage, sql) VALUES (?, ?, ?, ?, ?, ?)",
            (object.rowid, &object.kind, &object.name, &object.table, root_page, &object.sql),
        )?;
    }
    transaction.commit()
}
