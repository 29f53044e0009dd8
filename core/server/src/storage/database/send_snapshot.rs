//! [`SnapshotSender`]: streams a copy of a live database to a peer or into a backup.
//!
//! While checkpoints are suspended, the database file does not change and the WAL only grows. So both are copied as raw
//! bytes, at the speed of the disk. The WAL comes last, so the copy is nearly current when it ends.

use std::error::Error as _;
use std::fs;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use tokio::io::AsyncWrite;
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use tracing::info;

use super::error::{DatabaseError, Result};
use super::files::{self, Files};
use super::receive_snapshot::{DATABASE_TAG, MAX_CHUNK, StagedCopy};
use super::wal::{HEADER, Wal};
use crate::StopKind;
use crate::net::frames::{write_long, write_value};
use crate::storage::atomic_file::temporary;
use crate::storage::data_dir;
use crate::util::lock::lock;

/// The timeout for each frame. It bounds how long a stuck receiver can block checkpoints.
const FRAME_TIMEOUT: Duration = Duration::from_secs(30);
/// How many times the copy catches up with the growing WAL.
const MAX_ROUNDS: usize = 8;

/// A copy in progress. Checkpoints are suspended until it is dropped.
#[derive(Debug)]
pub(crate) struct SnapshotSender {
    wal: Arc<Wal>,
    /// The header of the WAL. `None` while the database file is being copied.
    header: Option<Vec<u8>>,
    /// The offset of the next byte in the current file. At most `end`.
    offset: u64,
    /// The offset at which the current round ends.
    end: u64,
    /// The number of rounds over the WAL that have begun.
    rounds: usize,
}

impl SnapshotSender {
    /// Starts a copy, which will contain at least the transactions that are committed now.
    pub(crate) fn new(wal: Arc<Wal>) -> Self {
        wal.copies.fetch_add(1, SeqCst);
        wal.bulk_copies.fetch_add(1, SeqCst);
        Self {
            wal,
            header: None,
            offset: 0,
            end: 0,
            rounds: 0,
        }
    }

    /// Sends a frame with the length of the database file, then frames with that file and the WAL, then an empty frame.
    pub(crate) async fn send(self, to: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
        let (mut copy, len) = self.blocking(Self::begin).await?;
        info!(len, "sending the database");
        write_value(to, &(DATABASE_TAG, len), MAX_CHUNK).await?;
        loop {
            let part;
            (copy, part) = copy.blocking(Self::next).await?;
            timeout(FRAME_TIMEOUT, write_long(to, [&[], &part, &[]])).await??;
            if part.is_empty() {
                return Ok(());
            }
        }
    }

