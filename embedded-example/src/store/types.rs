//! The record of a service's types.
//!
//! The record and its CRC are split into [pieces](Kind::Types), of which only the last is shorter than [`PIECE`]. A power cut can
//! leave pieces of two records, and a rollback to 0.1.13 can drop some. They fail the CRC, and count as no record.
//!
//! All other items are soon superseded. A record that stayed in place would hold the tail back for a whole lap, and each boot would
//! have to read the whole ring, and find it intact. So the record moves along with the head.

use alloc::vec::Vec;

use embedded_storage_async::nor_flash::NorFlash;

use super::Store;
use super::error::StoreError;
use super::item::{BUFFER, Item, Kind, PIECE};
use crate::CRC;

/// A record moves after the store has grown by this many times its length, which adds at most 2 % to the wear.
const MOVE_FACTOR: u32 = 64;

/// What a store knows of the types that have written it. Each list can be empty.
#[derive(Default)]
pub(crate) struct StoredTypes {
    pub(crate) record: Vec<u8>,
    /// The hashes of the command's variants, if release 0.1.13 has written the newest metadata.
    pub(crate) variants: Vec<u8>,
}

impl<F: NorFlash> Store<F> {
    /// Returns the record, or no bytes. Precondition: the store is [settled](Self::settle).
    pub(crate) async fn types(&mut self) -> Result<Vec<u8>, StoreError> {
        let (mut bytes, mut buffer, mut key) = (Vec::new(), BUFFER, 0);
        while bytes.len() == key as usize * PIECE
            && let Some(address) = self.ring.table.address(Kind::Types, key)
        {
            bytes.extend_from_slice(self.ring.area.known_item(address, &mut buffer).await?.value);
            key += 1;
        }
        self.ring.table.keep(Kind::Types, 0..key);
        let record = bytes.split_last_chunk();
        let record = record.filter(|(record, crc)| CRC.checksum(record).to_le_bytes() == **crc);
        bytes.truncate(record.map_or(0, |(record, _)| record.len()));
        Ok(bytes)
    }

    /// Returns whether the record is so far behind the head that it should be written again.
    pub(crate) fn are_types_behind(&self) -> bool {
        let ring = &self.ring;
        let len = ring.table.keys(Kind::Types).end as u32 * PIECE as u32;
        let is_behind = |address| ring.area.distance(address, ring.end) > MOVE_FACTOR * len;
        ring.table.address(Kind::Types, 0).is_some_and(is_behind)
    }

    /// Replaces the record.
    pub(crate) async fn save_types(&mut self, mut record: Vec<u8>) -> Result<(), StoreError> {
        self.check_open()?;
        record.extend_from_slice(&CRC.checksum(&record).to_le_bytes());
        let mut key = 0;
        while let Some(rest) = record.get(key as usize * PIECE..) {
            let piece = &rest[..rest.len().min(PIECE)];
            self.ring
                .append(&Item::new(Kind::Types, key, piece))
                .await?;
            key += 1;
        }
        self.ring.table.keep(Kind::Types, 0..key);
        Ok(())
    }
}
