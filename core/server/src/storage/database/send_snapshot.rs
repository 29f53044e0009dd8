//! [`SnapshotSender`]: reads a copy of a live database, for a peer or a backup.
//!
//! While checkpoints are suspended, no later commit reaches the database file, and the WAL only grows. So the copy consists of
//! raw bytes, read at the speed of the disk. The copy has the state of the moment at which it began: the database file, and the
//! WAL up to its length at that moment.
//!
//! Another process can still checkpoint that part of the WAL, and so change pages of the file while they are read. That is
//! harmless, because the copied WAL overwrites those pages at the receiver. Usually a checkpoint just before the copy has moved
//! all commits into the file, and no WAL is sent.

use std::error::Error as _;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{Arc, Weak};

use tracing::info;

use super::error::{DatabaseError, Result};
use super::files::{self, Files};
use super::purge::purge;
use super::receive_snapshot::StagedCopy;
use super::suspension::Suspension;
use super::wal::{DATABASE, HEADER, WAL, Wal};
use crate::StopKind;
use crate::storage::atomic_file::{rename, temporary};
use crate::storage::data_dir;
use crate::util::lock::lock;

/// The maximum length of a chunk.
pub(super) const MAX_CHUNK: usize = 1 << 20;

/// What a backup does with the remains of deleted rows.
#[derive(Debug, Clone, Copy)]
pub(crate) enum DeletedRows {
    Keep,
    Purge,
}

/// A copy in progress. Checkpoints are suspended from [`begin`](Self::begin) until it is dropped.
#[derive(Debug)]
pub(crate) struct SnapshotSender {
    suspension: Option<Suspension>,
    /// A copy that waits for its receiver does not keep the database open, because Windows cannot replace an open file.
    wal: Weak<Wal>,
    /// The path of the database.
    path: PathBuf,
    database_len: u64,
    /// The number of bytes that the copy needs of the WAL. Can be 0.
    wal_len: u64,
    /// The header of the WAL at the beginning. Empty if `wal_len` is 0.
    wal_header: Vec<u8>,
    /// The number of bytes that were read of both files.
    offset: u64,
}

impl SnapshotSender {
    /// Prepares a copy, which will contain at least the transactions that are committed now.
    pub(crate) fn new(wal: &Arc<Wal>) -> Self {
        Self {
            suspension: None,
            wal: Arc::downgrade(wal),
            path: wal.path.clone(),
            database_len: 0,
            wal_len: 0,
            wal_header: Vec::new(),
            offset: 0,
        }
    }

    /// Writes the copy as a single file, which replaces an existing file only once the copy is complete and verified.
    pub(crate) fn back_up(self, path: &Path, deleted_rows: DeletedRows) -> io::Result<()> {
        if Files::of(self.path.parent().unwrap_or(Path::new(""))).contains(path) {
            return Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                format!(
                    "cannot write a backup to {}, which belongs to the database of this node: choose another path",
                    path.display()
                ),
            ));
        }
        let parent = path.parent().unwrap_or(Path::new(""));
        let new = temporary(parent);
        let staged = StagedCopy::create(&new)?;
        let written = self
            .write(staged)
            .and_then(|()| files::verify(&new, || false))
            .and_then(|()| match deleted_rows {
                DeletedRows::Keep => Ok(()),
                DeletedRows::Purge => purge(&new),
            });
        let written = written.map_err(|error| match error {
            DatabaseError::Damaged(what) => io::Error::new(io::ErrorKind::InvalidData, format!(
                "the copy of this node's database is damaged ({what}), so {} is unchanged: take the backup at another \
                 member, then check the disk of this node and repair its database",
                path.display()
            )),
            other => {
                let source = other.source().and_then(|source| source.downcast_ref());
                let kind = source.map_or(io::ErrorKind::Other, io::Error::kind);
                let failed = |cause: &str| format!("cannot write the backup {}: {cause}", path.display());
                io::Error::new(kind, other.cause().map_text(failed))
            }
        });
        if let Err(error) = written.and_then(|()| rename(&new, path)) {
            let _ = files::remove(&new);
            return Err(error);
        }
        info!(file = %path.display(), "wrote a backup");
        data_dir::sync(parent)
    }

    fn write(mut self, mut staged: StagedCopy) -> Result<()> {
        staged.set_database_len(self.begin()?);
        while staged.write_if_room(&self.next()?)? {}
        drop(self);
        staged.finish().map(drop)
    }

    /// Suspends the checkpoints, and returns the length of the database file.
    pub(super) fn begin(&mut self) -> Result<u64> {
        let wal = self.wal.upgrade().ok_or_else(changed)?;
        let (suspension, size) = wal.suspend_checkpoints()?;
        self.suspension = Some(suspension);
        self.database_len = wal.database_len();
        if size.pending > 0 {
            self.wal_len = HEADER + size.len;
            self.wal_header = read(&wal, WAL, 0, HEADER)?;
        }
        Ok(self.database_len)
    }

    /// Returns the next chunk, which is from one of the two files. At the end, the result is empty.
    pub(super) fn next(&mut self) -> Result<Vec<u8>> {
        let wal = self.wal.upgrade().ok_or_else(changed)?;
        let chunk = match self.offset.checked_sub(self.database_len) {
            None => read(&wal, DATABASE, self.offset, self.database_len),
            Some(offset) => read(&wal, WAL, offset, self.wal_len),
        };
        // These checks follow the read, so the chunk is from before any change.
        if self.lacks_room() {
            return Err(DatabaseError::new(
                StopKind::DiskFull,
                "the WAL has grown too much for this node's disk during the copy: free some space, or reduce the writes",
            ));
        }
        // A WAL that was completely checkpointed just before the copy can restart once. Its header changes then.
        let has_restarted = self.wal_len > 0 && self.wal_header != read(&wal, WAL, 0, HEADER)?;
        // If the pending frames shrink the database, their checkpoint by another process truncates the file.
        let has_shrunk = wal.database_len() < self.database_len;
        if has_restarted || has_shrunk || wal.is_closed.load(SeqCst) {
            return Err(changed());
        }
        let chunk = chunk?;
        self.offset += chunk.len() as u64;
        Ok(chunk)
    }

    /// Returns whether the checkpoints have resumed, which makes this copy fail, because the disk lacks room for the WAL.
    pub(super) fn lacks_room(&self) -> bool {
        self.suspension.as_ref().is_some_and(Suspension::is_lifted)
            && (self.wal.upgrade()).is_some_and(|wal| !wal.is_closed.load(SeqCst))
    }
}

