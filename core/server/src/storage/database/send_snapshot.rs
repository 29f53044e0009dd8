//! [`SnapshotSender`]: a copy of a running database, for another node or a backup.
//!
//! Without checkpoints, the file stays as it is, and the WAL only grows. So both are copied as bytes, at the speed of the
//! disk. The WAL comes last, and brings the copy close to the present.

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
use super::receive_snapshot::{Arrival, DATABASE, PART};
use super::wal::{HEADER, Wal};
use crate::net::frames::{write_long, write_value};
use crate::storage::atomic_file::temporary;
use crate::storage::data_dir;
use crate::util::lock::lock;

/// For each frame. Checkpoints wait for a receiver that is stuck.
const PATIENCE: Duration = Duration::from_secs(30);
/// How often the copy goes on to the new end of the WAL.
const ROUNDS: usize = 8;

#[derive(Debug)]
pub(crate) struct SnapshotSender {
    journal: Arc<Wal>,
    /// The header of the WAL, once the copy has reached it.
    header: Option<Vec<u8>>,
    /// The next byte in the present file, and the end of this round.
    offset: u64,
    end: u64,
    rounds: usize,
}

impl SnapshotSender {
    /// The copy has at least the transactions that are committed now.
    pub(crate) fn new(journal: Arc<Wal>) -> Self {
        journal.copies.fetch_add(1, SeqCst);
        journal.bulk_copies.fetch_add(1, SeqCst);
        Self {
            journal,
            header: None,
            offset: 0,
            end: 0,
            rounds: 0,
        }
    }

    /// Sends a frame with the length of the file, frames with the file and the WAL, and an empty one.
    pub(crate) async fn send(self, to: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
        let (mut copy, len) = self.blocking(Self::begin).await?;
        info!(len, "sends its database");
        write_value(to, &(DATABASE, len), PART).await?;
        loop {
            let part;
            (copy, part) = copy.blocking(Self::next).await?;
            timeout(PATIENCE, write_long(to, [&[], &part, &[]])).await??;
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

    /// Writes the copy as one file, which replaces an older one only when it is whole and intact.
    pub(crate) fn back_up(self, path: &Path) -> io::Result<()> {
        if Files::of(self.journal.path.parent().unwrap_or(Path::new(""))).contains(path) {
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
        let arrival = Arrival::create(&new)?;
        let written = self
            .write(arrival)
            .and_then(|()| files::verify(&new, || false));
        let written = written.map_err(|error| match error {
            DatabaseError::Damaged(what) => io::Error::other(format!(
                "the copy of this node's database is damaged ({what}), so {} is unchanged: take the backup at another \
                 member, then check the disk of this node and repair its database",
                path.display()
            )),
            other => io::Error::other(other),
        });
        if let Err(error) = written.and_then(|()| fs::rename(&new, path)) {
            let _ = files::remove(&new);
            return Err(error);
        }
        info!(file = %path.display(), "has written a backup");
        data_dir::sync(parent)
    }

    fn write(mut self, mut arrival: Arrival) -> Result<()> {
        arrival.expect(self.begin()?);
        while arrival.write(&self.next()?)? {}
        drop(self);
        arrival.finish().map(drop)
    }

    /// Returns the length of the file.
    fn begin(&mut self) -> Result<u64> {
        self.journal.fill()?;
        self.end = self.journal.database_len();
        Ok(self.end)
    }

    /// Returns the next bytes of one of the two files. At the end, the result is empty.
    fn next(&mut self) -> Result<Vec<u8>> {
        if self.offset == self.end {
            self.begin_round()?;
        }
        let len = (self.end - self.offset).min(PART as u64);
        let part = self.read(usize::from(self.header.is_some()), self.offset, len)?;
        self.offset += len;
        // A WAL whose pages are all in the file can begin anew, once.
        let is_mixed = len == 0 && self.offset > 0 && self.header != Some(self.read(1, 0, HEADER)?);
        match is_mixed || self.journal.is_closed.load(SeqCst) {
            true => Err(DatabaseError::new(
                "the database has changed during the copy: try again",
            )),
            false => Ok(part),
        }
    }

    fn begin_round(&mut self) -> Result<()> {
        let fill = self.journal.fill()?;
        // If the file has all pages, the WAL is not needed, and the next commit would overwrite it.
        let is_needed = fill.pending > 0 || self.header.is_some();
        let len = if is_needed { fill.len } else { 0 };
        if self.header.is_none() {
            self.header = Some(self.read(1, 0, len.min(HEADER))?);
            self.journal.bulk_copies.fetch_sub(1, SeqCst);
            (self.offset, self.end) = (0, 0);
        }
        self.rounds += 1;
        if len > 0 && self.rounds <= ROUNDS {
            // After a short round, the log is the faster way.
            let is_short = (HEADER + len).saturating_sub(self.end) < PART as u64;
            self.rounds = if is_short { ROUNDS } else { self.rounds };
            self.end = self.end.max(HEADER + len);
        }
        Ok(())
    }

    fn read(&self, file: usize, offset: u64, len: u64) -> io::Result<Vec<u8>> {
        let (mut file, mut bytes) = (lock(&self.journal.readable[file]), vec![0; len as usize]);
        file.seek(SeekFrom::Start(offset))?;
        file.read_exact(&mut bytes).map(|()| bytes)
    }
}

impl Drop for SnapshotSender {
    fn drop(&mut self) {
        self.journal.copies.fetch_sub(1, SeqCst);
        if self.header.is_none() {
            self.journal.bulk_copies.fetch_sub(1, SeqCst);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checkpoint_does_not_change_the_file_under_a_copy() -> Result<()> {
        let folder = tempfile::tempdir()?;
        let files = Files::of(folder.path());
        let tables = files.open()?;
        tables.execute_batch("CREATE TABLE raftbare AS SELECT 0 AS applied, NULL AS bytes")?;
        let journal = Arc::new(Wal::open(&files.database())?);
        let write = |index: u8| {
            let sql = "UPDATE raftbare SET applied = ?, bytes = ?";
            tables.execute(sql, (index, vec![index; 2 * PART]))?;
            journal.checkpoint()
        };
        write(1)?;

        let mut copy = SnapshotSender::new(journal.clone());
        let mut arrival = Arrival::create(&files.staged())?;
        arrival.expect(copy.begin()?);
        arrival.write(&copy.next()?)?;
        write(2)?;
        while arrival.write(&copy.next()?)? {}
        assert_eq!(arrival.finish()?, 2);
        let copied = files::connect(&files.staged())?;
        let bytes: Vec<u8> = copied.query_one("SELECT bytes FROM raftbare", [], |it| it.get(0))?;
        assert!(bytes == vec![2; 2 * PART], "the copy mixes two states");
        Ok(())
    }
}
