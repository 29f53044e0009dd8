//! Finds the end of a segment, and distinguishes corruption from a torn write.

use std::ops::Range;

use crate::storage::log::StoreError;
use crate::storage::log::record::{self, Record};

const SECTOR: usize = 512;

/// Returns the record at `start`, if it belongs to this segment and follows the record with the checksum `previous`.
pub(super) fn next(
    file: &[u8],
    start: usize,
    segment: u32,
    previous: Option<u32>,
) -> Option<Record<'_>> {
    Record::read(file, start).filter(|record| {
        record.chain.segment == segment
            && previous.is_none_or(|previous| record.chain.previous == previous)
    })
}

/// Returns the number of the first live segment, according to the last record of the newest segment.
pub(super) fn first_needed(file: &[u8], newest: u32) -> u32 {
    let (mut first, mut end, mut previous) = (newest, 0, None);
    while let Some(record) = next(file, end, newest, previous) {
        first = record.chain.first_segment;
        (end, previous) = (record.end, Some(record.checksum));
    }
    first
}

/// Returns an error if valid records follow `end`. Then the record at `end` is corrupt, and was not torn by a crash.
pub(super) fn expect_end(file: &[u8], end: usize, segment: u32) -> Result<(), StoreError> {
    match Record::exists_from(file, end, segment) {
        true => Err(StoreError::damaged(
            "a record of the log has the wrong checksum",
        )),
        false => Ok(()),
    }
}

/// Returns an error if a file ends inside a record, at a length that no crash or full disk can leave.
///
/// `last` is the last valid record. An interrupted preallocation can leave any number of sectors, which records can fill
/// later.
pub(super) fn expect_not_truncated(
    file: &[u8],
    last: &Range<usize>,
    segment: u32,
    growth: usize,
) -> Result<(), StoreError> {
    let len = file.len();
    let rest = file.get(last.end..).unwrap_or_default();
    let ends_in_record = record::len_from_header(rest).is_none_or(|it| it > rest.len());
    let was_growing = len.is_multiple_of(SECTOR) || last.start <= len - len % growth;
    // A store exists only after its first file has grown once.
    let is_too_short = segment == 1 && len < growth;
    match ends_in_record && (is_too_short || !was_growing) {
        true => Err(StoreError::damaged(format!(
            "a file of the log was truncated to {len} bytes, perhaps by an interrupted copy"
        ))),
        false => Ok(()),
    }
}
