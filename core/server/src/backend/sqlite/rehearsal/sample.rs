//! Copies the schema of a database and the first rows of each table.

use rusqlite::config::DbConfig::{SQLITE_DBCONFIG_ENABLE_FKEY, SQLITE_DBCONFIG_ENABLE_TRIGGER};
use rusqlite::types::{Value, ValueRef};
use rusqlite::{Connection, Result, params_from_iter};

use crate::storage::database::catalog;

/// The size of a sample, which the tables share equally. A table with rows contributes at least one row.
const ROWS: usize = 10_000;
const BYTES: usize = 4 << 20;

/// For each table, the statements that read and write its rows. Virtual tables stay empty.
const STATEMENTS: &str = r#"
    SELECT format('SELECT %s FROM "%w" NOT INDEXED', group_concat(format('"%w"', c.name)), t.name),
        format('INSERT OR IGNORE INTO "%w" (%s) VALUES (%s)', t.name, group_concat(format('"%w"', c.name)), group_concat('?'))
    FROM pragma_table_list AS t, pragma_table_info(t.name) AS c
    WHERE t.type = 'table' AND t.name NOT LIKE 'sqlite\_%' ESCAPE '\' AND t.name NOT LIKE 'raftbare%'
    GROUP BY t.name"#;

pub(super) fn copy(from: &Connection, to: &Connection) -> Result<()> {
    let enforce = |is_on| {
        to.set_db_config(SQLITE_DBCONFIG_ENABLE_TRIGGER, is_on)?;
        to.set_db_config(SQLITE_DBCONFIG_ENABLE_FKEY, is_on)
    };
    enforce(false)?;
    for object in catalog::objects(from)? {
        to.execute(&object.sql, [])?;
    }
    let tables: Vec<(String, String)> = to
        .prepare(STATEMENTS)?
        .query_map([], |row| row.try_into())?
        .collect::<Result<_>>()?;
    for (select, insert) in &tables {
        let (mut select, mut insert) = (from.prepare(select)?, to.prepare(insert)?);
        let (mut rows, mut bytes) = (select.query([])?, 0);
        while bytes <= BYTES / tables.len()
            && let Some(row) = rows.next()?
        {
            let values = (0..insert.parameter_count()).map(|at| row.get_ref(at));
            let values = values.collect::<Result<Vec<_>>>()?;
            let lens = values.iter().map(|it| it.as_bytes().map_or(8, <[u8]>::len));
            bytes += lens.sum::<usize>().max(BYTES / ROWS);
            insert.execute(params_from_iter(values.into_iter().map(to_owned)))?;
        }
    }
    enforce(true).map(drop)
}

/// Unlike rusqlite's conversion, this accepts text that is not UTF-8.
fn to_owned(value: ValueRef<'_>) -> Value {
    match value {
        ValueRef::Null => Value::Null,
        ValueRef::Integer(it) => Value::Integer(it),
        ValueRef::Real(it) => Value::Real(it),
        ValueRef::Text(it) => Value::Text(String::from_utf8_lossy(it).into_owned()),
        ValueRef::Blob(it) => Value::Blob(it.to_vec()),
    }
}
