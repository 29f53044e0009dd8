//! [`Record`]: the form of a record in a file of the log.
//!
//! | Bytes | Content, little-endian |
//! |---|---|
//! | 4 | the checksum (CRC-32) of the record's place in the file and of everything that follows here |
//! | 4 | the length of the content |
//! | 4 | the number of the segment |
//! | 4 | the number of the first segment that is still needed |
//! | 4 | the checksum of the record before it |
//! | | the content |
//!
//! A file is used again for later segments. Its old records are behind the new ones then, but they have another number, and
//! none has the checksum of the last new one.

use crate::util::checksum::Hasher;

/// The length of the part before the content.
pub(super) const HEADER: usize = 20;
/// Records begin at multiples of this.
const ALIGNMENT: usize = 8;

/// A whole record, which has the right checksum.
#[derive(Debug, Clone, Copy)]
pub(super) struct Record<'a> {
    pub(super) links: Links,
    pub(super) content: &'a [u8],
    pub(super) checksum: u32,
    /// The place of the next record in the file.
    pub(super) end: usize,
}

/// The place of a record in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Links {
    pub(super) segment: u32,
    pub(super) first_segment: u32,
    pub(super) before: u32,
}

/// Returns where a record of this length ends that begins here.
pub(super) fn end_of(start: usize, len: usize) -> usize {
    (start + len).next_multiple_of(ALIGNMENT)
}

/// Leaves room for a header. The content comes after it.
pub(super) fn begin(record: &mut Vec<u8>) {
    record.clear();
    record.resize(HEADER, 0);
}

/// Writes the header of a record, which has its place at `start` in the file. Returns its checksum.
pub(super) fn finish(start: usize, links: Links, record: &mut [u8]) -> u32 {
    let len = record.len() - HEADER;
    let Links {
        segment,
        first_segment,
        before,
    } = links;
    let numbers = [len as u32, segment, first_segment, before];
    for (place, number) in record[4..HEADER].chunks_mut(4).zip(numbers) {
        place.copy_from_slice(&number.to_le_bytes());
    }
    let checksum = checksum(start, &record[4..]);
    record[..4].copy_from_slice(&checksum.to_le_bytes());
    checksum
}

/// Returns the length of the record that begins with this header.
pub(super) fn len_of_first(header: &[u8]) -> Option<usize> {
    let len = header.get(4..)?.first_chunk()?;
    HEADER.checked_add(usize::try_from(u32::from_le_bytes(*len)).ok()?)
}

impl<'a> Record<'a> {
    /// Reads the record at this place of a file.
    pub(super) fn read(file: &'a [u8], start: usize) -> Option<Self> {
        let record = file.get(start..)?;
        let (header, rest) = record.split_first_chunk::<HEADER>()?;
        let number = |at: usize| u32::from_le_bytes([0, 1, 2, 3].map(|byte| header[at + byte]));
        let len = usize::try_from(number(4)).ok()?;
        let content = rest.get(..len)?;
        let links = Links {
            segment: number(8),
            first_segment: number(12),
            before: number(16),
        };
        let is_whole = links.segment != 0 && checksum(start, &record[4..HEADER + len]) == number(0);
        is_whole.then_some(Self {
            links,
            content,
            checksum: number(0),
            end: end_of(start, HEADER + len),
        })
    }

    /// Returns whether a whole record of this segment begins here or later.
    ///
    /// One batch is written at a time. So a record behind a broken one says that the broken one was whole before.
    pub(super) fn is_after(file: &[u8], start: usize, segment: u32) -> bool {
        let number = segment.to_le_bytes();
        let mut starts = (start..file.len()).step_by(ALIGNMENT);
        // The checksum of a record takes longer than a look at its number.
        starts.any(|at| {
            file.get(at + 8..at + 12) == Some(&number) && Record::read(file, at).is_some()
        })
    }
}

fn checksum(start: usize, bytes: &[u8]) -> u32 {
    let mut digest = Hasher::new();
    digest.update(&(start as u64).to_le_bytes());
    digest.update(bytes);
    digest.finalize()
}
