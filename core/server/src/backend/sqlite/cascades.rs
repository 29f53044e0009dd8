//! [`Cascade`]: with foreign keys on, `DROP TABLE` first deletes all rows, and that runs the `ON DELETE` actions of other
//! tables, or violates their foreign keys.

use std::fmt;

use rusqlite::Connection;

/// A foreign key that acts when its parent table is dropped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Cascade {
    parent: String,
    child: String,
    /// Selects the rows of the child that have a parent.
    query: String,
    /// Whether the action changes the rows of the child. With `NO ACTION` and `RESTRICT`, the statement fails instead.
    pub(super) changes_rows: bool,
}

const KEYS: &str = r#"
    SELECT child.name, format('SELECT 1 FROM "%w" AS c WHERE %s', child.name,
                              group_concat(format('c."%w" IS NOT NULL', fk."from"), ' AND ')),
        fk.on_delete IN ('CASCADE', 'SET NULL', 'SET DEFAULT')
    FROM sqlite_schema AS child, pragma_foreign_key_list(child.name) AS fk
    WHERE child.type = 'table' AND fk."table" = ?1 COLLATE NOCASE
        AND (child.name <> ?1 COLLATE NOCASE OR fk.on_delete = 'RESTRICT')
    GROUP BY child.name, fk.id ORDER BY child.name, fk.id"#;

impl Cascade {
    /// Returns the cascades that dropping this table would start.
    pub(super) fn of(connection: &Connection, parent: &str) -> rusqlite::Result<Vec<Self>> {
        let mut keys = connection.prepare(KEYS)?;
        let cascades = keys.query_map([parent], |row| {
            let (parent, (child, query, changes_rows)) = (parent.to_owned(), row.try_into()?);
            Ok(Self {
                parent,
                child,
                query,
                changes_rows,
            })
        })?;
        cascades.collect()
    }

    /// Returns whether dropping the parent now would change or orphan rows.
    pub(super) fn has_rows(&self, connection: &Connection) -> rusqlite::Result<bool> {
        connection.prepare(&self.query)?.exists([])
    }

    /// As [`has_rows`](Self::has_rows), before the step has begun. A table that the step creates or renames does not exist
    /// yet, and counts as filled.
    pub(super) fn may_have_rows(&self, connection: &Connection) -> bool {
        let parents = format!(r#"SELECT 1 FROM "{}""#, self.parent.replace('"', r#""""#));
        let has_parents = connection
            .prepare(&parents)
            .and_then(|mut it| it.exists([]));
        has_parents.unwrap_or(true) && self.has_rows(connection).unwrap_or(true)
    }
}

impl fmt::Display for Cascade {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { parent, child, .. } = self;
        match self.changes_rows {
            true => write!(
                f,
                "dropping `{parent}` would delete or change rows of `{child}`, which references it"
            ),
            false => write!(
                f,
                "dropping `{parent}` would fail, because rows of `{child}` reference it"
            ),
        }?;
        f.write_str(". To keep these rows, begin the step with `PRAGMA foreign_keys=OFF;`")
    }
}
