//! [`Spool`]: passes an encoded state between threads without a third copy of the state in memory.

use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write};
use std::path::Path;
use std::sync::Arc;

use super::atomic_file::temporary;
use super::data_dir;
use super::log::{SnapshotFile, Store, StoreError};
use crate::util::checksum::Hasher;

/// A buffer that only grows, and is read at any offset. All but its tail spills to a file.
#[derive(Debug)]
pub(crate) struct Spool {
    file: SpillFile,
    /// The number of bytes in the file.
    spilled: u64,
    /// The checksum of the bytes in the file.
    hasher: Hasher,
    /// The bytes that follow the file's content. At most [`Self::PART`] bytes.
    tail: Vec<u8>,
}

#[derive(Debug)]
enum SpillFile {
    Temporary(TemporaryFile),
    /// The file that the store installs, so that a snapshot is written only once.
    Snapshot(SnapshotFile),
}

impl Spool {
    /// The number of bytes that are spilled or read in one step.
    pub(crate) const PART: usize = 1 << 18;

    /// Returns a spool with a temporary file in `dir`.
    pub(crate) fn new(dir: Arc<Path>) -> Self {
        Self::with_file(SpillFile::Temporary(TemporaryFile { dir, file: None }))
    }

    /// Returns a spool that fills this empty file of the store.
    pub(crate) fn in_store(file: SnapshotFile) -> Self {
        Self::with_file(SpillFile::Snapshot(file))
    }

    fn with_file(file: SpillFile) -> Self {
        Self {
            file,
            spilled: 0,
            hasher: Hasher::new(),
            tail: Vec::new(),
        }
    }

    pub(crate) fn len(&self) -> u64 {
        self.spilled + self.tail.len() as u64
    }

    pub(crate) fn checksum(&self) -> u32 {
        let mut hasher = self.hasher.clone();
        hasher.update(&self.tail);
        hasher.finalize()
    }

    /// Returns up to [`Self::PART`] bytes from `offset`. The result is empty at the end.
    pub(crate) fn part(&self, offset: u64) -> io::Result<Vec<u8>> {
        self.read(offset, Self::PART)
    }

    /// Like [`part`](Self::part), but reads up to `max` bytes from the file.
    pub(crate) fn read(&self, offset: u64, max: usize) -> io::Result<Vec<u8>> {
        if offset >= self.spilled {
            let start = usize::try_from(offset - self.spilled).unwrap_or(usize::MAX);
            return Ok(self.tail.get(start..).unwrap_or_default().to_vec());
        }
        let mut part = vec![0; (self.spilled - offset).min(max as u64) as usize];
        match &self.file {
            SpillFile::Temporary(file) => file.read(offset, &mut part)?,
            SpillFile::Snapshot(file) => file.read(offset, &mut part)?,
        }
        Ok(part)
    }

    pub(crate) fn copy_to(&self, to: &mut impl Write) -> io::Result<()> {
        let mut offset = 0;
        while offset < self.len() {
            let part = self.part(offset)?;
            to.write_all(&part)?;
            offset += part.len() as u64;
        }
        Ok(())
    }

    /// Makes the bytes the store's own snapshot, durably. Only a spool [in the store](Self::in_store) may be large, because any
    /// other is copied in one step.
    pub(crate) fn finish_in(self, store: &mut dyn Store) -> Result<(), StoreError> {
        let SpillFile::Snapshot(mut file) = self.file else {
            let mut bytes = Vec::new();
            self.copy_to(&mut bytes)?;
            return store.save_own_snapshot(&bytes);
        };
        file.append(&self.tail)?;
        Ok(file.finish()?)
    }

    fn spill(&mut self) -> io::Result<()> {
        match &mut self.file {
            SpillFile::Temporary(file) => file.write(self.spilled, &self.tail)?,
            SpillFile::Snapshot(file) => file.append(&self.tail)?,
        }
        self.hasher.update(&self.tail);
        self.spilled += self.tail.len() as u64;
        self.tail.clear();
        Ok(())
    }
}

impl Write for Spool {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.tail.len() == Self::PART {
            self.spill()?;
        }
        let len = bytes.len().min(Self::PART - self.tail.len());
        self.tail.extend_from_slice(&bytes[..len]);
        Ok(len)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// An unlinked file, which is never fsynced.
#[derive(Debug)]
struct TemporaryFile {
    dir: Arc<Path>,
    /// `None` until the first write.
    file: Option<File>,
}

impl TemporaryFile {
    fn read(&self, offset: u64, bytes: &mut [u8]) -> io::Result<()> {
        let mut file = self.file.as_ref().ok_or(io::ErrorKind::UnexpectedEof)?;
        file.seek(SeekFrom::Start(offset))?;
        file.read_exact(bytes)
    }

    fn write(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let file = match &mut self.file {
            Some(file) => file,
            none => {
                let path = temporary(&self.dir);
                let file = data_dir::private_file()
                    .read(true)
                    .create_new(true)
                    .open(&path)?;
                fs::remove_file(path)?;
                none.insert(file)
            }
        };
        file.seek(SeekFrom::Start(offset))?;
        file.write_all(bytes)
    }
}

impl Drop for TemporaryFile {
    fn drop(&mut self) {
        self.file.take().into_iter().for_each(data_dir::close_later);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::util::checksum::checksum;

    #[test]
    fn spooled_bytes_are_read_back_and_leave_no_file() {
        let dir = tempfile::tempdir().unwrap();
        for len in [0, 1, Spool::PART, Spool::PART + 1, 3 * Spool::PART] {
            let bytes: Vec<u8> = (0..251).cycle().take(len).collect();
            let (mut spool, mut back) = (Spool::new(dir.path().into()), Vec::new());
            spool.write_all(&bytes).unwrap();
            spool.copy_to(&mut back).unwrap();
            assert!(back == bytes && spool.checksum() == checksum(&bytes));
            assert!(spool.tail.len() <= Spool::PART);
            assert!(cfg!(windows) || fs::read_dir(&dir).unwrap().next().is_none());
        }
    }
}
