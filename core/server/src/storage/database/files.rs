//! [`Files`]: the database's files in the data directory, and operations on the database file as a whole.
//!
//! | File | Content |
//! |---|---|
//! | `state.sqlite` | the database; while the node runs and after a crash, also in `state.sqlite-wal` |
//! | `state.new` | an incomplete copy from a peer or a backup |
//! | `state.ready` | a complete copy that is about to replace the database |

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};

use rusqlite::config::DbConfig;
use rusqlite::{Connection, OpenFlags};

use super::error::{DatabaseError, Result};
use crate::StopKind;
use crate::storage::data_dir;

/// The first bytes of every SQLite file.
pub(super) const MAGIC: &[u8; 16] = b"SQLite format 3\0";
/// The offset of the "write version" in SQLite's header. With a value above 2, SQLite treats the file as read-only.
const WRITE_VERSION: u64 = 18;
const WRITABLE: u8 = 1;
const WITH_WAL: u8 = 2;
const SEALED: u8 = 3;
/// How `quick_check` reports a full-text index that does not match its table.
const STALE_INDEX: [&str; 2] = ["malformed inverted index", "fts5: checksum mismatch"];
/// The suffixes of a database and its journals.
const SUFFIXES: [&str; 4] = ["", "-wal", "-shm", "-journal"];

#[derive(Debug, Clone)]
pub(crate) struct Files {
    dir: PathBuf,
}

impl Files {
    pub(crate) fn of(dir: &Path) -> Self {
        // SQLite would take a path that begins with `file:` for a URI.
        let dir = Path::new(".").join(dir);
        Self { dir }
    }

    pub(crate) fn database(&self) -> PathBuf {
        self.dir.join("state.sqlite")
    }

    pub(crate) fn staged(&self) -> PathBuf {
        self.dir.join("state.new")
    }

    fn ready(&self) -> PathBuf {
        self.dir.join("state.ready")
    }

    /// Returns whether a path names the database, a staged copy, or one of their journals. Opens no file, because closing
    /// it would release the locks of this process.
    pub(super) fn contains(&self, path: &Path) -> bool {
        let own = [self.database(), self.staged(), self.ready()];
        let own = own.iter().filter_map(|it| resolve(it));
        let mut all = own.flat_map(|own| SUFFIXES.map(|it| with_suffix(&own, it)));
        resolve(path).is_some_and(|path| all.any(|it| it == path))
    }

    /// Opens or creates the database, in WAL mode.
    pub(crate) fn open(&self) -> Result<Connection> {
        self.finish_replacing()?;
        remove(&self.staged())?;
        let path = self.database();
        if !path.try_exists()? {
            remove(&path)?;
            data_dir::private_file().create_new(true).open(&path)?;
        }
        unseal(&path)?;
        let connection = connect(&path)?;
        set_journal(&connection, "wal")?;
        // This creates the WAL file.
        connection.query_one("PRAGMA schema_version", [], |_| Ok(()))?;
        data_dir::sync(&self.dir)?;
        Ok(connection)
    }

    /// Replaces the database, which must be closed, with the staged copy. A crash leaves one of the two intact.
    pub(crate) fn replace(&self) -> io::Result<()> {
        fs::rename(self.staged(), self.ready())?;
        self.finish_replacing()
    }

    /// Completes a replacement, including one that a crash has interrupted.
    pub(super) fn finish_replacing(&self) -> io::Result<()> {
        if self.ready().try_exists()? {
            data_dir::sync(&self.dir)?;
            // The old WAL would damage the new file.
            remove(&self.database())?;
            data_dir::sync(&self.dir)?;
            fs::rename(self.ready(), self.database())?;
        }
        data_dir::sync(&self.dir)
    }

    /// Closes the last connection, and leaves a single file that other processes can read but not change.
    pub(crate) fn seal(&self, connection: Connection) -> Result<()> {
        set_journal(&connection, "delete")?;
        drop(connection);
        data_dir::sync(&self.dir)?;
        Ok(set_write_version(&self.database(), SEALED)?)
    }
}

/// Opens an existing database, with automatic checkpoints disabled.
pub(crate) fn connect(path: &Path) -> rusqlite::Result<Connection> {
    let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let connection = Connection::open_with_flags(Path::new(".").join(path), flags)?;
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)?;
    connection.pragma_update(None, "wal_autocheckpoint", 0)?;
    // On macOS, a plain fsync leaves the pages in the cache of the drive while the WAL is reused.
    connection.pragma_update(None, "checkpoint_fullfsync", true)?;
    Ok(connection)
}

