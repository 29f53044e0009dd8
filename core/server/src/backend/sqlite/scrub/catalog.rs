//! [`Catalog`]: what the consistency check reads.
//!
//! The layout of a full-text index or an R-Tree can depend on transaction boundaries and on the version of SQLite. So the
//! check reads their entries, and not the shadow tables that store the layout.

use std::collections::{BTreeMap, BTreeSet};

use rusqlite::{Connection, Params, Result, Row};

use super::scan::{KeyColumn, Source};
use crate::backend::sqlite::authorizer::is_reserved;
use crate::backend::sqlite::hash::hash;
use crate::backend::sqlite::rows::{self, quote};
use crate::util::checksum::Hasher;

/// The suffixes of the shadow tables that store a layout. They also identify the module of a virtual table.
const FTS3: &[&str] = &["segdir", "segments"];
const FTS5: &[&str] = &["data", "idx"];
const RTREE: &[&str] = &["node", "parent", "rowid"];
/// With the name of an FTS5 table, this names the `fts5vocab` table through which the check reads its index.
const VOCABULARY: &str = "raftbare_terms_";

#[derive(Debug, Default)]
pub(super) struct Catalog {
    /// SQLite's `schema_version` when the other fields were read.
    schema_version: Option<i64>,
    /// The checksum of the application's schema.
    pub(super) checksum: u32,
    pub(super) sources: BTreeMap<String, Source>,
}

impl Catalog {
    /// Reads the schema, if it has changed.
    pub(super) fn refresh(&mut self, connection: &Connection) -> Result<()> {
        let schema_version = connection.query_one("PRAGMA schema_version", [], |it| it.get(0))?;
        if schema_version != self.schema_version {
            *self = Self {
                schema_version,
                checksum: schema_checksum(connection)?,
                sources: sources(connection)?,
            };
        }
        Ok(())
    }
}

/// Gives each FTS5 table a vocabulary table, which stores nothing, and drops those of former tables.
pub(in crate::backend::sqlite) fn update_vocabularies(connection: &Connection) -> Result<()> {
    let (tables, virtuals) = (rows::names(connection)?, virtual_tables(connection)?);
    let is_fts5 = |name: &str| virtuals.contains(name) && has_shadows(&tables, name, FTS5);
    for name in &virtuals {
        if name.strip_prefix(VOCABULARY).is_some_and(|it| !is_fts5(it)) {
            connection.execute(&format!("DROP TABLE {}", quote(name)), [])?;
        }
    }
    for name in virtuals.iter().filter(|it| is_fts5(it)) {
        let (vocabulary, name) = (quote(&format!("{VOCABULARY}{name}")), quote(name));
        let sql = format!(
            "CREATE VIRTUAL TABLE IF NOT EXISTS {vocabulary} USING fts5vocab({name}, instance)"
        );
        connection.execute(&sql, [])?;
    }
    Ok(())
}

/// Ignores the white space that may differ between the members' schema migrations, and SQLite's statistics tables,
/// which depend on the build.
fn schema_checksum(connection: &Connection) -> Result<u32> {
    let sql = "SELECT tbl_name, sql FROM sqlite_schema WHERE sql NOT NULL AND name NOT GLOB 'sqlite_*' ORDER BY type, name";
    let mut hasher = Hasher::new();
    for (table, sql) in all::<(String, String)>(connection, sql, [])? {
        if !is_reserved(&table) {
            hasher.update(&hash(&sql));
        }
    }
    Ok(hasher.finalize())
}

