//! [`Folder`]: the files of a store. Tests have folders of their own, whose disks fail.

use std::fmt;
use std::fs::{self, File, TryLockError};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};

use super::StoreError;
use crate::storage::data_dir;

/// A folder with files. One thread uses it.
pub trait Folder: fmt::Debug + Send {
    /// Returns the names of all files.
    fn names(&self) -> io::Result<Vec<String>>;

    /// Opens a file to read and write it.
    fn open(&self, name: &str) -> io::Result<Box<dyn StoreFile>>;

    /// Makes an empty file. It takes the place of an older one with this name.
    fn create(&self, name: &str) -> io::Result<Box<dyn StoreFile>>;

    /// Gives a file another name. It takes the place of an older one with that name.
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;

    fn remove(&self, name: &str) -> io::Result<()>;

    /// Makes durable which files there are.
    fn sync(&self) -> io::Result<()>;
}

/// An open file. It can be read even after it was removed.
pub trait StoreFile: fmt::Debug + Send {
    fn size(&mut self) -> io::Result<u64>;

    /// Fills all of `bytes` from this place.
    fn read(&mut self, offset: u64, bytes: &mut [u8]) -> io::Result<()>;

    /// Writes all of `bytes` at this place. The file becomes longer if it must.
    fn write(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()>;

    /// Makes durable what was written.
    fn sync(&mut self) -> io::Result<()>;
}

/// A folder on a disk.
#[derive(Debug)]
pub struct DiskFolder {
    path: PathBuf,
    syncs: bool,
    /// Locked as long as this is open.
    _lock: File,
}

/// The file that keeps a second process from the store.
const LOCK: &str = "lock";

impl DiskFolder {
    /// Opens a folder, unless another process has it open. Without `syncs`, a power failure can take everything.
    pub fn open(path: &Path, syncs: bool) -> Result<Self, StoreError> {
        let lock = data_dir::private_file()
            .create(true)
            .truncate(false)
            .write(true)
            .open(path.join(LOCK))?;
        match lock.try_lock() {
            Ok(()) => Ok(Self {
                path: path.to_owned(),
                syncs,
                _lock: lock,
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

impl Folder for DiskFolder {
    fn names(&self) -> io::Result<Vec<String>> {
        let entries = fs::read_dir(&self.path)?;
        let names = entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
        names
            .filter(|name| !matches!(name, Ok(name) if name == LOCK))
            .collect()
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
        fs::rename(self.path.join(from), self.path.join(to))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        let path = self.path.join(name);
        // The space is freed when the file is closed.
        let open = File::open(&path).ok().filter(|_| cfg!(unix));
        fs::remove_file(path)?;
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

    fn write(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.file.seek(SeekFrom::Start(offset))?;
        self.file.write_all(bytes)
    }

    fn sync(&mut self) -> io::Result<()> {
        match self.syncs {
            true => self.file.sync_data(),
            false => Ok(()),
        }
    }
}
