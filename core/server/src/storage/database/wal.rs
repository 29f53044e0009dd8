//! [`Wal`]: the write-ahead log of an open database, shared by the threads that fsync, checkpoint and copy it.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::thread;
use std::time::Duration;

use rusqlite::{Connection, Error, ffi};

use super::error::{DatabaseError, Result};
use super::files::{connect, wal_of};
use super::suspension::{Suspension, Suspensions};
use crate::StopKind;
use crate::util::free_space;
use crate::util::lock::lock;

/// The length of the WAL's header.
pub(super) const HEADER: u64 = 32;
/// The length of the header before each page in the WAL.
const FRAME_HEADER: u64 = 24;
/// The positions of the two files in an array of handles.
pub(super) const DATABASE: usize = 0;
pub(super) const WAL: usize = 1;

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
    /// One for each copy in progress.
    suspensions: Suspensions,
    /// Handles of the database and of its WAL, in this order, for fsyncs.
    files: [File; 2],
    /// Separate handles of the same two files, for reading copies.
    pub(super) readable: [Mutex<File>; 2],
    /// The length of a page in the WAL, including its header.
    frame_len: u64,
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

impl WalSize {
    /// Returns the length of the frames that are checkpointed.
    pub(crate) fn checkpointed(self) -> u64 {
        self.len - self.pending
    }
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
            suspensions: Suspensions::open(path)?,
            files: both()?,
            readable: both()?.map(Mutex::new),
            frame_len: FRAME_HEADER + page_len,
            is_closed: AtomicBool::new(false),
        };
        wal.files.iter().try_for_each(File::sync_data)?;
        Ok(wal)
    }

    /// Makes all commits durable. SQLite syncs the database itself before it reuses the WAL.
    pub(crate) fn sync(&self) -> Result<()> {
        self.files[WAL].sync_data()?;
        self.check_linked()
    }

    /// Returns an error if the WAL was unlinked. A crash would then lose its commits, even after a sync.
    pub(crate) fn check_linked(&self) -> Result<()> {
        #[cfg(unix)]
        if std::os::unix::fs::MetadataExt::nlink(&self.files[WAL].metadata()?) == 0 {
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
        self.files[DATABASE].metadata().map_or(0, |it| it.len())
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
        !self.suspensions.is_empty()
    }

    /// Suspends the checkpoints of later commits, and runs a last checkpoint unless a copy is in progress.
    ///
    /// If no frames are pending in the result, the database file alone has a state with all earlier commits, and does not change.
    /// Otherwise, another process can still checkpoint some of those pending frames, but no others.
    pub(super) fn suspend_checkpoints(&self) -> Result<(Suspension, WalSize)> {
        let connection = lock(&self.connection);
        // The files of a closed database can have a new owner.
        if self.is_closed.load(SeqCst) {
            let text = "the database was closed before the copy: try again";
            return Err(DatabaseError::new(StopKind::Other, text));
        }
        let mode = if self.has_copy() { "NOOP" } else { "PASSIVE" };
        // This comes first, so that the size covers each frame that the suspension lets into the file.
        let suspension = self.suspensions.add()?;
        Ok((suspension, self.run_checkpoint(&connection, mode)?))
    }

    /// Makes the copies in progress fail, and resumes the checkpoints at once.
    pub(crate) fn abort_copies(&self) {
        let _connection = lock(&self.connection);
        self.suspensions.lift();
    }

    /// Returns the number of bytes of the WAL's file, which keeps its length for a while after the WAL has restarted.
    pub(crate) fn file_len(&self) -> u64 {
        self.files[WAL].metadata().map_or(0, |it| it.len())
    }

    /// Returns the free space on the disk of the database.
    pub(crate) fn free_disk_space(&self) -> u64 {
        free_space::disk(&self.path)
    }

    /// Returns the size of the WAL, after waiting for any running checkpoint.
    pub(crate) fn size(&self) -> Result<WalSize> {
        Ok(self.run_checkpoint(&lock(&self.connection), "NOOP")?)
    }

    /// Runs a passive checkpoint, as far as readers allow. Returns `None` if a copy is in progress.
    pub(crate) fn checkpoint(&self) -> Result<Option<WalSize>> {
        let size = self.checkpoint_unless_copying("PASSIVE")?;
        // SQLite would leave this fsync to the final checkpoint, which blocks commands.
        self.files[DATABASE].sync_data()?;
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
            0 => Ok(self.files[DATABASE].sync_data()?),
            _ => Err(DatabaseError::new(
                StopKind::Locked,
                "another process is reading it",
            )),
        }
    }

    /// Aborts the copies in progress, after waiting for any running checkpoint.
    pub(crate) fn close(&self) {
        let _connection = lock(&self.connection);
        self.is_closed.store(true, SeqCst);
        self.suspensions.lift();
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
