//! [`Table`]: the rows of any table, in an order that is the same on all nodes.

use rusqlite::types::{self, ValueRef};
use rusqlite::{Connection, Params, Result, params_from_iter};
use serde::{Deserialize, Serialize};

use super::authorizer::is_reserved;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum Value {
    Null,
    Integer(i64),
    Real(f64),
    Text(String),
    Blob(Vec<u8>),
}

/// A table of the application.
#[derive(Debug)]
pub(super) struct Table {
    /// The quoted name of the table.
    name: String,
    /// The quoted names of the columns. The first `key_len` columns are the key.
    columns: Vec<String>,
    key_len: usize,
}

/// Returns the names of the application's tables, sorted.
pub(super) fn names(connection: &Connection) -> Result<Vec<String>> {
    let sql = "SELECT name FROM sqlite_schema WHERE type = 'table' AND rootpage > 0 AND name NOT LIKE 'sqlite_stat%' ORDER BY 1";
    let mut names: Vec<String> = connection
        .prepare(sql)?
        .query_map([], |row| row.get(0))?
        .collect::<Result<_>>()?;
    names.retain(|it| !is_reserved(it));
    Ok(names)
}

impl Table {
    pub(super) fn find(connection: &Connection, name: &str) -> Result<Self> {
        let has_no_rowid = connection
            .prepare_cached("SELECT wr FROM pragma_table_list(?) WHERE schema = 'main'")?
            .query_one([name], |row| row.get(0))?;
        let mut columns = connection.prepare_cached(
            "SELECT name, pk > 0 FROM pragma_table_info(?) ORDER BY pk = 0, pk, cid",
        )?;
        let columns = columns
            .query_map([name], |row| <(String, bool)>::try_from(row))?
            .collect::<Result<Vec<_>>>()?;
        let (rowid, key_len) = match has_no_rowid {
            true => (None, columns.iter().filter(|it| it.1).count()),
            false => (Some("_rowid_".to_owned()), 1),
        };
        Ok(Self {
            name: quote(name),
            columns: rowid
                .into_iter()
                .chain(columns.iter().map(|it| quote(&it.0)))
                .collect(),
            key_len,
        })
    }

    /// Passes the rows after this key to `take`, until it returns `false`. Returns the key of that row, or `None` at the end
    /// of the table.
    pub(super) fn scan(
        &self,
        connection: &Connection,
        after: &[Value],
        mut take: impl FnMut(&[Value]) -> bool,
    ) -> Result<Option<Vec<Value>>> {
        let (name, columns, key) = (
            &self.name,
            self.columns.join(","),
            self.columns[..self.key_len].join(","),
        );
        // A step of the schema can have changed the key.
        let after = if after.len() == self.key_len {
            after
        } else {
            &[]
        };
        let condition = match after.len() {
            0 => String::new(),
            len => format!("WHERE ({key}) > ({})", placeholders(len)),
        };
        let mut statement = connection.prepare(&format!(
            "SELECT {columns} FROM {name} {condition} ORDER BY {key}"
        ))?;
        let mut rows = statement.query(parameters(after))?;
        while let Some(row) = rows.next()? {
            let values = (0..self.columns.len()).map(|at| row.get_ref(at).map(Value::from));
            let mut values = values.collect::<Result<Vec<_>>>()?;
            if !take(&values) {
                values.truncate(self.key_len);
                return Ok(Some(values));
            }
        }
        Ok(None)
    }

    /// Replaces all rows with `rows`, which come from [`scan`](Self::scan).
    pub(super) fn fill(&self, connection: &Connection, rows: &[Vec<Value>]) -> Result<()> {
        let (name, columns) = (&self.name, self.columns.join(","));
        connection.execute(&format!("DELETE FROM {name}"), [])?;
        let sql = format!(
            "INSERT INTO {name} ({columns}) VALUES ({})",
            placeholders(self.columns.len())
        );
        let mut insert = connection.prepare(&sql)?;
        rows.iter()
            .try_for_each(|row| insert.execute(parameters(row)).map(drop))
    }
}

pub(super) fn quote(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

fn placeholders(count: usize) -> String {
    vec!["?"; count].join(",")
}

impl From<ValueRef<'_>> for Value {
    fn from(value: ValueRef<'_>) -> Self {
        match value {
            ValueRef::Null => Self::Null,
            ValueRef::Integer(it) => Self::Integer(it),
            ValueRef::Real(it) => Self::Real(it),
            ValueRef::Text(it) => Self::Text(String::from_utf8_lossy(it).into_owned()),
            ValueRef::Blob(it) => Self::Blob(it.to_vec()),
        }
    }
}

impl Value {
    /// The signature of `ToSql` differs between the supported versions of rusqlite.
    pub(super) fn to_parameter(&self) -> types::Value {
        match self.clone() {
            Self::Null => types::Value::Null,
            Self::Integer(it) => it.into(),
            Self::Real(it) => it.into(),
            Self::Text(it) => it.into(),
            Self::Blob(it) => it.into(),
        }
    }
}

fn parameters(values: &[Value]) -> impl Params {
    params_from_iter(values.iter().map(Value::to_parameter))
}
