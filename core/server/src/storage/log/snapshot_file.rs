//! [`SnapshotFile`]: the file of a snapshot that this node takes, which any thread can write.

use std::io;
use std::sync::Mutex;

use super::StoreFile;
use crate::util::lock::lock;

/// An unfinished snapshot in the store. A batch may install it only after [`finish`](Self::finish).
#[derive(Debug)]
pub struct SnapshotFile {
    file: Mutex<Box<dyn StoreFile>>,
    len: u64,
    /// The number of bytes since the last fsync. Below [`Self::SYNC_BYTES`].
    unsynced: usize,
}

impl SnapshotFile {
    /// An fsync of the log can wait for an fsync of this file, in the device's queue or in the file system's journal. So this
    /// file is fsynced in steps of this size.
    const SYNC_BYTES: usize = 4 << 20;

    pub(super) fn new(empty: Box<dyn StoreFile>) -> Self {
        Self {
            file: Mutex::new(empty),
            len: 0,
            unsynced: 0,
        }
    }

    /// Appends bytes. After an error, the snapshot must be discarded.
    pub fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        let mut file = lock(&self.file);
        file.write(self.len, bytes)?;
        self.len += bytes.len() as u64;
        self.unsynced += bytes.len();
        if self.unsynced >= Self::SYNC_BYTES {
            self.unsynced = 0;
            file.sync()?;
        }
        Ok(())
    }

    pub(crate) fn read(&self, offset: u64, bytes: &mut [u8]) -> io::Result<()> {
        lock(&self.file).read(offset, bytes)
    }

    /// Makes all bytes durable. Also closes the file, because Windows can refuse to rename an open file.
    pub fn finish(self) -> io::Result<()> {
        lock(&self.file).sync()
    }
}