fn sources(connection: &Connection) -> Result<BTreeMap<String, Source>> {
    let (tables, virtuals) = (rows::names(connection)?, virtual_tables(connection)?);
    let mut sources = BTreeMap::new();
    for name in &tables {
        sources.insert(name.clone(), table(connection, name)?);
    }
    for name in &virtuals {
        let mut modules = [RTREE, FTS3, FTS5].into_iter();
        let Some(module) = modules.find(|it| has_shadows(&tables, name, it)) else {
            continue;
        };
        let shadow = |suffix: &str| format!("{name}_{suffix}");
        for suffix in module {
            sources.remove(&shadow(suffix));
        }
        match module {
            RTREE => {
                let (ids, tree) = (quote(&shadow("rowid")), quote(name));
                let select = format!(
                    "SELECT i.rowid, t.* FROM {ids} i LEFT JOIN {tree} t ON t._rowid_ = i.rowid"
                );
                sources.insert(name.clone(), ordered_by("i.rowid", select));
            }
            FTS5 => {
                // With `contentless_delete`, a third column counts segments.
                if let Some(sizes) = sources.get_mut(&shadow("docsize")) {
                    let select = format!("SELECT id, sz FROM {}", quote(&shadow("docsize")));
                    *sizes = ordered_by("id", select);
                }
                let vocabulary = format!("{VOCABULARY}{name}");
                if virtuals.contains(&vocabulary) {
                    sources.insert(name.clone(), Source::Vocabulary(quote(&vocabulary)));
                }
            }
            // This table has the progress of merges.
            _ => drop(sources.remove(&shadow("stat"))),
        }
    }
    Ok(sources)
}

/// Pins the scan to the table's own B-tree, so that no statistics can make SQLite sort another index.
fn table(connection: &Connection, name: &str) -> Result<Source> {
    // A virtual generated column stores nothing, and its expression can fail.
    let sql = "SELECT name, hidden != 2 FROM pragma_table_xinfo(?)";
    let columns: Vec<(String, bool)> = all(connection, sql, [name])?;
    let stored = columns.iter().filter(|(_, is_stored)| *is_stored);
    let stored = stored.map(|(column, _)| quote(column));
    let sql = "SELECT name, coll, desc FROM pragma_index_xinfo(?) WHERE key";
    let key = all::<(String, String, bool)>(connection, sql, [name])?.into_iter();
    let mut key: Vec<_> = key
        .map(|(name, collation, is_descending)| KeyColumn {
            expression: format!("{} COLLATE {}", quote(&name), quote(&collation)),
            is_descending,
        })
        .collect();
    let index = if key.is_empty() {
        // Columns can hide the names of the rowid. If they hide all three, the scan cannot resume after its first batch.
        let is_free = |name: &&str| {
            !columns
                .iter()
                .any(|(column, _)| column.eq_ignore_ascii_case(name))
        };
        let rowid = ["_rowid_", "rowid", "oid"].into_iter().find(is_free);
        key.extend(rowid.map(ascending));
        "NOT INDEXED".to_owned()
    } else {
        let sql = "SELECT name FROM pragma_index_list(?) WHERE origin = 'pk'";
        let index: String = connection.query_one(sql, [name], |row| row.get(0))?;
        format!("INDEXED BY {}", quote(&index))
    };
    let results = key.iter().map(|it| it.expression.clone()).chain(stored);
    let results = results.collect::<Vec<_>>().join(",");
    let select = format!("SELECT {results} FROM {} {index}", quote(name));
    Ok(Source::Table { select, key })
}

fn ordered_by(column: &str, select: String) -> Source {
    let key = vec![ascending(column)];
    Source::Table { select, key }
}

fn ascending(column: &str) -> KeyColumn {
    KeyColumn {
        expression: column.to_owned(),
        is_descending: false,
    }
}

fn virtual_tables(connection: &Connection) -> Result<BTreeSet<String>> {
    let sql = "SELECT name FROM sqlite_schema WHERE type = 'table' AND rootpage = 0";
    let names = all::<(String,)>(connection, sql, [])?;
    Ok(names.into_iter().map(|(name,)| name).collect())
}

fn has_shadows(tables: &[String], name: &str, suffixes: &[&str]) -> bool {
    let mut shadows = suffixes.iter().map(|it| format!("{name}_{it}"));
    shadows.all(|it| tables.contains(&it))
}

fn all<T>(connection: &Connection, sql: &str, parameters: impl Params) -> Result<Vec<T>>
where
    T: for<'a> TryFrom<&'a Row<'a>, Error = rusqlite::Error>,
{
    let mut statement = connection.prepare(sql)?;
    statement
        .query_map(parameters, |row| T::try_from(row))?
        .collect()
}
