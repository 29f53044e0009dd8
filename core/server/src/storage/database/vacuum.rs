//! Rewrites a database without its free pages, in a format that can shrink.

use std::fs::File;
use std::path::Path;

use rusqlite::Connection;

use super::error::{DatabaseError, Result};
use super::{catalog, files};
use crate::StopKind;
use crate::storage::data_dir;

/// Writes a durable copy with `auto_vacuum = INCREMENTAL`, in which all rows keep their rowids.
pub(crate) fn copy(from: &Connection, to: &Path) -> Result<()> {
    write(from, to)?;
    keep_schema_order(from, &mut files::connect(to)?)?;
    finish(to)
}

/// Writes a copy that can shrink, without an fsync.
///
/// A plain `VACUUM` would renumber the rows of tables without an index. `VACUUM INTO` does not, but SQLite makes no such
/// promise, so the result is checked: renumbering changes the range of a table's rowids.
pub(super) fn write(from: &Connection, to: &Path) -> Result<()> {
    files::remove(to)?;
    data_dir::private_file().create_new(true).open(to)?;
    let encoding: String = from.pragma_query_value(None, "encoding", |row| row.get(0))?;
    if to.to_str().is_none() && encoding != "UTF-8" {
        let text = "a database in UTF-16 cannot be copied to a path that is not UTF-8: rename the directory";
        return Err(DatabaseError::new(StopKind::InvalidSettings, text));
    }
    let make_incremental = |it: &Connection| it.pragma_update(None, "auto_vacuum", "INCREMENTAL");
    // Without auto-vacuum, the pragma only configures the next VACUUM. Otherwise it writes, and the source can be sealed.
    if !from.pragma_query_value(None, "auto_vacuum", |it| it.get::<_, bool>(0))? {
        make_incremental(from)?;
    }
    vacuum_into(from, to)?;
    let copy = files::connect(to)?;
    make_incremental(&copy)?;
    if catalog::rowid_ranges(from)? != catalog::rowid_ranges(&copy)? {
        let text = "this version of SQLite changes rowids in VACUUM INTO: use a binary with the bundled version";
        return Err(DatabaseError::new(StopKind::Other, text));
    }
    Ok(())
}

/// Runs `VACUUM INTO`. The file must be empty.
pub(crate) fn vacuum_into(from: &Connection, to: &Path) -> rusqlite::Result<()> {
    // The cast reads bytes in the encoding of the database, so it is only for a path that is not UTF-8.
    let sql = "VACUUM INTO coalesce(?, CAST(? AS TEXT))";
    from.execute(sql, (to.to_str(), to.as_os_str().as_encoded_bytes()))?;
    Ok(())
}

/// Makes a copy durable, and checks its pages.
pub(super) fn finish(copy: &Path) -> Result<()> {
    File::options().write(true).open(copy)?.sync_all()?;
    files::check_pages(&mut files::connect(copy)?)
}

/// `VACUUM` sorts `sqlite_schema` by type, but commands can read that table.
fn keep_schema_order(from: &Connection, to: &mut Connection) -> rusqlite::Result<()> {
    let to = to.transaction()?;
    to.execute_batch("PRAGMA writable_schema = ON; UPDATE sqlite_schema SET rowid = -rowid")?;
    let mut rows = from.prepare("SELECT rowid, type, name FROM sqlite_schema")?;
    for row in rows.query_map([], |row| <(i64, String, String)>::try_from(row))? {
        to.execute(
            "UPDATE sqlite_schema SET rowid = ? WHERE type = ? AND name = ?",
            row?,
        )?;
    }
    to.commit()
}
