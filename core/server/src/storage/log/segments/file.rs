//! [`SegmentFile`]: one file of the log. Every append is fsynced here.

use std::ops::Range;

use crate::storage::log::record::{self, HEADER, Record};
use crate::storage::log::{Directory, StoreError, StoreFile};

const PAGE: usize = 4 << 10;
/// A longer write gains little from small folios.
const SMALL_WRITE: usize = 64 << 10;

/// A file that holds a segment, or is free for reuse.
#[derive(Debug)]
pub(super) struct SegmentFile {
    pub(super) name: String,
    file: Box<dyn StoreFile>,
    /// The length of the file, including preallocated space.
    len: usize,
    /// Whether this process has created the file, so that its directory entry needs an fsync.
    pub(super) is_new: bool,
    /// Whether the page cache can hold the free part of the file in large folios. A small write dirties a whole folio, which
    /// takes longer, and for which the kernel charges the process up to 2 MB.
    has_large_folios: bool,
}

impl SegmentFile {
    pub(super) fn open(dir: &dyn Directory, name: String) -> Result<Self, StoreError> {
        let mut file = dir.open(&name)?;
        Ok(Self {
            len: usize::try_from(file.size()?).map_err(StoreError::damaged)?,
            name,
            file,
            is_new: false,
            has_large_folios: true,
        })
    }

    pub(super) fn create(dir: &dyn Directory, name: String) -> Result<Self, StoreError> {
        Ok(Self {
            file: dir.create(&name)?,
            name,
            len: 0,
            is_new: true,
            has_large_folios: false,
        })
    }

    pub(super) fn read(&mut self) -> Result<Vec<u8>, StoreError> {
        let mut bytes = vec![0; self.len];
        self.file.read(0, &mut bytes)?;
        Ok(bytes)
    }

    /// Returns the number of the segment in this file, if the file's first record is valid.
    pub(super) fn number(&mut self) -> Result<Option<u32>, StoreError> {
        let mut bytes = vec![0; HEADER.min(self.len)];
        self.file.read(0, &mut bytes)?;
        let len = record::len_from_header(&bytes).filter(|&len| len <= self.len);
        bytes.resize(len.unwrap_or_default(), 0);
        self.file.read(0, &mut bytes)?;
        Ok(Record::read(&bytes, 0).map(|it| it.chain.segment))
    }

    /// Writes `bytes` at `start`, and fsyncs the file. Pads with zeros to the end of a page, so that the kernel need not
    /// read the page first, or to a multiple of `growth` if the file must grow.
    pub(super) fn write_and_sync(
        &mut self,
        start: usize,
        bytes: &mut Vec<u8>,
        growth: usize,
    ) -> Result<(), StoreError> {
        let page_end = (start + bytes.len()).next_multiple_of(PAGE);
        let end = match page_end > self.len {
            true => page_end.next_multiple_of(growth),
            false => page_end,
        };
        bytes.resize(end - start, 0);
        // A file that is written from its start can be a recycled one.
        self.has_large_folios |= start == 0;
        if bytes.len() <= SMALL_WRITE && std::mem::take(&mut self.has_large_folios) {
            self.file.evict();
        }
        self.has_large_folios |= end > page_end;
        self.file.write(start as u64, bytes)?;
        self.file.sync()?;
        self.len = self.len.max(end);
        Ok(())
    }

    /// Writes the bytes in this range again, unchanged. After a failed fsync, the page cache may count them as clean.
    pub(super) fn rewrite(&mut self, range: Range<usize>) -> Result<(), StoreError> {
        let mut bytes = vec![0; range.end.min(self.len) - range.start];
        self.file.read(range.start as u64, &mut bytes)?;
        Ok(self.file.write(range.start as u64, &bytes)?)
    }

    pub(super) fn sync(&mut self) -> Result<(), StoreError> {
        Ok(self.file.sync()?)
    }
}
