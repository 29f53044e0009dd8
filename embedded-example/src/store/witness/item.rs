//! [`Item`]: the length of a value in one byte, the value, and a CRC-32 of both. Numbers are little-endian.
//!
//! | Item | Value |
//! |---|---|
//! | head, the first in a sector | `witness` and the format 1; generation (4); number of records (8); the record, if any |
//! | step | the increase of the index (3), if nothing else has changed |
//! | record | [`Record::encode`] |
//!
//! A step takes 8 bytes.

use embedded_storage_async::nor_flash::NorFlash;
use raftbare_service::witness::Record;

use crate::CRC;

pub(super) const MAGIC: &[u8; 8] = b"witness\x01";

/// Maximum length of an item. A multiple of the word size of every flash.
pub(super) const MAX_LEN: usize = 128;

/// Maximum length of an item other than a head.
pub(super) const MAX_CHANGE: u32 = 1 + Record::MAX_LEN as u32 + 4;

/// Items are padded to a multiple of this, which is the length of a step.
pub(super) fn unit<F: NorFlash>() -> u32 {
    const { assert!(MAX_LEN.is_multiple_of(F::WRITE_SIZE)) };
    F::WRITE_SIZE.max(8) as u32
}

/// The first item of a sector.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Head {
    /// Rises by one with each pair, from 1.
    pub(super) generation: u32,
    /// Number of records so far.
    pub(super) records: u64,
    pub(super) record: Option<Record>,
}

/// An item with a correct checksum, at the start of these bytes.
pub(super) struct Item([u8; MAX_LEN]);

impl Item {
    fn new(parts: &[&[u8]]) -> Self {
        let mut bytes = [0xff; MAX_LEN];
        let mut end = 1;
        for part in parts {
            bytes[end..end + part.len()].copy_from_slice(part);
            end += part.len();
        }
        bytes[0] = (end - 1) as u8;
        let crc = CRC.checksum(&bytes[..end]);
        bytes[end..end + 4].copy_from_slice(&crc.to_le_bytes());
        Self(bytes)
    }

    pub(super) fn head(head: &Head) -> Self {
        let record = head
            .record
            .map(|record| record.encode())
            .unwrap_or_default();
        let generation = head.generation.to_le_bytes();
        let records = head.records.to_le_bytes();
        Self::new(&[MAGIC, &generation, &records, &record])
    }

    /// Returns the shortest item that turns `old` into `new`.
    pub(super) fn change(old: Option<Record>, new: Record) -> Self {
        let step = old.and_then(|old| {
            let step = new.last.1.checked_sub(old.last.1)?;
            (step < 1 << 24 && stepped(old, step) == Some(new)).then_some(step)
        });
        match step {
            Some(step) => Self::new(&[&step.to_le_bytes()[..3]]),
            None => Self::new(&[&new.encode()]),
        }
    }

    pub(super) fn decode(bytes: [u8; MAX_LEN]) -> Option<Self> {
        let (checked, rest) = bytes.split_at_checked(1 + usize::from(bytes[0]))?;
        let is_whole = rest.starts_with(&CRC.checksum(checked).to_le_bytes());
        is_whole.then_some(Self(bytes))
    }

    fn value(&self) -> &[u8] {
        &self.0[1..=usize::from(self.0[0])]
    }

    /// Returns the padded length in the flash.
    pub(super) fn len<F: NorFlash>(&self) -> u32 {
        (1 + u32::from(self.0[0]) + 4).next_multiple_of(unit::<F>())
    }

    pub(super) fn bytes<F: NorFlash>(&self) -> &[u8] {
        &self.0[..self.len::<F>() as usize]
    }

    pub(super) fn as_head(&self) -> Option<Head> {
        let (generation, rest) = self.value().strip_prefix(MAGIC)?.split_first_chunk()?;
        let (records, record) = rest.split_first_chunk()?;
        Some(Head {
            generation: u32::from_le_bytes(*generation),
            records: u64::from_le_bytes(*records),
            record: match record {
                [] => None,
                bytes => Some(Record::decode(bytes).ok()?),
            },
        })
    }

    /// Returns the record after this change.
    pub(super) fn applied_to(&self, old: Option<Record>) -> Option<Record> {
        match *self.value() {
            [low, middle, high] => stepped(old?, u32::from_le_bytes([low, middle, high, 0]).into()),
            ref bytes => Record::decode(bytes).ok(),
        }
    }
}

fn stepped(mut record: Record, step: u64) -> Option<Record> {
    record.last.1 = record.last.1.checked_add(step)?;
    Some(record)
}
