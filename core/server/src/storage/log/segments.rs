//! [`Segments`]: a log of records in files that are used again and again.
//!
//! A write into a part of a file that exists already is durable after one small sync. So a file grows by many zeros at a time,
//! and when its records are no longer needed, new ones take their place.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use super::StoreError;
use super::files::Folder;
use super::record::{self, HEADER, Links};

mod file;
mod scan;
#[cfg(test)]
mod tests;

use file::SegmentFile;
use scan::{expect_end, expect_not_truncated, first_needed, next};

/// The beginning of the names of the files.
const NAME: &str = "log-";
/// Most files that wait for their next use.
const MAX_FREE: usize = 4;

/// Numbers of bytes. Tests use small ones.
#[derive(Debug, Clone, Copy)]
pub struct Sizes {
    /// A segment ends before a record that would make it longer than this, unless it is the first.
    pub segment: usize,
    /// A file grows by this.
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
    /// From the first that is needed to the one that grows.
    used: VecDeque<Segment>,
    free: Vec<SegmentFile>,
    /// The place of the last record in the last file.
    newest: Range<usize>,
    /// The checksum of the last record.
    last: u32,
}

#[derive(Debug)]
struct Segment {
    number: u32,
    /// The highest key in it.
    highest: u64,
    file: SegmentFile,
}

/// The keys that a record adds to the log and drops from it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Keys {
    /// The highest one in the record.
    pub(super) highest: u64,
    /// The last one that is no longer needed.
    pub(super) dropped: u64,
}

impl Segments {
    /// Begins a log in a folder that has none.
    pub(super) fn new(sizes: Sizes) -> Self {
        Self {
            sizes,
            used: VecDeque::new(),
            free: Vec::new(),
            newest: 0..0,
            last: 0,
        }
    }

    /// Opens the log in a folder that has one. `read` gets the content of each record, and returns the highest key in it.
    pub(super) fn open(
        folder: &dyn Folder,
        sizes: Sizes,
        mut read: impl FnMut(&[u8]) -> Result<u64, StoreError>,
    ) -> Result<Self, StoreError> {
        let (mut files, mut free) = (BTreeMap::new(), Vec::new());
        let names = folder.names()?.into_iter();
        for name in names.filter(|name| name.starts_with(NAME)) {
            let mut file = SegmentFile::open(folder, name)?;
            match file.number()? {
                Some(number) => drop(files.insert(number, file)),
                None => free.push(file),
            }
        }
        let newest = files.last_entry();
        let mut newest = newest.ok_or_else(|| StoreError::damaged("the log has no beginning"))?;
        let last = *newest.key();
        let first = first_needed(&newest.get_mut().read()?, last);
        for file in &mut free {
            // Otherwise a crash has cut short the write with which this segment began.
            expect_end(&file.read()?, 0, last.wrapping_add(1))?;
        }
        let needed = files.split_off(&first);
        free.extend(files.into_values());

        let mut segments = Self::new(sizes);
        segments.free = free;
        let mut before = None;
        for (expected, (number, mut file)) in (first..).zip(needed) {
            let bytes = file.read()?;
            let (mut end, mut highest) = (0, 0);
            while let Some(record) = next(&bytes, end, number, before) {
                highest = read(record.content)?.max(highest);
                segments.newest = end..record.end;
                (end, before) = (record.end, Some(record.checksum));
            }
            if number != expected || end == 0 {
                return Err(StoreError::damaged("a part of the log is missing"));
            }
            expect_end(&bytes, end, number)?;
            if number == last {
                expect_not_truncated(&bytes, &segments.newest, number, sizes.growth)?;
            }
            segments.used.push_back(Segment {
                number,
                highest,
                file,
            });
        }
        segments.last = before.unwrap_or_default();
        Ok(segments)
    }

    /// Makes all records durable that `open` has read: the last process can have been killed before its fsync.
    ///
    /// After a failed fsync, the page cache can still serve the last record, but no longer counts it as dirty. So that record
    /// is written again.
    pub(super) fn make_durable(&mut self, folder: &dyn Folder) -> Result<(), StoreError> {
        if let Some(last) = self.used.back_mut() {
            last.file.rewrite(self.newest.clone())?;
        }
        self.used.iter_mut().try_for_each(|it| it.file.sync())?;
        Ok(folder.sync()?)
    }

    /// Appends a record with this content after its [room for a header](record::begin), durably. If it begins a new segment, its
    /// content begins with `head`: all that is needed of the segments before.
    pub(super) fn append(
        &mut self,
        folder: &dyn Folder,
        head: &[u8],
        record: &mut Vec<u8>,
        keys: Keys,
    ) -> Result<(), StoreError> {
        let is_full = record::end_of(self.newest.end, record.len()) > self.sizes.segment;
        let begins = is_full || self.used.is_empty();
        let mut next = match begins {
            true => Some(self.begin_segment(folder)?),
            false => None,
        };
        // The last segment stays in any case.
        let old = self.used.len() - usize::from(next.is_none());
        let old = self.used.iter().take(old);
        let dropped = old.take_while(|it| it.highest <= keys.dropped).count();

        let start = if begins { 0 } else { self.newest.end };
        if begins {
            record.splice(HEADER..HEADER, head.iter().copied());
        }
        let first_needed = self.used.get(dropped).or(next.as_ref());
        let first_segment = first_needed.map_or(0, |it| it.number);
        let segment = next.as_mut().or(self.used.back_mut());
        let segment = segment.ok_or_else(|| StoreError::damaged("the log has no segment"))?;
        let links = Links {
            segment: segment.number,
            first_segment,
            before: self.last,
        };
        let end = record::end_of(start, record.len());
        let checksum = record::finish(start, links, record);
        segment.file.write(start, record, self.sizes.growth)?;
        if next.as_ref().is_some_and(|it| it.file.is_new) {
            folder.sync()?;
        }

        // The record says which segments are needed. Now that it is durable, the others can be used again.
        self.newest = start..end;
        self.last = checksum;
        self.used.extend(next);
        let dropped = self.used.drain(..dropped).map(|it| it.file);
        self.free.extend(dropped);
        if let Some(last) = self.used.back_mut() {
            last.highest = last.highest.max(keys.highest);
        }
        Ok(())
    }

    fn begin_segment(&mut self, folder: &dyn Folder) -> Result<Segment, StoreError> {
        let number = self.used.back().map_or(1, |it| it.number.wrapping_add(1));
        let file = match self.free.pop() {
            Some(file) => file,
            None => SegmentFile::create(folder, format!("{NAME}{number}"))?,
        };
        Ok(Segment {
            number,
            highest: 0,
            file,
        })
    }

    /// Removes a file if too many are free. Returns whether it has.
    pub(super) fn clean(&mut self, folder: &dyn Folder) -> Result<bool, StoreError> {
        let file = match self.free.len() > MAX_FREE {
            true => self.free.pop(),
            false => None,
        };
        file.map_or(Ok(false), |file| {
            Ok(folder.remove(&file.name).map(|()| true)?)
        })
    }
}
