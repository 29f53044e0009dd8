//! Opens and creates the file `node-ID.redb`, and provides a redb backend without fsync.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::ops::Bound;
use std::path::Path;

use redb::backends::FileBackend;
use redb::{BackendError, StorageBackend};

use super::StoreError;
use crate::folder;

/// Opens the file of a store. Returns `None` if the file does not exist.
pub(super) fn open(path: &Path) -> Result<Option<File>, StoreError> {
    let cannot = |error: io::Error| StoreError::other(format!("cannot open it: {error}"));
    // Only "not found" means that there is no store. After any other error, a store may exist but be inaccessible.
    let found = match fs::symlink_metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        found => found.map_err(cannot)?,
    };
    let file = match File::options().read(true).write(true).open(path) {
        Err(error) if error.kind() == ErrorKind::NotFound && found.is_symlink() => {
            let text = "it is a link to a file that is not there: is the volume mounted?";
            return Err(StoreError::other(text));
        }
        file => file.map_err(cannot)?,
    };
    // redb would treat an empty file as a new store.
    if file.metadata().map_err(cannot)?.len() == 0 {
        return Err(StoreError::damaged("the file is empty"));
    }
    Ok(Some(file))
}

/// Creates a file atomically: `fill` writes a temporary file, which is then renamed. A power failure never leaves a partial
/// store.
pub(super) fn create(
    path: &Path,
    fill: impl FnOnce(File) -> Result<(), StoreError>,
) -> Result<(), StoreError> {
    let new = path.with_extension("new");
    let file = folder::private_file()
        .read(true)
        .create(true)
        .truncate(true)
        .open(&new)?;
    fill(file)?;
    fs::rename(&new, path)?;
    let dir = path.parent().unwrap_or(Path::new(""));
    Ok(folder::sync(dir)?)
}

/// A backend that skips fsync, for benchmarks. A power failure can lose all data.
#[derive(Debug)]
pub(super) struct Unsynced(pub(super) FileBackend);

impl StorageBackend for Unsynced {
    fn len(&self) -> io::Result<u64> {
        self.0.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.0.read(offset, out)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.0.set_len(len)
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.0.write(offset, data)
    }

    fn close(&self) -> io::Result<()> {
        self.0.close()
    }

    // Without these, redb would open the file unlocked.

    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.0.try_lock_range(start, end)
    }

    fn try_lock_shared_range(
        &self,
        start: Bound<u64>,
        end: Bound<u64>,
    ) -> Result<bool, BackendError> {
        self.0.try_lock_shared_range(start, end)
    }

    fn lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.0.lock_range(start, end)
    }

    fn lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.0.lock_shared_range(start, end)
    }

    fn unlock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.0.unlock_range(start, end)
    }

    fn query_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.0.query_lock_range(start, end)
    }
}
