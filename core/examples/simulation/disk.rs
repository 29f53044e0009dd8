//! A file for redb that loses its unsynced writes in a crash.

use std::io;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard};

use redb::{BackendError, Database, StorageBackend};

use super::Result;
use super::work::{self, DISK_BYTE_NS, SYNC_NS};

const POWER_FAILURE: &str = "simulated power failure";

#[derive(Debug, Clone, Default)]
pub(crate) struct Disk(Arc<Mutex<Content>>);

#[derive(Debug, Default)]
struct Content {
    written: Vec<u8>,
    synced: Vec<u8>,
    dirty: Vec<Range<usize>>,
    unsynced_bytes: u64,
    syncs: u64,
    fails_to_sync: bool,
}

impl Disk {
    /// Opens a database on the synced bytes. An earlier database can no longer reach them.
    pub(crate) fn boot(&mut self) -> Result<Database> {
        let synced = self.content().synced.clone();
        self.cut_power();
        let content = Content {
            written: synced.clone(),
            synced,
            ..Content::default()
        };
        *self = Self(Arc::new(Mutex::new(content)));
        // With a small cache, work on many rows reaches the disk, and takes time.
        Ok(Database::builder()
            .set_cache_size(2 << 20)
            .create_with_backend(self.clone())?)
    }

    /// Fails all further syncs, so that the node crashes in the middle of a turn. Call this before you drop a crashed node
    /// too, because redb syncs when it closes.
    pub(crate) fn cut_power(&self) {
        self.content().fails_to_sync = true;
    }

    /// Number of syncs since the boot.
    pub(crate) fn syncs(&self) -> u64 {
        self.content().syncs
    }

    fn content(&self) -> MutexGuard<'_, Content> {
        self.0.lock().expect("no panic under the lock")
    }
}

/// Passes on all errors but those of [`Disk::cut_power`].
pub(crate) fn ignore_power_failure(result: Result<()>) -> Result<()> {
    match result {
        Err(error) if error.to_string().contains(POWER_FAILURE) => Ok(()),
        other => other,
    }
}

impl StorageBackend for Disk {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.content().written.len() as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        work::charge(DISK_BYTE_NS.get() * out.len() as u64);
        let content = self.content();
        let bytes = content
            .written
            .get(offset as usize..offset as usize + out.len());
        out.copy_from_slice(bytes.ok_or(io::Error::from(io::ErrorKind::UnexpectedEof))?);
        Ok(())
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        let mut content = self.content();
        let added = content.written.len()..len as usize;
        content.written.resize(len as usize, 0);
        content.dirty.push(added);
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let mut content = self.content();
        let range = offset as usize..offset as usize + data.len();
        content.written[range.clone()].copy_from_slice(data);
        content.dirty.push(range);
        content.unsynced_bytes += data.len() as u64;
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        let content = &mut *self.content();
        if content.fails_to_sync {
            return Err(io::Error::other(POWER_FAILURE).into());
        }
        let len = content.written.len();
        content.synced.resize(len, 0);
        for range in content.dirty.drain(..) {
            let range = range.start..range.end.min(len);
            if !range.is_empty() {
                content.synced[range.clone()].copy_from_slice(&content.written[range]);
            }
        }
        work::charge(SYNC_NS + DISK_BYTE_NS.get() * content.unsynced_bytes);
        content.unsynced_bytes = 0;
        content.syncs += 1;
        Ok(())
    }
}