    async fn blocking<T: Send + 'static>(
        mut self,
        step: fn(&mut Self) -> Result<T>,
    ) -> io::Result<(Self, T)> {
        let result = spawn_blocking(move || step(&mut self).map(|it| (self, it)));
        result.await?.map_err(io::Error::other)
    }

    /// Writes the copy as a single file, which replaces an existing file only once the copy is complete and verified.
    pub(crate) fn back_up(self, path: &Path) -> io::Result<()> {
        if Files::of(self.wal.path.parent().unwrap_or(Path::new(""))).contains(path) {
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
            .and_then(|()| files::verify(&new, || false));
        let written = written.map_err(|error| match error {
            DatabaseError::Damaged(what) => io::Error::new(io::ErrorKind::InvalidData, format!(
                "the copy of this node's database is damaged ({what}), so {} is unchanged: take the backup at another \
                 member, then check the disk of this node and repair its database",
                path.display()
            )),
            other => {
                let source = other.source().and_then(|it| it.downcast_ref());
                io::Error::new(source.map_or(io::ErrorKind::Other, io::Error::kind), other)
            }
        });
        if let Err(error) = written.and_then(|()| fs::rename(&new, path)) {
            let _ = files::remove(&new);
            return Err(error);
        }
        info!(file = %path.display(), "wrote a backup");
        data_dir::sync(parent)
    }

    fn write(mut self, mut staged: StagedCopy) -> Result<()> {
        staged.set_database_len(self.begin()?);
        while staged.write(&self.next()?)? {}
        drop(self);
        staged.finish().map(drop)
    }

    /// Waits for any running checkpoint, and returns the length of the database file.
    fn begin(&mut self) -> Result<u64> {
        self.wal.size()?;
        self.end = self.wal.database_len();
        Ok(self.end)
    }

    /// Returns the next bytes of one of the two files. At the end, the result is empty.
    fn next(&mut self) -> Result<Vec<u8>> {
        if self.offset == self.end {
            self.begin_round()?;
        }
        let len = (self.end - self.offset).min(MAX_CHUNK as u64);
        let part = self.read(usize::from(self.header.is_some()), self.offset, len)?;
        self.offset += len;
        // A fully checkpointed WAL can restart once, even during a copy. Its header changes then.
        let is_mixed = len == 0 && self.offset > 0 && self.header != Some(self.read(1, 0, HEADER)?);
        match is_mixed || self.wal.is_closed.load(SeqCst) {
            true => Err(DatabaseError::new(
                StopKind::Other,
                "the database has changed during the copy: try again",
            )),
            false => Ok(part),
        }
    }

    fn begin_round(&mut self) -> Result<()> {
        let size = self.wal.size()?;
        // A fully checkpointed WAL is not needed, and the next commit would overwrite it.
        let is_needed = size.pending > 0 || self.header.is_some();
        let len = if is_needed { size.len } else { 0 };
        if self.header.is_none() {
            self.header = Some(self.read(1, 0, len.min(HEADER))?);
            self.wal.bulk_copies.fetch_sub(1, SeqCst);
            (self.offset, self.end) = (0, 0);
        }
        self.rounds += 1;
        if len > 0 && self.rounds <= MAX_ROUNDS {
            // After a short round, the receiver catches up faster from the Raft log.
            let is_short = (HEADER + len).saturating_sub(self.end) < MAX_CHUNK as u64;
            self.rounds = if is_short { MAX_ROUNDS } else { self.rounds };
            self.end = self.end.max(HEADER + len);
        }
        Ok(())
    }

    fn read(&self, file: usize, offset: u64, len: u64) -> io::Result<Vec<u8>> {
        let (mut file, mut bytes) = (lock(&self.wal.readable[file]), vec![0; len as usize]);
        file.seek(SeekFrom::Start(offset))?;
        file.read_exact(&mut bytes).map(|()| bytes)
    }
}

impl Drop for SnapshotSender {
    fn drop(&mut self) {
        self.wal.copies.fetch_sub(1, SeqCst);
        if self.header.is_none() {
            self.wal.bulk_copies.fetch_sub(1, SeqCst);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checkpoint_does_not_change_the_file_under_a_copy() -> Result<()> {
        let dir = tempfile::tempdir()?;
        let files = Files::of(dir.path());
        let tables = files.open()?;
        tables.execute_batch("CREATE TABLE raftbare AS SELECT 0 AS applied, NULL AS bytes")?;
        let wal = Arc::new(Wal::open(&files.database())?);
        let write = |index: u8| {
            let sql = "UPDATE raftbare SET applied = ?, bytes = ?";
            tables.execute(sql, (index, vec![index; 2 * MAX_CHUNK]))?;
            wal.checkpoint()
        };
        write(1)?;

        let mut copy = SnapshotSender::new(wal.clone());
        let mut staged = StagedCopy::create(&files.staged())?;
        staged.set_database_len(copy.begin()?);
        staged.write(&copy.next()?)?;
        write(2)?;
        while staged.write(&copy.next()?)? {}
        assert_eq!(staged.finish()?, 2);
        let copied = files::connect(&files.staged())?;
        let bytes: Vec<u8> = copied.query_one("SELECT bytes FROM raftbare", [], |it| it.get(0))?;
        assert!(bytes == vec![2; 2 * MAX_CHUNK], "the copy mixes two states");
        Ok(())
    }
}
