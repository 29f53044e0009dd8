//! [`Wal`]: the write-ahead log of an open database, shared by the threads that fsync, checkpoint and copy it.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::thread;
use std::time::Duration;

use rusqlite::{Connection, Error, ffi};

use super::error::{DatabaseError, Result};
use super::files::{connect, wal_of};
use crate::StopKind;
use crate::util::lock::lock;

/// The length of the WAL's header.
pub(super) const HEADER: u64 = 32;
/// The length of the header before each page in the WAL.
const FRAME_HEADER: u64 = 24;

/// Returns an error if this version of SQLite can corrupt the database or its copies.
///
/// Before 3.51.0, SQLite takes `wal_checkpoint(NOOP)` for `PASSIVE`, so [`Wal::size`] would change the file during a copy. Before
/// 3.51.3, it can lose commits if one connection checkpoints while another resets the WAL.
pub(crate) fn check_library(version: i32) -> Result<()> {
    if version >= 3_051_003 {
        return Ok(());
    }
    let (major, minor, patch) = (
        version / 1_000_000,
        version / 1_000 % 1_000,
        version % 1_000,
    );
    Err(DatabaseError::new(
        StopKind::Other,
        format!(
            "this binary uses SQLite {major}.{minor}.{patch}, which can lose commits or corrupt copies of the database: \
             link SQLite 3.51.3 or newer. For the bundled version, build without LIBSQLITE3_SYS_USE_PKG_CONFIG and without \
             the feature `sqlcipher`"
        ),
    ))
}

/// The WAL of an open database.
///
/// Drop this after all other connections: on Unix, closing any handle of a file releases all of the process's locks on that
/// file.
#[derive(Debug)]
pub(crate) struct Wal {
    /// The path of the database.
    pub(super) path: PathBuf,
    /// The connection for checkpoints. Its mutex is held during each checkpoint.
    connection: Mutex<Connection>,
    /// Handles of the database and of its WAL, in this order, for fsyncs.
    files: [File; 2],
    /// Separate handles of the same two files, for reading copies.
    pub(super) readable: [Mutex<File>; 2],
    /// The length of a page in the WAL, including its header.
    frame_len: u64,
    /// The number of copies in progress. No checkpoint changes the database file while this is not 0.
    pub(super) copies: AtomicUsize,
    /// The number of copies that are still reading the database file. At most `copies`.
    pub(super) bulk_copies: AtomicUsize,
    /// Whether the database was closed, which aborts all copies.
    pub(super) is_closed: AtomicBool,
}

/// The size of a WAL.
#[derive(Debug, Clone, Copy)]
pub(crate) struct WalSize {
    /// The total length of the frames, in bytes.
    pub(crate) len: u64,
    /// The length of the frames that are not checkpointed yet. At most `len`.
    pub(crate) pending: u64,
}

impl Wal {
    /// How long a restart of the WAL, and with it every command, waits for readers.
    const BUSY_TIMEOUT: Duration = Duration::from_millis(50);
    const MAX_ATTEMPTS: usize = 10_000;

    /// Opens the WAL and fsyncs both files, because the previous process may have left commits only in the page cache.
    pub(crate) fn open(path: &Path) -> Result<Self> {
        let connection = connect(path)?;
        connection.busy_timeout(Self::BUSY_TIMEOUT)?;
        let page_len: u64 = connection.pragma_query_value(None, "page_size", |it| it.get(0))?;
        let open = |path: &Path| File::options().read(true).write(true).open(path);
        let both = || io::Result::Ok([open(path)?, open(&wal_of(path))?]);
        let wal = Self {
            path: path.to_owned(),
            connection: Mutex::new(connection),
            files: both()?,
            readable: both()?.map(Mutex::new),
            frame_len: FRAME_HEADER + page_len,
            copies: AtomicUsize::new(0),
            bulk_copies: AtomicUsize::new(0),
            is_closed: AtomicBool::new(false),
        };
        wal.files.iter().try_for_each(File::sync_data)?;
        Ok(wal)
    }

    /// Makes all commits durable. SQLite syncs the database itself before it reuses the WAL.
    pub(crate) fn sync(&self) -> Result<()> {
        self.files[1].sync_data()?;
        self.check_linked()
    }

    /// Returns an error if the WAL was unlinked. A crash would then lose its commits, even after a sync.
    pub(crate) fn check_linked(&self) -> Result<()> {
        #[cfg(unix)]
        if std::os::unix::fs::MetadataExt::nlink(&self.files[1].metadata()?) == 0 {
            return Err(DatabaseError::new(
                StopKind::Io,
                "`state.sqlite-wal` was deleted while the node was running: start the node again. Never open or copy \
                 `state.sqlite*` as files in the node's own process: that releases SQLite's locks, and the next reader \
                 deletes the WAL. Use `backup` instead",
            ));
        }
        Ok(())
    }

