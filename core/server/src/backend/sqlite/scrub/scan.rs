//! [`Source`]: resumable scans that seek in a B-tree and never sort, so their cost does not grow with the table.

use rusqlite::types::ValueRef;
use rusqlite::{Connection, Result, Row, params_from_iter};
use serde::{Deserialize, Serialize};

use crate::backend::sqlite::rows::Value;

/// Each commit stores the keys, so a scan starts over at a key with a longer value.
const MAX_KEY_BYTES: usize = 1 << 20;

/// The position of a scan. It is empty at the start.
pub(super) type Key = Vec<KeyValue>;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct KeyValue {
    value: Value,
    /// Whether `value` is a blob that stands for a text with invalid UTF-8, which rusqlite cannot bind.
    is_raw_text: bool,
}

/// The rows behind one checksum.
#[derive(Debug)]
pub(super) enum Source {
    /// The results of `select` begin with the key.
    Table { select: String, key: Vec<KeyColumn> },
    /// The quoted name of a table that lists the occurrences of terms in a full-text index.
    Vocabulary(String),
}

#[derive(Debug)]
pub(super) struct KeyColumn {
    /// The column, with its collation in the key.
    pub(super) expression: String,
    pub(super) is_descending: bool,
}

impl Source {
    pub(super) fn is_reversible(&self) -> bool {
        matches!(self, Self::Table { .. })
    }

    /// Passes the rows after a key to `take`, until it returns `false`. Returns the key at which to resume.
    pub(super) fn scan(
        &self,
        connection: &Connection,
        after: &[KeyValue],
        is_backward: bool,
        mut take: impl FnMut(&Row<'_>) -> bool,
    ) -> Result<Key> {
        let key_len = match self {
            Self::Table { key, .. } => key.len(),
            Self::Vocabulary(_) => 1,
        };
        // A migration step can have changed the key.
        let prefixes = match after.len() {
            len @ 1.. if len == key_len => 1..=len,
            _ => 0..=0,
        };
        // `(a, b) > (?, ?)` cannot express mixed directions, so this runs `a = ? AND b > ?`, and then `a > ?`.
        for prefix in prefixes.rev().map(|len| &after[..len]) {
            let mut statement = connection.prepare(&self.query(prefix, is_backward))?;
            let parameters = prefix.iter().map(|it| it.value.to_parameter());
            let mut rows = statement.query(params_from_iter(parameters))?;
            while let Some(row) = rows.next()? {
                if !take(row) {
                    let key = (0..key_len).map(|at| KeyValue::new(row.get_ref(at).ok()?));
                    return Ok(key.collect::<Option<_>>().unwrap_or_default());
                }
            }
        }
        Ok(Key::new())
    }

    /// Returns a query for the rows that follow the last value of `prefix`, and share its other values.
    fn query(&self, prefix: &[KeyValue], is_backward: bool) -> String {
        let (mut sql, key) = match (self, prefix) {
            (Self::Table { select, key }, _) => (select.clone(), key),
            (Self::Vocabulary(name), []) => return format!("SELECT * FROM {name}"),
            // FTS5 can seek only to a term. With `>`, it would walk through all occurrences of the previous term.
            (Self::Vocabulary(name), _) => {
                return format!("SELECT * FROM {name} WHERE term >= ? || char(1)");
            }
        };
        let shared = prefix.len().saturating_sub(1);
        for (at, (column, value)) in key.iter().zip(prefix).enumerate() {
            let keyword = if at == 0 { "WHERE" } else { "AND" };
            let operator = match column.is_descending == is_backward {
                _ if at < shared => "=",
                true => ">",
                false => "<",
            };
            let parameter = if value.is_raw_text { "? || ''" } else { "?" };
            sql += &format!(" {keyword} {} {operator} {parameter}", column.expression);
        }
        for (at, column) in key[shared..].iter().enumerate() {
            sql += if at == 0 { " ORDER BY " } else { ", " };
            sql += &column.expression;
            if column.is_descending != is_backward {
                sql += " DESC";
            }
        }
        sql
    }
}

impl KeyValue {
    fn new(value: ValueRef<'_>) -> Option<Self> {
        let (value, is_raw_text) = match value {
            ValueRef::Text(it) | ValueRef::Blob(it) if it.len() > MAX_KEY_BYTES => return None,
            ValueRef::Text(it) if str::from_utf8(it).is_err() => (Value::Blob(it.to_vec()), true),
            _ => (value.into(), false),
        };
        Some(Self { value, is_raw_text })
    }
}
