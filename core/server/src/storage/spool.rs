//! [`Spool`]: the bytes of a state on their way between threads, without a third copy in memory.

use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write};
use std::path::Path;
use std::sync::Arc;

use super::atomic_file::temporary;
use super::data_dir;
use crate::util::checksum::Hasher;

/// Bytes that are first written, then read. Most of them are in a file without a name, which is never synced.
#[derive(Debug)]
pub(crate) struct Spool {
    folder: Arc<Path>,
    file: Option<File>,
    /// Number of bytes in the file, and their checksum.
    filed: u64,
    hasher: Hasher,
    /// The bytes after those.
    rest: Vec<u8>,
}

impl Spool {
    /// Number of bytes that are moved at once.
    pub(crate) const PART: usize = 1 << 18;

    pub(crate) fn new(folder: Arc<Path>) -> Self {
        Self {
            folder,
            file: None,
            filed: 0,
            hasher: Hasher::new(),
            rest: Vec::new(),
        }
    }

    pub(crate) fn len(&self) -> u64 {
        self.filed + self.rest.len() as u64
    }

    pub(crate) fn checksum(&self) -> u32 {
        let mut hasher = self.hasher.clone();
        hasher.update(&self.rest);
        hasher.finalize()
    }

    /// Returns the next bytes from this offset on. At the end, the result is empty.
    pub(crate) fn part(&self, offset: u64) -> io::Result<Vec<u8>> {
        self.read(offset, Self::PART)
    }

    /// As [`part`](Self::part), with a higher limit.
    pub(crate) fn read(&self, offset: u64, max: usize) -> io::Result<Vec<u8>> {
        let Some(mut file) = self.file.as_ref().filter(|_| offset < self.filed) else {
            let start = usize::try_from(offset - self.filed).unwrap_or(usize::MAX);
            return Ok(self.rest.get(start..).unwrap_or_default().to_vec());
        };
        let mut part = vec![0; (self.filed - offset).min(max as u64) as usize];
        file.seek(SeekFrom::Start(offset))?;
        file.read_exact(&mut part).map(|()| part)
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

    fn spill(&mut self) -> io::Result<()> {
        let file = match &mut self.file {
            Some(file) => file,
            none => {
                let path = temporary(&self.folder);
                let file = data_dir::private_file()
                    .read(true)
                    .create_new(true)
                    .open(&path)?;
                fs::remove_file(path)?;
                none.insert(file)
            }
        };
        file.write_all(&self.rest)?;
        self.hasher.update(&self.rest);
        self.filed += self.rest.len() as u64;
        self.rest.clear();
        Ok(())
    }
}

impl Write for Spool {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.rest.len() == Self::PART {
            self.spill()?;
        }
        let len = bytes.len().min(Self::PART - self.rest.len());
        self.rest.extend_from_slice(&bytes[..len]);
        Ok(len)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for Spool {
    fn drop(&mut self) {
        self.file.take().into_iter().for_each(data_dir::close_later);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::util::checksum::checksum;

    #[test]
    fn bytes_come_back_and_leave_no_file() {
        let folder = tempfile::tempdir().unwrap();
        for len in [0, 1, Spool::PART, Spool::PART + 1, 3 * Spool::PART] {
            let bytes: Vec<u8> = (0..251).cycle().take(len).collect();
            let (mut spool, mut back) = (Spool::new(folder.path().into()), Vec::new());
            spool.write_all(&bytes).unwrap();
            spool.copy_to(&mut back).unwrap();
            assert!(back == bytes && spool.checksum() == checksum(&bytes));
            assert!(spool.rest.len() <= Spool::PART);
            assert!(cfg!(windows) || fs::read_dir(&folder).unwrap().next().is_none());
        }
    }
}
