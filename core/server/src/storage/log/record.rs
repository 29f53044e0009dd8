//! [`Record`]: the on-disk format of a log record.
//!
//! | Bytes | Content, little-endian |
//! |---|---|
//! | 4 | the CRC-32 of the record's file offset and of the rest of the record |
//! | 4 | the length of the content |
//! | 4 | the number of the segment |
//! | 4 | the number of the first segment that is still needed |
//! | 4 | the checksum of the previous record |
//! | | the content |
//!
//! Segment files are recycled, so stale records can follow the valid records. A stale record has another segment number, and
//! does not carry the checksum of the last valid record.

use crate::util::checksum::Hasher;

/// The length of a record's header.
pub(super) const HEADER: usize = 20;
/// Records begin at multiples of this.
const ALIGNMENT: usize = 8;

/// A complete record with a valid checksum.
#[derive(Debug, Clone, Copy)]
pub(super) struct Record<'a> {
    pub(super) chain: Chain,
    pub(super) content: &'a [u8],
    pub(super) checksum: u32,
    /// The file offset of the next record.
    pub(super) end: usize,
}

/// The header fields that chain a record into the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Chain {
    /// The number of the record's segment. Never 0.
    pub(super) segment: u32,
    /// The oldest segment that is still needed once this record is durable.
    pub(super) first_segment: u32,
    /// The checksum of the previous record.
    pub(super) previous: u32,
}

/// Returns the aligned end of a record of `len` bytes at offset `start`.
pub(super) fn end_of(start: usize, len: usize) -> usize {
    (start + len).next_multiple_of(ALIGNMENT)
}

/// Resets the buffer to a blank header. The caller appends the content.
pub(super) fn begin(record: &mut Vec<u8>) {
    record.clear();
    record.resize(HEADER, 0);
}

/// Fills in the header of a record that will be written at offset `start`. Returns the record's checksum.
pub(super) fn finish(start: usize, chain: Chain, record: &mut [u8]) -> u32 {
    let len = record.len() - HEADER;
    let Chain {
        segment,
        first_segment,
        previous,
    } = chain;
    let numbers = [len as u32, segment, first_segment, previous];
    for (field, number) in record[4..HEADER].chunks_mut(4).zip(numbers) {
        field.copy_from_slice(&number.to_le_bytes());
    }
    let checksum = checksum(start, &record[4..]);
    record[..4].copy_from_slice(&checksum.to_le_bytes());
    checksum
}

/// Returns the length of the record that begins with this header.
pub(super) fn len_from_header(header: &[u8]) -> Option<usize> {
    let len = header.get(4..)?.first_chunk()?;
    HEADER.checked_add(usize::try_from(u32::from_le_bytes(*len)).ok()?)
}

impl<'a> Record<'a> {
    /// Parses the record at offset `start`. Returns `None` if the record is incomplete or corrupt.
    pub(super) fn read(file: &'a [u8], start: usize) -> Option<Self> {
        let record = file.get(start..)?;
        let (header, rest) = record.split_first_chunk::<HEADER>()?;
        let number = |at: usize| u32::from_le_bytes([0, 1, 2, 3].map(|byte| header[at + byte]));
        let len = usize::try_from(number(4)).ok()?;
        let content = rest.get(..len)?;
        let chain = Chain {
            segment: number(8),
            first_segment: number(12),
            previous: number(16),
        };
        let is_valid = chain.segment != 0 && checksum(start, &record[4..HEADER + len]) == number(0);
        is_valid.then_some(Self {
            chain,
            content,
            checksum: number(0),
            end: end_of(start, HEADER + len),
        })
    }

    /// Returns whether a valid record of this segment begins at `start` or later.
    ///
    /// Records are written one at a time. So a valid record after a broken record proves corruption, and not a torn write.
    pub(super) fn exists_from(file: &[u8], start: usize, segment: u32) -> bool {
        let number = segment.to_le_bytes();
        let mut starts = (start..file.len()).step_by(ALIGNMENT);
        // Compare the segment number first, which is cheaper than the checksum.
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