pub(crate) fn connect_to_read(path: &Path) -> rusqlite::Result<Connection> {
    Connection::open_with_flags(
        path,
        OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX,
    )
}

fn set_journal(connection: &Connection, mode: &str) -> Result<()> {
    let found: String =
        connection.pragma_update_and_check(None, "journal_mode", mode, |it| it.get(0))?;
    match found == mode {
        true => Ok(()),
        false => Err(DatabaseError::new(
            StopKind::Io,
            format!(
                "SQLite cannot use the journal mode `{mode}`: put the data directory on a local disk"
            ),
        )),
    }
}

/// Checkpoints the WAL of a copy into its main file, durably. Returns a connection to the copy.
pub(super) fn settle(path: &Path) -> Result<Connection> {
    unseal(path)?;
    File::options().write(true).open(path)?.sync_all()?;
    let connection = connect(path)?;
    set_journal(&connection, "delete")?;
    Ok(connection)
}

/// Runs `quick_check` on a copy. Fails if the copy is corrupt, or as soon as `is_cancelled` returns true.
pub(crate) fn verify(
    path: &Path,
    is_cancelled: impl FnMut() -> bool + Send + 'static,
) -> Result<()> {
    let mut connection = connect(path)?;
    connection.progress_handler(1_000, Some(is_cancelled))?;
    let result: String = connection.query_row("PRAGMA quick_check(1)", [], |row| row.get(0))?;
    match result.trim_start_matches("*** in database main ***\n") {
        "ok" => Ok(()),
        // Commands can leave a full-text index stale, on all nodes alike. SQLite checks such indexes after all pages.
        what if STALE_INDEX.iter().any(|it| what.starts_with(it)) => Ok(()),
        what => Err(DatabaseError::damaged(what)),
    }
}

pub(super) fn wal_of(path: &Path) -> PathBuf {
    with_suffix(path, "-wal")
}

fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}

/// Returns the canonical path of a file that need not exist.
fn resolve(path: &Path) -> Option<PathBuf> {
    let path = Path::new(".").join(path);
    let in_parent = || Some(path.parent()?.canonicalize().ok()?.join(path.file_name()?));
    path.canonicalize().ok().or_else(in_parent)
}

/// Removes a database and its journals. Missing files are no error.
pub(crate) fn remove(path: &Path) -> io::Result<()> {
    for path in SUFFIXES.map(|it| with_suffix(path, it)) {
        // The blocks are freed on the last close, which can be slow. Keep the file open to close it on another thread.
        let open = File::open(&path).ok().filter(|_| cfg!(unix));
        match fs::remove_file(path) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            _ => open.into_iter().for_each(data_dir::close_later),
        }
    }
    Ok(())
}

/// Returns whether a node is using this file, or has ended without sealing it. Backups and sealed files have no WAL.
pub(crate) fn is_unsealed(path: &Path) -> io::Result<bool> {
    Ok(write_version(path)? == Some(WITH_WAL))
}

fn unseal(path: &Path) -> io::Result<()> {
    match write_version(path)? {
        Some(SEALED) => set_write_version(path, WRITABLE),
        _ => Ok(()),
    }
}

fn write_version(path: &Path) -> io::Result<Option<u8>> {
    let mut header = Vec::new();
    File::open(path)?
        .take(WRITE_VERSION + 1)
        .read_to_end(&mut header)?;
    let version = header.get(WRITE_VERSION as usize).copied();
    Ok(version.filter(|_| header.starts_with(MAGIC)))
}

fn set_write_version(path: &Path, version: u8) -> io::Result<()> {
    let mut file = File::options().write(true).open(path)?;
    file.seek(SeekFrom::Start(WRITE_VERSION))?;
    file.write_all(&[version])?;
    file.sync_data()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checkpoints_flush_the_cache_of_the_drive() -> Result<()> {
        let dir = tempfile::tempdir()?;
        let connection = Files::of(dir.path()).open()?;
        assert!(connection.pragma_query_value(None, "checkpoint_fullfsync", |it| it.get(0))?);
        Ok(())
    }
}
