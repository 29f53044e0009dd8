//! Finds the end of a segment, and distinguishes damage from the traces of a crash.

use std::ops::Range;

use crate::storage::log::StoreError;
use crate::storage::log::record::{self, Record};

const SECTOR: usize = 512;

/// Returns the record here, if it continues this segment after the record with the checksum `before`.
pub(super) fn next(
    file: &[u8],
    start: usize,
    segment: u32,
    before: Option<u32>,
) -> Option<Record<'_>> {
    Record::read(file, start).filter(|it| {
        it.links.segment == segment && before.is_none_or(|before| it.links.before == before)
    })
}

/// Returns the number of the first segment that is needed, according to the last record of the newest one.
pub(super) fn first_needed(file: &[u8], newest: u32) -> u32 {
    let (mut first, mut end, mut before) = (newest, 0, None);
    while let Some(record) = next(file, end, newest, before) {
        first = record.links.first_segment;
        (end, before) = (record.end, Some(record.checksum));
    }
    first
}

/// Returns an error if the record at this place is not the one that a crash has cut short, but an older one that is damaged.
pub(super) fn expect_end(file: &[u8], end: usize, segment: u32) -> Result<(), StoreError> {
    match Record::is_after(file, end, segment) {
        true => Err(StoreError::damaged(
            "a record of the log has the wrong checksum",
        )),
        false => Ok(()),
    }
}

/// Returns an error if a file ends inside a record, at a length that no crash or full disk can leave.
///
/// `last` is the last whole record. An interrupted growth can leave any number of sectors, and records can fill them later.
pub(super) fn expect_not_truncated(
    file: &[u8],
    last: &Range<usize>,
    segment: u32,
    growth: usize,
) -> Result<(), StoreError> {
    let len = file.len();
    let rest = file.get(last.end..).unwrap_or_default();
    let ends_in_record = record::len_of_first(rest).is_none_or(|it| it > rest.len());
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
