//! Turns an ordinary SQLite file into the database of a new cluster.
//!
//! The file already has the schema that the application's first migration steps create, so these steps count as done.
//! `raftbare-ctl` does not know their SQL, and records them without it. The first application binary that opens the file
//! [checks the schema and adds the SQL](validation::adopt).

use std::path::Path;

use rusqlite::Connection;

use super::source::{explain, open_copy, refusal};
use crate::Stop;
use crate::admin::restore::{check_no_store, make_with_database};
use crate::backend::sqlite::schema::{self, Schema};
use crate::backend::sqlite::validation;
use crate::backend::sqlite::writer::Writer;
use crate::storage::database::error::{DatabaseError, Result};
use crate::storage::database::files::{self, Files};
use crate::storage::database::{Restored, catalog, metadata, vacuum};
use crate::storage::log::StoreError;
use crate::storage::open::{STORE, owner};

/// More steps than this are a typing error.
const MAX_STEPS: u32 = 100_000;

pub(crate) fn run(
    schema: Schema,
    file: &Path,
    id: u64,
    data_dir: &Path,
    steps: u32,
) -> Result<(), Stop> {
    let cannot = |stop| {
        explain(
            &DatabaseError::Other(stop),
            &format!("import {} into {}", file.display(), data_dir.display()),
        )
    };
    if !(1..=MAX_STEPS).contains(&steps) {
        let text = format!(
            "it cannot replace {steps} steps: give the number of steps that create its schema, usually 1"
        );
        return Err(cannot(Stop::usage(text)));
    }
    let (store, files) = (data_dir.join(STORE), Files::of(data_dir));
    check_no_store(&store).map_err(cannot)?;
    if files.contains(file) || files.exist().map_err(|it| cannot(Stop::of_file(it)))? {
        let text = format!(
            "{} has a database already: choose an empty data directory",
            data_dir.display()
        );
        return Err(cannot(refusal(text).cause()));
    }
    let made = make_with_database(data_dir, &store, owner(id), || {
        let staged = stage(schema, file, &files, steps);
        let _ = files::remove(&files.source());
        let staged = staged.inspect_err(|_| drop(files::remove(&files.staged())));
        let restored = staged.map_err(|error| {
            StoreError::new(match error {
                DatabaseError::Damaged(what) => what.map_text(|damage| {
                    format!("{damage}. Copy the file again, or repair a copy with `sqlite3`")
                }),
                other => other.cause(),
            })
        })?;
        Ok(files.replace().map(|()| restored)?)
    });
    made.map_err(cannot)
}

fn stage(schema: Schema, file: &Path, files: &Files, steps: u32) -> Result<Restored> {
    let source = schema.prepared(open_copy(file, &files.source())?)?;
    check_schema(schema, &source)?;
    metadata::add_to_import(&source, schema.service, steps)?;
    if schema.is_known() {
        validation::adopt(schema, &source)?;
    }
    rebuild_expression_indexes(&source)?;
    check_rows(&source)?;
    vacuum::copy(&source, &files.staged())?;
    Restored::of(&source)
}

/// Runs the statement of each object as a step.
fn check_schema(schema: Schema, source: &Connection) -> Result<()> {
    if source.table_exists(None, "raftbare_sessions")? {
        return Err(refusal(
            "it is a backup or the database of a node: use `restore`",
        ));
    }
    let reserved = "SELECT name FROM sqlite_schema WHERE name LIKE 'raftbare%'";
    if let Some(name) = catalog::first(source, reserved)? {
        return Err(refusal(format!(
            "names that begin with `raftbare` are reserved: rename `{name}`"
        )));
    }
    let (objects, writer) = (
        catalog::objects(source)?,
        Writer::in_memory(schema.prepare)?,
    );
    if objects.is_empty() {
        return Err(refusal(
            "it has no tables. If it is a copy, put the `-wal` file of the original beside it",
        ));
    }
    for object in objects {
        if let Some(Err(error)) = schema::run(&writer, &object.sql, false) {
            return Err(refusal(format!("{object} is refused: {error}")));
        }
    }
    writer.failure().cloned().map_or(Ok(()), Err)
}

/// The library that wrote the file can have computed other last digits for an expression such as `exp(x)`.
fn rebuild_expression_indexes(source: &Connection) -> Result<()> {
    let mut statement = source.prepare(
        r#"SELECT format('REINDEX main."%w";', name) FROM sqlite_schema AS s
           WHERE type = 'index' AND EXISTS (SELECT 1 FROM pragma_index_info(s.name) WHERE cid = -2)"#,
    )?;
    let script: String = statement
        .query_map([], |row| row.get::<_, String>(0))?
        .collect::<Result<_, _>>()?;
    Ok(source.execute_batch(&script)?)
}

fn check_rows(source: &Connection) -> Result<()> {
    // Unlike `quick_check`, this finds an index that does not match its table, which would stop all nodes.
    let found = catalog::first(source, "PRAGMA integrity_check(1)")?;
    if let Some(what) = found.as_deref().and_then(files::damage) {
        return Err(DatabaseError::damaged(format!(
            "`PRAGMA integrity_check` reports: {what}"
        )));
    }
    // SQLite does not enforce foreign keys by default. An orphan would fail every later rebuild of a table.
    let orphan = "SELECT format('a row of `%s` references a row that `%s` lacks', \"table\", parent) FROM pragma_foreign_key_check";
    let orphan = catalog::first(source, orphan).map_err(|error| match error.to_string() {
        text if text.starts_with("foreign key mismatch") => refusal(format!(
            "{text}: create a UNIQUE index on the referenced columns, or correct the foreign key"
        )),
        _ => error.into(),
    })?;
    if let Some(orphan) = orphan {
        return Err(refusal(format!(
            "{orphan}: in a copy of the file, correct the rows that `PRAGMA foreign_key_check` lists"
        )));
    }
    let mut ranges = catalog::rowid_ranges(source)?.into_iter();
    match ranges.find(|(_, (_, max))| *max == i64::MAX) {
        None => Ok(()),
        Some((table, (_, max))) => Err(refusal(format!(
            "`{table}` has the rowid {max}, after which each node would draw other rowids at random: change that row"
        ))),
    }
}

/// Writes a step that creates the schema of a new import into its data directory. Returns the path.
#[cfg(feature = "ctl")]
pub(crate) fn write_step(data_dir: &Path) -> Result<std::path::PathBuf> {
    let objects = catalog::objects(&files::connect_to_read(&Files::of(data_dir).database())?)?;
    let step = String::from_iter(objects.iter().map(|object| {
        let has_comment = object
            .sql
            .lines()
            .last()
            .is_some_and(|line| line.contains("--"));
        format!("{}{};\n", object.sql, if has_comment { "\n" } else { "" })
    }));
    let path = data_dir.join("imported-schema.sql");
    Ok(std::fs::write(&path, step).map(|()| path)?)
}
