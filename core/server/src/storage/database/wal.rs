//! [`Wal`]: the WAL of an open database, for the threads that sync it, empty it and copy it.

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
use crate::util::lock::lock;

/// Numbers of bytes at the beginning of a WAL, and before each page in it.
pub(super) const HEADER: u64 = 32;
const FRAME_HEADER: u64 = 24;

/// Returns an error unless this version of SQLite knows `wal_checkpoint(NOOP)`. Older versions take an unknown mode for
/// `PASSIVE`, so [`Wal::fill`] would change the file during a copy.
pub(crate) fn check_library(version: i32) -> Result<()> {
    if version >= 3_051_000 {
        return Ok(());
    }
    let (major, minor, patch) = (
        version / 1_000_000,
        version / 1_000 % 1_000,
        version % 1_000,
    );
    Err(DatabaseError::new(format!(
        "this binary uses SQLite {major}.{minor}.{patch}, with which backups and copies of the database would be corrupt: \
         link SQLite 3.51.0 or newer. For the bundled version, build without LIBSQLITE3_SYS_USE_PKG_CONFIG and without \
         the feature `sqlcipher`"
    )))
}

/// Drop this after all other connections: on Unix, closing any handle of a file ends all locks that the process has on it.
#[derive(Debug)]
pub(crate) struct Wal {
    /// The path of the database.
    pub(super) path: PathBuf,
    /// Locked during a checkpoint.
    connection: Mutex<Connection>,
    /// The database and its WAL, for syncs.
    files: [File; 2],
    /// The same, for copies.
    pub(super) readable: [Mutex<File>; 2],
    frame_len: u64,
    /// Number of copies that are under way. No checkpoint changes the file meanwhile.
    pub(super) copies: AtomicUsize,
    /// Number of those that have not reached the WAL yet.
    pub(super) bulk_copies: AtomicUsize,
    pub(super) is_closed: AtomicBool,
}

/// The numbers of bytes in a WAL.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Fill {
    pub(crate) len: u64,
    /// Those that the database lacks.
    pub(crate) pending: u64,
}

impl Wal {
    /// How long commands wait for the readers of the old WAL.
    const PATIENCE: Duration = Duration::from_millis(50);
    const ATTEMPTS: usize = 10_000;

    /// Also syncs the database: the last process can have left commits in the page cache only.
    pub(crate) fn open(path: &Path) -> Result<Self> {
        let connection = connect(path)?;
        connection.busy_timeout(Self::PATIENCE)?;
        let page_len: u64 = connection.pragma_query_value(None, "page_size", |it| it.get(0))?;
        let open = |path: &Path| File::options().read(true).write(true).open(path);
        let both = || io::Result::Ok([open(path)?, open(&wal_of(path))?]);
        let journal = Self {
            path: path.to_owned(),
            connection: Mutex::new(connection),
            files: both()?,
            readable: both()?.map(Mutex::new),
            frame_len: FRAME_HEADER + page_len,
            copies: AtomicUsize::new(0),
            bulk_copies: AtomicUsize::new(0),
            is_closed: AtomicBool::new(false),
        };
        journal.files.iter().try_for_each(File::sync_data)?;
        Ok(journal)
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

    pub(crate) fn has_copy(&self) -> bool {
        self.copies.load(SeqCst) > 0
    }

    /// Returns whether a copy is under way whose end is not in sight.
    pub(crate) fn has_bulk_copy(&self) -> bool {
        self.bulk_copies.load(SeqCst) > 0
    }

    /// Also waits for the end of a checkpoint.
    pub(crate) fn fill(&self) -> Result<Fill> {
        Ok(self.run(&lock(&self.connection), "NOOP")?)
    }

    /// Copies pages into the database, as far as readers allow it. `None`: a copy is under way.
    pub(crate) fn checkpoint(&self) -> Result<Option<Fill>> {
        let fill = self.unless_copied("PASSIVE")?;
        // SQLite would leave that to the last checkpoint, for which commands wait.
        self.files[0].sync_data()?;
        Ok(fill)
    }

    /// Lets the next transaction begin the WAL anew, if the readers end in time. No transaction must write meanwhile.
    pub(crate) fn restart(&self) -> Result<()> {
        self.unless_copied("RESTART").map(drop)
    }

    /// Moves the commits of an unlinked WAL into the database. Call this after [`close`](Self::close), when no other
    /// connection is left: copies fail anyway then.
    pub(crate) fn rescue_unlinked(&self) -> Result<()> {
        if self.check_linked().is_ok() {
            return Ok(());
        }
        match self.run(&lock(&self.connection), "FULL")?.pending {
            0 => Ok(self.files[0].sync_data()?),
            _ => Err(DatabaseError::new("another process is reading it")),
        }
    }

    /// Lets the copies that are under way fail.
    pub(crate) fn close(&self) {
        self.is_closed.store(true, SeqCst);
    }

    fn unless_copied(&self, mode: &str) -> Result<Option<Fill>> {
        let connection = lock(&self.connection);
        let is_free = !self.has_copy();
        Ok(is_free.then(|| self.run(&connection, mode)).transpose()?)
    }

    fn run(&self, connection: &Connection, mode: &str) -> rusqlite::Result<Fill> {
        let sql = format!("PRAGMA wal_checkpoint({mode})");
        for _ in 0..Self::ATTEMPTS {
            let (_, all, copied): (bool, i64, i64) =
                connection.query_one(&sql, [], |row| row.try_into())?;
            // The numbers are negative if SQLite has looked just during a commit.
            if let (Ok(all), Ok(copied)) = (u64::try_from(all), u64::try_from(copied)) {
                let [len, pending] =
                    [all, all.saturating_sub(copied)].map(|it| it * self.frame_len);
                return Ok(Fill { len, pending });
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
    fn a_library_without_noop_checkpoints_is_refused() {
        let error = check_library(3_050_004).unwrap_err().to_string();
        assert!(error.contains("uses SQLite 3.50.4"), "{error}");
        check_library(3_051_000).unwrap();
    }
}
