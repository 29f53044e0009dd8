//! The content of a record: the row changes of `Batch::changes`. [`Table`] replays them.
//!
//! | First byte | Then, little-endian | Meaning |
//! |---|---|---|
//! | 0 | two keys of 8 bytes | removes the rows in this inclusive range |
//! | 1 | a key of 8 bytes, a length of 4 bytes, the value | puts a row |
//! | 2 | three numbers of 8 bytes | the owner: the node ID, the format of its commands, the store ID |

use std::collections::BTreeMap;
use std::ops::Range;

use raftbare::replica::{Batch, Change, Payload, STATE_KEY};

use super::{Owner, StoreError};
use crate::StopKind;

const REMOVE: u8 = 0;
const PUT: u8 = 1;
const OWNER: u8 = 2;

/// The rows that result from replaying a log.
#[derive(Debug, Default)]
pub(super) struct Table {
    /// The owner, and the store ID.
    pub(super) owner: Option<(Owner, u64)>,
    pub(super) rows: BTreeMap<u64, Vec<u8>>,
}

pub(super) fn write_owner(owner: Owner, identity: u64, record: &mut Vec<u8>) {
    record.push(OWNER);
    for number in [owner.id.get(), owner.format, identity] {
        record.extend_from_slice(&number.to_le_bytes());
    }
}

/// Appends a row, whose value `write` appends.
pub(super) fn write_row(
    key: u64,
    record: &mut Vec<u8>,
    write: impl FnOnce(&mut Vec<u8>) -> Result<(), StoreError>,
) -> Result<(), StoreError> {
    record.push(PUT);
    record.extend_from_slice(&key.to_le_bytes());
    let start = record.len() + 4;
    record.extend_from_slice(&[0; 4]);
    write(record)?;
    let len = u32::try_from(record.len() - start);
    let len = len.map_err(|_| StoreError::other("a command is too long for the store"))?;
    record[start - 4..start].copy_from_slice(&len.to_le_bytes());
    Ok(())
}

/// What [`write_batch`] has appended to a record.
#[derive(Debug, Default)]
pub(super) struct Written {
    /// The highest key that was put.
    pub(super) highest: u64,
    /// The range of the state row's value in the record, if the batch changes that row.
    pub(super) state: Option<Range<usize>>,
}

/// Appends the changes of a batch.
pub(super) fn write_batch<P: Payload>(
    batch: &Batch<P>,
    record: &mut Vec<u8>,
) -> Result<Written, StoreError> {
    let mut written = Written::default();
    for change in batch.changes() {
        match change {
            Change::Remove(keys) => {
                record.push(REMOVE);
                record.extend_from_slice(&keys.start().to_le_bytes());
                record.extend_from_slice(&keys.end().to_le_bytes());
            }
            Change::Put(key, value) => {
                written.highest = key.max(written.highest);
                let mut start = 0;
                write_row(key, record, |bytes| {
                    start = bytes.len();
                    value.encode(bytes).map(drop).map_err(StoreError::damaged)
                })?;
                if key == STATE_KEY {
                    written.state = Some(start..record.len());
                }
            }
        }
    }
    Ok(written)
}

impl Table {
    /// Applies the changes in a record. Returns the highest key that was put.
    pub(super) fn apply(&mut self, record: &[u8]) -> Result<u64, StoreError> {
        self.read(record).ok_or_else(|| {
            StoreError::damaged("another version has written the log")
                .with_kind(StopKind::WrongData)
        })
    }

    fn read(&mut self, mut record: &[u8]) -> Option<u64> {
        let mut highest = 0;
        while let Some((&kind, rest)) = record.split_first() {
            record = rest;
            match kind {
                REMOVE => {
                    let (from, to) = (read_u64(&mut record)?, read_u64(&mut record)?);
                    self.remove(from, to);
                }
                PUT => {
                    let key = read_u64(&mut record)?;
                    let (len, rest) = record.split_first_chunk()?;
                    let len = usize::try_from(u32::from_le_bytes(*len)).ok()?;
                    let (value, rest) = rest.split_at_checked(len)?;
                    self.rows.insert(key, value.to_vec());
                    highest = key.max(highest);
                    record = rest;
                }
                OWNER => {
                    let (id, format) = (read_u64(&mut record)?, read_u64(&mut record)?);
                    let id = id.into();
                    self.owner = Some((Owner { id, format }, read_u64(&mut record)?));
                }
                _ => return None,
            }
        }
        Some(highest)
    }

    fn remove(&mut self, from: u64, to: u64) {
        let mut removed = self.rows.split_off(&from);
        if let Some(next) = to.checked_add(1) {
            self.rows.append(&mut removed.split_off(&next));
        }
    }
}

fn read_u64(bytes: &mut &[u8]) -> Option<u64> {
    let (number, rest) = bytes.split_first_chunk()?;
    *bytes = rest;
    Some(u64::from_le_bytes(*number))
}
