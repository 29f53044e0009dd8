//! Rewrites a database without its free pages, in a format that can shrink.

use std::fs::{self, File};
use std::path::Path;

use rusqlite::Connection;

use super::error::{DatabaseError, Result};
use super::{catalog, files};
use crate::StopKind;
use crate::storage::atomic_file::temporary;
use crate::storage::data_dir;
use crate::util::free_space;

/// Writes a durable copy with `auto_vacuum = INCREMENTAL`, in which all rows keep their rowids.
///
/// A plain `VACUUM` would renumber the rows of tables without an index. `VACUUM INTO` does not, but SQLite makes no such
/// promise, so the result is checked: renumbering changes the range of a table's rowids.
pub(crate) fn copy(from: &Connection, to: &Path) -> Result<()> {
    files::remove(to)?;
    data_dir::private_file().create_new(true).open(to)?;
    let Some(name) = to.to_str() else {
        let text = "the path of the data directory is not UTF-8: rename the directory";
        return Err(DatabaseError::new(StopKind::InvalidSettings, text));
    };
    let make_incremental = |it: &Connection| it.pragma_update(None, "auto_vacuum", "INCREMENTAL");
    // Without auto-vacuum, the pragma only configures the next VACUUM. Otherwise it writes, and the source can be sealed.
    if !from.pragma_query_value(None, "auto_vacuum", |it| it.get::<_, bool>(0))? {
        make_incremental(from)?;
    }
    from.execute("VACUUM INTO ?", [name])?;
    make_incremental(&files::connect(to)?)?;
    keep_schema_order(from, &mut files::connect(to)?)?;
    File::options().write(true).open(to)?.sync_all()?;
    let mut copy = files::connect(to)?;
    files::check_pages(&mut copy)?;
    if catalog::rowid_ranges(from)? != catalog::rowid_ranges(&copy)? {
        let text = "this version of SQLite changes rowids in VACUUM INTO: use a binary with the bundled version";
        return Err(DatabaseError::new(StopKind::Other, text));
    }
    Ok(())
}

/// Registers the application's functions, collations and tokenizers.
pub(crate) type Prepare<'a> = &'a dyn Fn(Connection) -> rusqlite::Result<Connection>;

/// Rewrites a new backup, because its free pages and the gaps in its other pages still have deleted rows.
///
/// Returns `false`, and leaves the backup as it is, if its schema needs something that `prepare` does not register.
pub(crate) fn purge(backup: &Path, prepare: Prepare<'_>) -> Result<bool> {
    let from = prepare(files::connect(backup)?)?;
    let used = "SELECT (page_count - freelist_count) * page_size FROM pragma_page_count, pragma_freelist_count, pragma_page_size";
    free_space::check_disk(backup, from.query_one(used, [], |row| row.get(0))?)?;
    // SQLite would take a path that begins with `file:` for a URI.
    let new = Path::new(".").join(temporary(backup.parent().unwrap_or(Path::new(""))));
    let copied = copy(&from, &new);
    drop(from);
    let replaced = copied.and_then(|()| Ok(fs::rename(&new, backup)?));
    let _ = files::remove(&new);
    match replaced {
        Err(error) if files::needs_application(&error.to_string()) => Ok(false),
        result => result.map(|()| true),
    }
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
