//! [`Segments`]: an append-only log of records in recycled segment files.
//!
//! Overwriting allocated blocks needs only a cheap fsync, without a metadata update. So a file is preallocated with zeros in
//! large steps, and is reused once log compaction has made its records obsolete.

use std::collections::{BTreeMap, VecDeque};
use std::mem;
use std::ops::Range;

use super::StoreError;
use super::files::Directory;
use super::record::{self, Chain, HEADER};

mod file;
mod marker;
mod scan;
#[cfg(test)]
mod tests;

use file::SegmentFile;
use marker::NewestMarker;
use scan::{expect_end, expect_not_truncated, first_needed, next};

/// The prefix of the segment files' names. A recycled file keeps its name, so the suffix need not be its segment number.
pub(super) const FILE_PREFIX: &str = "log-";
/// The most free files that are kept for reuse.
const MAX_FREE: usize = 4;

/// The sizes of segment files, in bytes. Tests use small sizes.
#[derive(Debug, Clone, Copy)]
pub struct Sizes {
    /// The maximum length of a segment. Only a segment's first record can exceed it.
    pub segment: usize,
    /// The step in which a file is preallocated.
    pub growth: usize,
}

impl Default for Sizes {
    fn default() -> Self {
        Self {
            segment: 16 << 20,
            growth: 1 << 20,
        }
    }
}

/// The log of a store.
#[derive(Debug)]
pub(super) struct Segments {
    sizes: Sizes,
    /// The live segments, oldest first, with consecutive numbers. Records are appended to the last segment.
    used: VecDeque<Segment>,
    /// The files that can be reused.
    free: Vec<SegmentFile>,
    /// The byte range of the last record in the last segment.
    tail: Range<usize>,
    /// The checksum of the last record.
    last_checksum: u32,
    /// The evidence of the last segment, in case its file is lost.
    marker: NewestMarker,
    /// Whether the next record begins a segment, even if the last one has room.
    is_ended: bool,
}

#[derive(Debug)]
struct Segment {
    number: u32,
    /// The highest key in the segment. The segment is obsolete once a snapshot covers this key.
    highest: u64,
    file: SegmentFile,
}

/// The keys that a record adds to the log and drops from it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Keys {
    /// The highest key in the record.
    pub(super) highest: u64,
    /// The highest key that the snapshot covers.
    pub(super) dropped: u64,
}

impl Segments {
    /// Returns an empty log. The first append creates the first file.
    pub(super) fn new(sizes: Sizes) -> Self {
        Self {
            sizes,
            used: VecDeque::new(),
            free: Vec::new(),
            tail: 0..0,
            last_checksum: 0,
            marker: NewestMarker::default(),
            is_ended: false,
        }
    }

    /// Opens an existing log. `read` gets the content of each record in order, and returns the highest key in that record.
    pub(super) fn open(
        dir: &dyn Directory,
        sizes: Sizes,
        mut read: impl FnMut(&[u8]) -> Result<u64, StoreError>,
    ) -> Result<Self, StoreError> {
        let (mut files, mut free) = (BTreeMap::new(), Vec::new());
        let names = dir.names()?;
        let marker = NewestMarker::find(&names);
        for name in names.into_iter().filter(|it| it.starts_with(FILE_PREFIX)) {
            let mut file = SegmentFile::open(dir, name)?;
            match file.number()? {
                Some(number) => drop(files.insert(number, file)),
                None => free.push(file),
            }
        }
        if files.is_empty() && free.is_empty() {
            return Err(StoreError::missing("the log"));
        }
        let newest = files.last_entry();
        let mut newest =
            newest.ok_or_else(|| StoreError::damaged("the log has no valid segment"))?;
        let last = *newest.key();
        let first = first_needed(&newest.get_mut().read()?, last);
        for file in &mut free {
            // A file without a valid first record must be a torn start of the next segment, and not corruption.
            expect_end(&file.read()?, 0, last.wrapping_add(1))?;
        }
        if last < marker.segment() {
            return Err(StoreError::missing("the newest file of the log"));
        }
        let needed = files.split_off(&first);
        free.extend(files.into_values());

        let mut segments = Self::new(sizes);
        segments.free = free;
        segments.marker = marker;
        let mut previous = None;
        for (expected, (number, mut file)) in (first..).zip(needed) {
            let bytes = file.read()?;
            let (mut end, mut highest) = (0, 0);
            while let Some(record) = next(&bytes, end, number, previous) {
                highest = read(record.content)?.max(highest);
                segments.tail = end..record.end;
                (end, previous) = (record.end, Some(record.checksum));
            }
            if number != expected {
                return Err(StoreError::missing("a file of the log"));
            }
            if end == 0 {
                return Err(StoreError::damaged("a part of the log is missing"));
            }
            expect_end(&bytes, end, number)?;
            if number == last {
                expect_not_truncated(&bytes, &segments.tail, number, sizes.growth)?;
            }
            segments.used.push_back(Segment {
                number,
                highest,
                file,
            });
        }
        segments.last_checksum = previous.unwrap_or_default();
        Ok(segments)
    }

