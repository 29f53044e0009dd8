//! [`Files`]: the database's files in the data directory, and operations on the database file as a whole.
//!
//! | File | Content |
//! |---|---|
//! | `state.sqlite` | the database; while the node runs and after a crash, also in `state.sqlite-wal` |
//! | `state.new` | an incomplete copy from a peer or a backup |
//! | `state.new-source` | during an import, a copy of the source file |
//! | `state.new-rehearsal` | a copy on which the pending migration steps are tried |
//! | `state.ready` | a complete copy that is about to replace the database |
//!
//! A clean shutdown *seals* the database: the file then needs no WAL, and has the write version 3 in its header, so SQLite
//! opens it read-only. Files that are created, imported or vacuumed have `auto_vacuum = INCREMENTAL`, and members can differ in
//! that setting. An imported file has the applied index 1, and the texts in `raftbare_schema` are NULL until a binary has
//! compared the file with its steps.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};

use rusqlite::config::DbConfig;
use rusqlite::functions::FunctionFlags;
use rusqlite::{Connection, Error, ErrorCode, OpenFlags};

use super::error::{DatabaseError, Result};
use crate::StopKind;
use crate::storage::atomic_file;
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
const UNKNOWN_COLLATION: &str = "no such collation sequence: ";
const UNKNOWN_FUNCTION: &str = "unknown function: ";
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

    pub(crate) fn source(&self) -> PathBuf {
        self.dir.join("state.new-source")
    }

    pub(crate) fn rehearsal(&self) -> PathBuf {
        self.dir.join("state.new-rehearsal")
    }

    /// Returns whether there is a database, or a complete copy.
    pub(crate) fn exist(&self) -> io::Result<bool> {
        Ok(self.database().try_exists()? || self.ready().try_exists()?)
    }

    fn ready(&self) -> PathBuf {
        self.dir.join("state.ready")
    }

    /// Returns whether a path names the database, a staged copy, or one of their journals. Opens no file, because closing
    /// it would release the locks of this process.
    pub(crate) fn contains(&self, path: &Path) -> bool {
        let own = [
            self.database(),
            self.staged(),
            self.source(),
            self.rehearsal(),
            self.ready(),
        ];
        let own = own.iter().filter_map(|it| resolve(it));
        let mut all = own.flat_map(|own| SUFFIXES.map(|suffix| with_suffix(&own, suffix)));
        resolve(path).is_some_and(|path| all.any(|file| file == path))
    }

    /// Opens or creates the database, in WAL mode.
    pub(crate) fn open(&self) -> Result<Connection> {
        self.finish_replacing()?;
        remove(&self.staged())?;
        remove(&self.rehearsal())?;
        let path = self.database();
        if !path.try_exists()? {
            remove(&path)?;
            data_dir::private_file().create_new(true).open(&path)?;
        }
        unseal(&path)?;
        let connection = connect(&path)?;
        if fs::metadata(&path)?.len() == 0 {
            // Only an empty file can get the format that can shrink.
            connection.pragma_update(None, "auto_vacuum", "INCREMENTAL")?;
        }
        set_journal(&connection, "wal")?;
        // This creates the WAL file.
        connection.query_one("PRAGMA schema_version", [], |_| Ok(()))?;
        data_dir::sync(&self.dir)?;
        Ok(connection)
    }

    /// Replaces the database, which must be closed, with the staged copy. A crash leaves one of the two intact.
    pub(crate) fn replace(&self) -> io::Result<()> {
        atomic_file::rename(self.staged(), self.ready())?;
        self.finish_replacing()
    }

    /// Completes a replacement, including one that a crash has interrupted.
    pub(crate) fn finish_replacing(&self) -> io::Result<()> {
        if self.ready().try_exists()? {
            data_dir::sync(&self.dir)?;
            // The old WAL would damage the new file.
            remove(&self.database())?;
            data_dir::sync(&self.dir)?;
            atomic_file::rename(self.ready(), self.database())?;
        }
        data_dir::sync(&self.dir)
    }

    /// Closes the last connection, and leaves a single file that other processes can read but not change.
    pub(crate) fn seal(&self, connection: Connection) -> Result<()> {
        set_journal(&connection, "delete")?;
        drop(connection);
        data_dir::sync(&self.dir)?;
        Ok(set_sealed(&self.database(), true)?)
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

/// Opens the database of a node that may be running, and creates no file.
///
/// A reader needs the index of the WAL, which a running or killed node has. Fails if it would miss commits without that index.
#[cfg(feature = "ctl")]
pub(crate) fn connect_without_trace(path: &Path) -> Result<Connection> {
    let option = match with_suffix(path, "-shm").try_exists()? {
        true => "readonly_shm",
        false if fs::metadata(with_suffix(path, "-wal")).is_ok_and(|wal| wal.len() > 0) => {
            let text = format!(
                "{} has a `-wal` file without its `-shm` file: copy that file too, or copy a node that was shut down",
                path.display()
            );
            return Err(DatabaseError::new(StopKind::UnreadableData, text));
        }
        false => "immutable",
    };
    let bytes = path.as_os_str().as_encoded_bytes();
    let escaped = String::from_iter(bytes.iter().map(|byte| format!("%{byte:02x}")));
    let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_URI;
    let uri = format!("file:{escaped}?{option}=1");
    Ok(Connection::open_with_flags(uri, flags)?)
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

/// Copies a database with its journals. Fails if a file is written meanwhile, because the copy would mix two states.
pub(crate) fn copy(from: &Path, to: &Path) -> Result<()> {
    // SQLite keeps the journals beside the target of a link.
    let from = from.canonicalize()?;
    let pairs = ["", "-wal", "-journal"].map(|it| (with_suffix(&from, it), with_suffix(to, it)));
    let stamp = |path: &Path| {
        fs::metadata(path)
            .ok()
            .map(|metadata| (metadata.len(), metadata.modified().ok()))
    };
    let stamps = || pairs.each_ref().map(|(from, _)| stamp(from));
    let before = stamps();
    remove(to)?;
    for (from, to) in &pairs {
        match File::open(from) {
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            from => drop(io::copy(
                &mut from?,
                &mut data_dir::private_file().create_new(true).open(to)?,
            )?),
        }
    }
    match stamps() == before {
        true => Ok(()),
        false => Err(DatabaseError::new(
            StopKind::Locked,
            "it has changed during the copy: stop the process that writes to it",
        )),
    }
}

/// Checkpoints the WAL of a copy into its main file, durably. Returns a connection to the copy.
pub(crate) fn settle(path: &Path) -> Result<Connection> {
    unseal(path)?;
    File::options().write(true).open(path)?.sync_all()?;
    let connection = connect(path)?;
    set_journal(&connection, "delete")?;
    Ok(connection)
}

/// Runs `quick_check` on a copy. Fails if the copy is corrupt, or as soon as `is_cancelled` returns true.
///
/// No other connection of this process may hold a lock on the file.
pub(crate) fn verify(
    path: &Path,
    mut is_cancelled: impl FnMut() -> bool + Send + 'static,
) -> Result<()> {
    preload(path, &mut is_cancelled)?;
    let mut connection = connect(path)?;
    connection.progress_handler(1_000, Some(is_cancelled))?;
    check_pages(&mut connection)
}

/// Reads a file into the page cache. `quick_check` visits the pages of a tree from last to first, so the kernel does not read
/// ahead for it, and each uncached page costs a disk request.
fn preload(path: &Path, mut is_cancelled: impl FnMut() -> bool) -> io::Result<()> {
    let (mut file, mut buffer) = (File::open(path)?, vec![0; 1 << 20]);
    while !is_cancelled() && file.read(&mut buffer)? > 0 {}
    Ok(())
}

/// Runs `quick_check` without the application's functions, collations and tokenizers. The connection gets placeholders for
/// them, so do not read rows with it afterwards.
pub(crate) fn check_pages(connection: &mut Connection) -> Result<()> {
    // A CHECK can depend on the date of its command.
    connection.pragma_update(None, "ignore_check_constraints", true)?;
    let mut missing = Vec::new();
    let found = match quick_check(connection, "1", &mut missing) {
        // An FTS4 table cannot be opened without its tokenizer, but its shadow tables can.
        Err(error) if needs_application(&error.to_string()) => {
            let tables =
                "SELECT quote(name) FROM sqlite_schema WHERE type = 'table' AND rootpage > 0";
            let mut tables = connection.prepare(tables)?;
            let tables: Vec<String> = tables
                .query_map([], |row| row.get(0))?
                .collect::<Result<_, _>>()?;
            let check = |it: &String| quick_check(connection, it, &mut missing).transpose();
            tables.iter().find_map(check).transpose()
        }
        found => found,
    };
    found?.map_or(Ok(()), |it| Err(DatabaseError::damaged(it)))
}

/// Returns the first damage. `missing` has the errors for which the connection has got placeholders.
fn quick_check(
    connection: &Connection,
    argument: &str,
    missing: &mut Vec<String>,
) -> rusqlite::Result<Option<String>> {
    let mut statement = loop {
        let (text, error) = match connection.prepare(&format!("PRAGMA quick_check({argument})")) {
            Err(error) if !missing.contains(&error.to_string()) => (error.to_string(), error),
            result => break result?,
        };
        let function = text
            .strip_prefix(UNKNOWN_FUNCTION)
            .and_then(|it| it.split_once("()"));
        if let Some((name, _)) = function {
            let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_DETERMINISTIC;
            connection.create_scalar_function(name, -1, flags, |_| {
                Err::<bool, _>(Error::UserFunctionError(UNKNOWN_FUNCTION.into()))
            })?;
        } else {
            // rusqlite's `collation_needed` ignores UTF-16 databases.
            let name = text.strip_prefix(UNKNOWN_COLLATION).ok_or(error)?;
            connection.create_collation(name, str::cmp)?;
        }
        missing.push(text);
    };
    // SQLite checks all pages before it calls a placeholder or misses a tokenizer, which both give `SQLITE_ERROR`.
    let row: String = match statement.query_row([], |row| row.get(0)) {
        Err(error) if error.sqlite_error_code() == Some(ErrorCode::Unknown) => return Ok(None),
        row => row?,
    };
    let lacks_order = missing.iter().any(|it| it.starts_with(UNKNOWN_COLLATION));
    let is_excused = lacks_order && row.starts_with("row not in PRIMARY KEY order");
    Ok(damage(&row).filter(|_| !is_excused).map(str::to_owned))
}

/// Returns whether SQLite's message says that something is missing which only the application can register.
pub(crate) fn needs_application(message: &str) -> bool {
    [
        UNKNOWN_FUNCTION,
        "no such function",
        UNKNOWN_COLLATION,
        "no such tokenizer",
        "unknown tokenizer",
        "no such module",
    ]
    .iter()
    .any(|it| message.contains(it))
}

/// Returns the damage that a row of `quick_check` or `integrity_check` reports.
pub(crate) fn damage(row: &str) -> Option<&str> {
    let what = row.trim_start_matches("*** in database main ***\n");
    // Commands can leave a full-text index stale, on all nodes alike. SQLite checks such indexes after all pages.
    (what != "ok" && !STALE_INDEX.iter().any(|it| what.starts_with(it))).then_some(what)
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

/// Removes a database and its journals. Missing files are not an error.
pub(crate) fn remove(path: &Path) -> io::Result<()> {
    for path in SUFFIXES.map(|it| with_suffix(path, it)) {
        // The blocks are freed on the last close, which can be slow. Keep the file open to close it on another thread.
        let open = File::open(&path).ok().filter(|_| cfg!(unix));
        match atomic_file::retry_while_open(|| fs::remove_file(&path)) {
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

/// Marks a closed file without a WAL as sealed, or as the file of a node that was not shut down.
pub(crate) fn set_sealed(path: &Path, is_sealed: bool) -> io::Result<()> {
    set_write_version(path, if is_sealed { SEALED } else { WITH_WAL })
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

    #[cfg(windows)]
    #[test]
    fn a_removal_waits_for_a_connection_that_is_about_to_close() -> Result<()> {
        let dir = tempfile::tempdir()?;
        let files = Files::of(dir.path());
        let connection = files.open()?;
        std::thread::spawn(move || {
            std::thread::sleep(std::time::Duration::from_millis(200));
            drop(connection);
        });
        remove(&files.database())?;
        assert!(!files.exist()?);
        Ok(())
    }

    #[test]
    fn checkpoints_flush_the_cache_of_the_drive() -> Result<()> {
        let dir = tempfile::tempdir()?;
        let connection = Files::of(dir.path()).open()?;
        assert!(connection.pragma_query_value(None, "checkpoint_fullfsync", |it| it.get(0))?);
        Ok(())
    }
}