    /// Returns the number of bytes of the database without its WAL.
    pub(crate) fn database_len(&self) -> u64 {
        self.files[0].metadata().map_or(0, |it| it.len())
    }

    /// Returns the number of bytes that a complete checkpoint would cut off the database file.
    pub(crate) fn excess_len(&self) -> Result<u64> {
        let pages: u64 =
            lock(&self.connection).pragma_query_value(None, "page_count", |it| it.get(0))?;
        Ok(self
            .database_len()
            .saturating_sub(pages * (self.frame_len - FRAME_HEADER)))
    }

    pub(crate) fn has_copy(&self) -> bool {
        self.copies.load(SeqCst) > 0
    }

    /// Returns whether a copy is still reading the database file, and so can take long.
    pub(crate) fn has_bulk_copy(&self) -> bool {
        self.bulk_copies.load(SeqCst) > 0
    }

    /// Returns the size of the WAL, after waiting for any running checkpoint.
    pub(crate) fn size(&self) -> Result<WalSize> {
        Ok(self.run_checkpoint(&lock(&self.connection), "NOOP")?)
    }

    /// Runs a passive checkpoint, as far as readers allow. Returns `None` if a copy is in progress.
    pub(crate) fn checkpoint(&self) -> Result<Option<WalSize>> {
        let size = self.checkpoint_unless_copying("PASSIVE")?;
        // SQLite would leave this fsync to the final checkpoint, which blocks commands.
        self.files[0].sync_data()?;
        Ok(size)
    }

    /// Makes the next transaction restart the WAL, if the readers finish in time. No transaction may write meanwhile.
    pub(crate) fn restart(&self) -> Result<()> {
        self.checkpoint_unless_copying("RESTART").map(drop)
    }

    /// Moves all commits into the database file, and empties the WAL. Returns `false` if a reader or a copy prevents that.
    pub(crate) fn truncate(&self) -> Result<bool> {
        let size = self.checkpoint_unless_copying("TRUNCATE")?;
        self.files.iter().try_for_each(File::sync_data)?;
        Ok(size.is_some_and(|it| it.len == 0))
    }

    /// Checkpoints the commits of an unlinked WAL into the database. Call this after [`close`](Self::close), when no other
    /// connection is left. Copies are aborted by then, so the checkpoint does not wait for them.
    pub(crate) fn rescue_unlinked(&self) -> Result<()> {
        if self.check_linked().is_ok() {
            return Ok(());
        }
        match self
            .run_checkpoint(&lock(&self.connection), "FULL")?
            .pending
        {
            0 => Ok(self.files[0].sync_data()?),
            _ => Err(DatabaseError::new(
                StopKind::Locked,
                "another process is reading it",
            )),
        }
    }

    /// Aborts the copies in progress.
    pub(crate) fn close(&self) {
        self.is_closed.store(true, SeqCst);
    }

    fn checkpoint_unless_copying(&self, mode: &str) -> Result<Option<WalSize>> {
        let connection = lock(&self.connection);
        let is_free = !self.has_copy();
        Ok(is_free
            .then(|| self.run_checkpoint(&connection, mode))
            .transpose()?)
    }

    fn run_checkpoint(&self, connection: &Connection, mode: &str) -> rusqlite::Result<WalSize> {
        let sql = format!("PRAGMA wal_checkpoint({mode})");
        for _ in 0..Self::MAX_ATTEMPTS {
            let (_, all, copied): (bool, i64, i64) =
                connection.query_one(&sql, [], |row| row.try_into())?;
            // The counts are negative if the checkpoint has raced with a commit.
            if let (Ok(all), Ok(copied)) = (u64::try_from(all), u64::try_from(copied)) {
                let [len, pending] =
                    [all, all.saturating_sub(copied)].map(|it| it * self.frame_len);
                return Ok(WalSize { len, pending });
            }
            thread::sleep(Duration::from_millis(1));
        }
        Err(Error::SqliteFailure(
            ffi::Error::new(ffi::SQLITE_BUSY),
            None,
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::check_library;

    #[test]
    fn a_library_with_unsafe_checkpoints_is_refused() {
        let error = check_library(3_050_004).unwrap_err().to_string();
        assert!(error.contains("uses SQLite 3.50.4"), "{error}");
        check_library(3_051_002).unwrap_err();
        check_library(3_051_003).unwrap();
    }
}