    /// Makes all records durable that `open` has read, because the previous process may have been killed before its fsync.
    ///
    /// After a failed fsync, the page cache can still serve the last record, but no longer counts it as dirty. So that record
    /// is written again.
    pub(super) fn make_durable(&mut self, dir: &dyn Directory) -> Result<(), StoreError> {
        if let Some(last) = self.used.back_mut() {
            last.file.rewrite(self.tail.clone())?;
        }
        self.used.iter_mut().try_for_each(|it| it.file.sync())?;
        dir.sync()?;
        self.advance_marker(dir)
    }

    /// Appends a record that was prepared with [`record::begin`], and fsyncs it. If the record starts a new segment, `head`
    /// is inserted before its content: the rows that must outlive the earlier segments.
    pub(super) fn append(
        &mut self,
        dir: &dyn Directory,
        head: &[u8],
        record: &mut Vec<u8>,
        keys: Keys,
    ) -> Result<(), StoreError> {
        let is_full = record::end_of(self.tail.end, record.len()) > self.sizes.segment;
        let is_new_segment = mem::take(&mut self.is_ended) || is_full || self.used.is_empty();
        let mut next = match is_new_segment {
            true => Some(self.begin_segment(dir)?),
            false => None,
        };
        // The segment that gets this record is never dropped.
        let old = self.used.len() - usize::from(next.is_none());
        let old = self.used.iter().take(old);
        let dropped = old.take_while(|it| it.highest <= keys.dropped).count();

        let start = if is_new_segment { 0 } else { self.tail.end };
        if is_new_segment {
            record.splice(HEADER..HEADER, head.iter().copied());
        }
        let first_needed = self.used.get(dropped).or(next.as_ref());
        let first_segment = first_needed.map_or(0, |it| it.number);
        let segment = next.as_mut().or(self.used.back_mut());
        let segment = segment.ok_or_else(|| StoreError::damaged("the log has no segment"))?;
        let chain = Chain {
            segment: segment.number,
            first_segment,
            previous: self.last_checksum,
        };
        let end = record::end_of(start, record.len());
        let checksum = record::finish(start, chain, record);
        segment
            .file
            .write_and_sync(start, record, self.sizes.growth)?;
        if next.as_ref().is_some_and(|it| it.file.is_new) {
            dir.sync()?;
        }

        // The record names the first live segment. Now that the record is durable, older segments can be recycled.
        self.tail = start..end;
        self.last_checksum = checksum;
        self.used.extend(next);
        let dropped = self.used.drain(..dropped).map(|it| it.file);
        self.free.extend(dropped);
        if let Some(last) = self.used.back_mut() {
            last.highest = last.highest.max(keys.highest);
        }
        self.advance_marker(dir)
    }

    /// Marks the last segment as the newest. Its first record must be durable.
    fn advance_marker(&mut self, dir: &dyn Directory) -> Result<(), StoreError> {
        if let Some(last) = self.used.back() {
            self.marker.advance(dir, last.number)?;
        }
        Ok(())
    }

    fn begin_segment(&mut self, dir: &dyn Directory) -> Result<Segment, StoreError> {
        let number = self.used.back().map_or(1, |it| it.number.wrapping_add(1));
        let file = match self.free.pop() {
            Some(file) => file,
            None => SegmentFile::create(dir, format!("{FILE_PREFIX}{number}"))?,
        };
        Ok(Segment {
            number,
            highest: 0,
            file,
        })
    }

    /// Makes the next record begin a segment.
    pub(super) fn end_segment(&mut self) {
        self.is_ended = true;
    }

    /// Removes all files that are kept for reuse.
    pub(super) fn remove_free(&mut self, dir: &dyn Directory) -> Result<(), StoreError> {
        let mut files = self.free.drain(..);
        Ok(files.try_for_each(|file| dir.remove(&file.name))?)
    }

    /// Removes one file if too many are free. Returns whether a file was removed.
    pub(super) fn clean(&mut self, dir: &dyn Directory) -> Result<bool, StoreError> {
        let file = match self.free.len() > MAX_FREE {
            true => self.free.pop(),
            false => None,
        };
        file.map_or(Ok(false), |file| {
            Ok(dir.remove(&file.name).map(|()| true)?)
        })
    }
}
