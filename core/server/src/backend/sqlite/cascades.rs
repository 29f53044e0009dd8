//! [`Cascade`]: with foreign keys on, `DROP TABLE` first deletes all rows, and that runs the `ON DELETE` actions of other
//! tables, or violates their foreign keys.

use std::fmt;

use rusqlite::{Connection, Error};

/// A foreign key that acts when its parent table is dropped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Cascade {
    parent: String,
    child: String,
    /// Selects the rows of the child that have a parent.
    query: String,
    /// Whether the action changes the rows of the child. With `NO ACTION` and `RESTRICT`, the statement fails instead.
    changes_rows: bool,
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

    /// Fails if dropping the parent now would change rows.
    pub(super) fn forbid(&self, connection: &Connection) -> rusqlite::Result<()> {
        match self.changes_rows && self.has_rows(connection)? {
            true => Err(Error::UserFunctionError(self.to_string().into())),
            false => Ok(()),
        }
    }

    /// Returns a query for the rows that the cascade would change or orphan.
    pub(super) fn into_query(self) -> String {
        self.query
    }

    fn has_rows(&self, connection: &Connection) -> rusqlite::Result<bool> {
        connection.prepare(&self.query)?.exists([])
    }
}

/// Names the tables in the error of a `DROP TABLE` that has violated a foreign key.
pub(super) fn explain(error: Error, cascades: &[Cascade], connection: &Connection) -> Error {
    let mut restricting = cascades.iter().filter(|it| !it.changes_rows);
    let cause = restricting.find(|it| it.has_rows(connection) == Ok(true));
    match (error, cause) {
        (Error::SqliteFailure(code, _), Some(it)) => {
            Error::SqliteFailure(code, Some(it.to_string()))
        }
        (error, _) => error,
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
        write!(
            f,
            ". To rebuild `{parent}` and keep these rows, begin the step with `PRAGMA foreign_keys=OFF;`. To drop it for good, \
             first drop `{child}` or its foreign key"
        )
    }
}