fn changed() -> DatabaseError {
    let text = "the database has changed during the copy: try again";
    DatabaseError::new(StopKind::Other, text)
}

/// Reads up to a chunk of a file, from `start` towards `end`.
fn read(wal: &Wal, file: usize, start: u64, end: u64) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; (end - start).min(MAX_CHUNK as u64) as usize];
    let mut file = lock(&wal.readable[file]);
    file.seek(SeekFrom::Start(start))?;
    file.read_exact(&mut bytes).map(|()| bytes)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rusqlite::Connection;

    use super::*;

    /// A database in which transaction `index` fills two chunks with that number.
    struct Source {
        files: Files,
        tables: Connection,
        wal: Arc<Wal>,
        _dir: tempfile::TempDir,
    }

    impl Source {
        fn new() -> Result<Self> {
            let dir = tempfile::tempdir()?;
            let files = Files::of(dir.path());
            let tables = files.open()?;
            tables.execute_batch("CREATE TABLE raftbare AS SELECT 0 AS applied, NULL AS bytes")?;
            let wal = Arc::new(Wal::open(&files.database())?);
            Ok(Self {
                files,
                tables,
                wal,
                _dir: dir,
            })
        }

        fn write(&self, index: u8) -> Result<()> {
            let sql = "UPDATE raftbare SET applied = ?, bytes = ?";
            self.tables
                .execute(sql, (index, vec![index; 2 * MAX_CHUNK]))?;
            Ok(())
        }

        /// Makes a copy, and tries a transaction and a checkpoint after each chunk. Returns the index and the bytes copied.
        fn copy(&self) -> Result<(u64, u64)> {
            self.copy_during(|| self.wal.checkpoint().map(drop))
        }

        /// Runs a checkpoint of which [`Wal`] knows nothing, as another process does.
        fn outside_checkpoint(&self, mode: &str) -> Result<()> {
            let other = files::connect(&self.files.database())?;
            other.busy_timeout(Duration::ZERO)?;
            Ok(other.query_one(&format!("PRAGMA wal_checkpoint({mode})"), [], |_| Ok(()))?)
        }

        fn reader(&self) -> Result<Connection> {
            let reader = files::connect_to_read(&self.files.database())?;
            reader.execute_batch("BEGIN; SELECT 1 FROM raftbare")?;
            Ok(reader)
        }

        fn copy_during(&self, mut checkpoint: impl FnMut() -> Result<()>) -> Result<(u64, u64)> {
            let mut copy = SnapshotSender::new(&self.wal);
            files::remove(&self.files.staged())?;
            let mut staged = StagedCopy::create(&self.files.staged())?;
            staged.set_database_len(copy.begin()?);
            while staged.write(&copy.next()?)? {
                self.write(100 + (copy.offset >> 20) as u8)?;
                checkpoint()?;
            }
            let index = staged.finish()?;
            let copied = files::connect(&self.files.staged())?;
            let bytes: Vec<u8> =
                copied.query_one("SELECT bytes FROM raftbare", [], |it| it.get(0))?;
            assert!(bytes == vec![index as u8; 2 * MAX_CHUNK], "mixed states");
            Ok((index, copy.offset))
        }
    }

    #[test]
    fn a_copy_has_the_state_at_its_beginning_and_no_wal() -> Result<()> {
        let source = Source::new()?;
        (1..=3).try_for_each(|index| source.write(index))?;
        assert_eq!(source.copy()?, (3, source.wal.database_len()));
        Ok(())
    }

    #[test]
    fn a_copy_has_the_wal_if_a_reader_prevents_the_checkpoint() -> Result<()> {
        let source = Source::new()?;
        source.write(1)?;
        let _reader = source.reader()?;
        source.write(2)?;
        let wal_len = HEADER + source.wal.size()?.len;
        assert_eq!(source.copy()?, (2, source.wal.database_len() + wal_len));
        Ok(())
    }

    #[test]
    fn no_outside_checkpoint_tears_a_copy() -> Result<()> {
        for mode in ["PASSIVE", "FULL", "RESTART", "TRUNCATE"] {
            let source = Source::new()?;
            let checkpoint = || source.outside_checkpoint(mode);
            source.write(1)?;
            assert_eq!(source.copy_during(checkpoint)?.0, 1, "{mode}");

            // A WAL without pending frames can restart during the copy.
            source.write(2)?;
            assert!(source.wal.checkpoint()?.is_some_and(|it| it.pending == 0));
            assert_eq!(source.copy_during(checkpoint)?.0, 2, "{mode}");

            // The end of an older read lets the checkpoint write to the file.
            let mut reader = Some(source.reader()?);
            source.write(3)?;
            let after_read = || {
                drop(reader.take());
                checkpoint()
            };
            assert_eq!(source.copy_during(after_read)?.0, 3, "{mode}");

            // A copy outlives the copy that has suspended the checkpoints.
            let mut first = Some(SnapshotSender::new(&source.wal));
            first.as_mut().unwrap().begin()?;
            source.write(4)?;
            let after_first = || {
                drop(first.take());
                checkpoint()
            };
            assert_eq!(source.copy_during(after_first)?.0, 4, "{mode}");
        }
        Ok(())
    }

    #[test]
    fn a_file_that_an_outside_checkpoint_shortens_is_not_called_damaged() -> Result<()> {
        let source = Source::new()?;
        source.write(1)?;
        let reader = source.reader()?;
        source.wal.checkpoint()?;
        let shrink = "UPDATE raftbare SET bytes = NULL; VACUUM";
        source.tables.execute_batch(shrink)?;
        let mut copy = SnapshotSender::new(&source.wal);
        copy.begin()?;
        drop(reader);
        source.outside_checkpoint("PASSIVE")?;
        let error = copy.next().unwrap_err().to_string();
        assert!(error.ends_with("try again"), "{error}");
        Ok(())
    }

    #[test]
    fn a_copy_fails_once_the_checkpoints_have_resumed() -> Result<()> {
        let source = Source::new()?;
        source.write(1)?;
        let mut copy = SnapshotSender::new(&source.wal);
        copy.begin()?;
        source.write(2)?;
        source.wal.abort_copies();
        assert!(source.wal.checkpoint()?.is_some_and(|it| it.pending == 0));
        let error = copy.next().unwrap_err().into_stop();
        assert_eq!(error.kind(), StopKind::DiskFull);
        // The failed copy neither blocks nor releases the next one.
        let mut next = SnapshotSender::new(&source.wal);
        next.begin()?;
        drop(copy);
        assert!(source.wal.has_copy());
        Ok(())
    }

    /// Sealing needs the only connection to the database. On Windows, so does the removal.
    #[test]
    fn a_waiting_copy_does_not_keep_the_database_open() -> Result<()> {
        let source = Source::new()?;
        source.write(1)?;
        let mut copy = SnapshotSender::new(&source.wal);
        copy.begin()?;
        source.wal.close();
        drop(source.wal);
        source.files.seal(source.tables)?;
        files::remove(&source.files.database())?;
        let error = copy.next().unwrap_err().to_string();
        assert!(error.ends_with("try again"), "{error}");
        Ok(())
    }
}
