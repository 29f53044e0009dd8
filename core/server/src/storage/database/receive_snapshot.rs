//! Stores a copy of a database: first the bytes of the database file, then the bytes of its WAL.

use std::fs::File;
use std::io::{self, Write as _};
use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use tokio::sync::mpsc::Receiver;
use tracing::info;

use super::error::{DatabaseError::Interrupted, Result};
use super::files;
use super::metadata;
use crate::storage::data_dir;
use crate::util::free_space;

/// An fsync starts after this many bytes. The limit is low, because the Raft log's fsync can queue behind this fsync.
const MAX_UNSYNCED: u64 = 16 << 20;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// A message from the network task to the thread that writes the copy.
#[derive(Debug)]
pub(crate) enum Part {
    /// The transfer begins, with the length of the database file.
    Begin(u64),
    /// The next chunk. An empty chunk ends the copy.
    Bytes(Vec<u8>),
    Failed(io::Error),
}

/// Writes the parts to `path` as a database, and returns its applied index.
pub(crate) fn store(mut parts: Receiver<Part>, path: &Path) -> Result<u64> {
    files::remove(path)?;
    let mut staged = StagedCopy::create(path)?;
    loop {
        match parts.blocking_recv() {
            Some(Part::Begin(len)) => staged.set_database_len(len),
            Some(Part::Bytes(bytes)) if staged.write(&bytes)? => {}
            Some(Part::Bytes(_)) => return staged.finish(),
            Some(Part::Failed(error)) => return Err(Interrupted(error.to_string())),
            None => return Err(Interrupted("the transfer has ended".into())),
        }
    }
}

/// The files of an incomplete copy.
#[derive(Debug)]
pub(crate) struct StagedCopy {
    path: PathBuf,
    /// The file that is being written: first the database, then its WAL.
    file: File,
    /// The length of the database file without its WAL.
    len: u64,
    /// The number of bytes that were written to both files.
    written: u64,
    /// The value of `written` when the last fsync started.
    synced: u64,
    /// The running fsync, which overlaps with receiving the next bytes.
    sync: Option<JoinHandle<io::Result<()>>>,
    last_report: Instant,
}

impl StagedCopy {
    pub(crate) fn create(path: &Path) -> io::Result<Self> {
        Ok(Self {
            path: path.to_owned(),
            file: create(path)?,
            len: 0,
            written: 0,
            synced: 0,
            sync: None,
            last_report: Instant::now(),
        })
    }

    pub(crate) fn set_database_len(&mut self, len: u64) {
        self.len = len;
    }

    /// As [`write`](Self::write), but fails unless the rest of the copy fits on the disk. Each chunk is checked, because a node's
    /// files can grow on the same disk.
    pub(crate) fn write_if_room(&mut self, bytes: &[u8]) -> io::Result<bool> {
        let needed = match self.written.checked_sub(self.len) {
            None => self.len - self.written,
            // The merge can append each page of the WAL to the database file.
            Some(wal_len) => wal_len + bytes.len() as u64,
        };
        free_space::check_disk(&self.path, needed)?;
        self.write(bytes)
    }

    /// Writes the next chunk, which must not span both files. Returns whether more chunks follow.
    pub(crate) fn write(&mut self, bytes: &[u8]) -> io::Result<bool> {
        if self.written == self.len && !bytes.is_empty() {
            self.file = create(&files::wal_of(&self.path))?;
        }
        self.file.write_all(bytes)?;
        self.written += bytes.len() as u64;
        if self.written - self.synced >= MAX_UNSYNCED {
            self.wait_for_sync()?;
            let file = self.file.try_clone()?;
            self.sync = Some(thread::Builder::new().spawn(move || file.sync_data())?);
            self.synced = self.written;
        }
        if self.last_report.elapsed() >= PROGRESS_INTERVAL {
            self.last_report = Instant::now();
            info!(
                megabytes = self.written / 1_000_000,
                of = self.len / 1_000_000,
                "copying a database"
            );
        }
        Ok(!bytes.is_empty())
    }

    /// Merges the copy into one durable file, and returns its applied index.
    pub(crate) fn finish(mut self) -> Result<u64> {
        self.wait_for_sync()?;
        drop(self.file);
        Ok(metadata::applied(&files::settle(&self.path)?)?)
    }

    fn wait_for_sync(&mut self) -> io::Result<()> {
        let result = self.sync.take().map_or(Ok(Ok(())), JoinHandle::join);
        result.unwrap_or_else(|panic| resume_unwind(panic))
    }
}

fn create(path: &Path) -> io::Result<File> {
    data_dir::private_file().create_new(true).open(path)
}
