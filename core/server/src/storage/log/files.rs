//! [`Directory`]: the file system operations of a store. Tests implement the traits to inject disk faults.

use std::fmt;
use std::fs::{self, File, TryLockError};
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};

use super::StoreError;
use crate::storage::atomic_file;
use crate::storage::data_dir;

/// A flat directory of files, used by one thread.
pub trait Directory: fmt::Debug + Send {
    /// Returns the names of all files.
    fn names(&self) -> io::Result<Vec<String>>;

    /// Opens an existing file for reading and writing.
    fn open(&self, name: &str) -> io::Result<Box<dyn StoreFile>>;

    /// Creates an empty file, replacing any file of that name.
    fn create(&self, name: &str) -> io::Result<Box<dyn StoreFile>>;

    /// Renames a file, replacing any file named `to`.
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;

    /// Removes a file.
    fn remove(&self, name: &str) -> io::Result<()>;

    /// Fsyncs the directory, which makes created, renamed and removed files durable.
    fn sync(&self) -> io::Result<()>;
}

/// An open file, which stays readable after it is removed.
pub trait StoreFile: fmt::Debug + Send {
    /// Returns the length of the file in bytes.
    fn size(&mut self) -> io::Result<u64>;

    /// Fills all of `bytes` from `offset`.
    fn read(&mut self, offset: u64, bytes: &mut [u8]) -> io::Result<()>;

    /// Writes all of `bytes` at `offset`, extending the file if necessary.
    fn write(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()>;

    /// Fsyncs the file's data.
    fn sync(&mut self) -> io::Result<()>;

    /// Asks the kernel to drop the synced pages of this file from its cache. This is only a hint.
    fn evict(&mut self) {}
}

/// A directory of the real file system.
#[derive(Debug)]
pub(crate) struct DiskDirectory {
    path: PathBuf,
    /// Whether fsync is enabled.
    syncs: bool,
    /// The lock file, which stays locked until this value is dropped.
    lock: File,
}

/// The name of the lock file, which keeps a second process out of the store.
pub(super) const LOCK: &str = "lock";

impl DiskDirectory {
    /// Opens and locks a directory. Fails if another process holds the lock.
    ///
    /// Without `syncs`, nothing is fsynced, and a power failure can lose all data.
    pub(crate) fn open(path: &Path, syncs: bool) -> Result<Self, StoreError> {
        let lock = data_dir::private_file()
            .create(true)
            .truncate(false)
            .write(true)
            .open(path.join(LOCK))?;
        match lock.try_lock() {
            Ok(()) => Ok(Self {
                path: path.to_owned(),
                syncs,
                lock,
            }),
            Err(TryLockError::WouldBlock) => Err(StoreError::in_use()),
            Err(TryLockError::Error(error)) => Err(error.into()),
        }
    }

    fn file(&self, file: File) -> Box<dyn StoreFile> {
        let syncs = self.syncs;
        Box::new(DiskFile { file, syncs })
    }
}

impl Drop for DiskDirectory {
    fn drop(&mut self) {
        // Closing is not enough: a child process that another thread is starting holds a copy of the descriptor.
        let _ = self.lock.unlock();
    }
}

impl Directory for DiskDirectory {
    fn names(&self) -> io::Result<Vec<String>> {
        names_in(&self.path)
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn StoreFile>> {
        let mut options = File::options();
        let file = options.read(true).write(true).open(self.path.join(name))?;
        Ok(self.file(file))
    }

    fn create(&self, name: &str) -> io::Result<Box<dyn StoreFile>> {
        let mut options = data_dir::private_file();
        options.read(true).write(true).create(true).truncate(true);
        Ok(self.file(options.open(self.path.join(name))?))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        atomic_file::rename(self.path.join(from), self.path.join(to))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        let path = self.path.join(name);
        // The blocks are freed on the last close, which can be slow. Keep the file open to close it on another thread.
        let open = File::open(&path).ok().filter(|_| cfg!(unix));
        match fs::remove_file(path) {
            // Somebody has deleted the file already, and the store no longer needs it.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            removed => removed?,
        }
        open.into_iter().for_each(data_dir::close_later);
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        match self.syncs {
            true => data_dir::sync(&self.path),
            false => Ok(()),
        }
    }
}

/// A directory that another process may use meanwhile. It takes no lock, and each change fails.
#[cfg(feature = "ctl")]
#[derive(Debug)]
pub(super) struct ReadOnlyDirectory(pub(super) PathBuf);

#[cfg(feature = "ctl")]
impl Directory for ReadOnlyDirectory {
    fn names(&self) -> io::Result<Vec<String>> {
        names_in(&self.0)
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn StoreFile>> {
        let file = File::open(self.0.join(name))?;
        Ok(Box::new(DiskFile { file, syncs: false }))
    }

    fn create(&self, _: &str) -> io::Result<Box<dyn StoreFile>> {
        Err(io::ErrorKind::ReadOnlyFilesystem.into())
    }

    fn rename(&self, _: &str, _: &str) -> io::Result<()> {
        Err(io::ErrorKind::ReadOnlyFilesystem.into())
    }

    fn remove(&self, _: &str) -> io::Result<()> {
        Err(io::ErrorKind::ReadOnlyFilesystem.into())
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }
}

pub(super) fn names_in(dir: &Path) -> io::Result<Vec<String>> {
    let entries = fs::read_dir(dir)?;
    let names = entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    names
        .filter(|name| !matches!(name, Ok(name) if name == LOCK))
        .collect()
}

#[derive(Debug)]
struct DiskFile {
    file: File,
    syncs: bool,
}

impl StoreFile for DiskFile {
    fn size(&mut self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    fn read(&mut self, offset: u64, bytes: &mut [u8]) -> io::Result<()> {
        self.file.seek(SeekFrom::Start(offset))?;
        self.file.read_exact(bytes)
    }

    #[cfg(unix)]
    fn write(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        std::os::unix::fs::FileExt::write_all_at(&self.file, bytes, offset)
    }

    #[cfg(not(unix))]
    fn write(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.file.seek(SeekFrom::Start(offset))?;
        io::Write::write_all(&mut self.file, bytes)
    }

    fn sync(&mut self) -> io::Result<()> {
        match self.syncs {
            true => self.file.sync_data(),
            false => Ok(()),
        }
    }

    #[cfg(target_os = "linux")]
    fn evict(&mut self) {
        if self.syncs {
            let _ = rustix::fs::fadvise(&self.file, 0, None, rustix::fs::Advice::DontNeed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_of_the_descriptor_does_not_keep_the_lock() {
        let dir = tempfile::tempdir().unwrap();
        let open = || DiskDirectory::open(dir.path(), false);
        let _inherited = open().unwrap().lock.try_clone().unwrap();
        assert!(open().is_ok());
    }
}
