//! A copy of a database as it arrives: first the bytes of the file, then those of its WAL.

use std::fs::File;
use std::io::{self, Write as _};
use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use tokio::io::AsyncRead;
use tokio::sync::mpsc::{Receiver, Sender};
use tokio::time::timeout;
use tracing::info;

use super::error::{DatabaseError::Interrupted, Result};
use super::files;
use super::metadata;
use crate::net::frames::{read_frame, read_value};
use crate::storage::data_dir;

/// Most bytes in a frame.
pub(super) const PART: usize = 1 << 20;
/// Stands in the first frame where a snapshot has its index.
pub(super) const DATABASE: u64 = u64::MAX;
/// For each frame.
const PATIENCE: Duration = Duration::from_secs(30);
/// A sync begins after this number of bytes. That of the log can wait behind it.
const UNSYNCED: u64 = 16 << 20;
const PROGRESS: Duration = Duration::from_secs(5);

/// A step of a transfer, from the network to the disk.
#[derive(Debug)]
pub(crate) enum Part {
    /// The length of the file.
    Begin(u64),
    /// The last bytes are empty.
    Bytes(Vec<u8>),
    Failed(io::Error),
}

/// Passes on the frames of another node.
pub(crate) async fn receive(
    from: &mut (impl AsyncRead + Unpin),
    to: &Sender<Part>,
) -> io::Result<()> {
    let (DATABASE, len) = timeout(PATIENCE, read_value(from, PART)).await?? else {
        return Err(io::Error::other(
            "that node has no database: run the same program on all nodes",
        ));
    };
    let mut part = Part::Begin(len);
    loop {
        let is_last = matches!(&part, Part::Bytes(it) if it.is_empty());
        if to.send(part).await.is_err() || is_last {
            return Ok(());
        }
        part = Part::Bytes(timeout(PATIENCE, read_frame(from, PART)).await??);
    }
}

/// Writes the parts as a database, and returns its index.
pub(crate) fn store(mut parts: Receiver<Part>, path: &Path) -> Result<u64> {
    files::remove(path)?;
    let mut arrival = Arrival::create(path)?;
    loop {
        match parts.blocking_recv() {
            Some(Part::Begin(len)) => arrival.expect(len),
            Some(Part::Bytes(bytes)) if arrival.write(&bytes)? => {}
            Some(Part::Bytes(_)) => return arrival.finish(),
            Some(Part::Failed(error)) => return Err(Interrupted(error.to_string())),
            None => return Err(Interrupted("this node stops".into())),
        }
    }
}

/// The files of a copy that is not whole yet.
#[derive(Debug)]
pub(super) struct Arrival {
    path: PathBuf,
    file: File,
    /// Numbers of bytes: in the database without its WAL, and in both files so far.
    len: u64,
    written: u64,
    synced: u64,
    /// The disk writes some bytes while the next ones arrive.
    sync: Option<JoinHandle<io::Result<()>>>,
    shown: Instant,
}

impl Arrival {
    pub(super) fn create(path: &Path) -> io::Result<Self> {
        Ok(Self {
            path: path.to_owned(),
            file: create(path)?,
            len: 0,
            written: 0,
            synced: 0,
            sync: None,
            shown: Instant::now(),
        })
    }

    pub(super) fn expect(&mut self, len: u64) {
        self.len = len;
    }

    /// Takes the next bytes of one of the files. Returns whether more follow.
    pub(super) fn write(&mut self, bytes: &[u8]) -> io::Result<bool> {
        if self.written == self.len && !bytes.is_empty() {
            self.file = create(&files::wal_of(&self.path))?;
        }
        self.file.write_all(bytes)?;
        self.written += bytes.len() as u64;
        if self.written - self.synced >= UNSYNCED {
            self.end_sync()?;
            let (file, len) = (self.file.try_clone()?, self.written);
            let sync = move || file.sync_data().map(|()| uncache(&file, len));
            self.sync = Some(thread::Builder::new().spawn(sync)?);
            self.synced = self.written;
        }
        if self.shown.elapsed() >= PROGRESS {
            self.shown = Instant::now();
            info!(
                megabytes = self.written / 1_000_000,
                of = self.len / 1_000_000,
                "copies a database"
            );
        }
        Ok(!bytes.is_empty())
    }

    /// Leaves one durable file, and returns its index.
    pub(super) fn finish(mut self) -> Result<u64> {
        self.end_sync()?;
        drop(self.file);
        Ok(metadata::applied(&files::settle(&self.path)?)?)
    }

    fn end_sync(&mut self) -> io::Result<()> {
        let result = self.sync.take().map_or(Ok(Ok(())), JoinHandle::join);
        result.unwrap_or_else(|panic| resume_unwind(panic))
    }
}

/// Drops the first bytes of a file from the page cache. The next ones reuse that memory, which is faster, and evict nothing.
fn uncache(file: &File, len: u64) {
    #[cfg(target_os = "linux")]
    let _ = rustix::fs::fadvise(file, 0, len.try_into().ok(), rustix::fs::Advice::DontNeed);
    let _ = (file, len);
}

fn create(path: &Path) -> io::Result<File> {
    data_dir::private_file().create_new(true).open(path)
}
