//! [`Metadata`]: what a node stores besides the data of its replica.

use alloc::vec::Vec;

use embedded_storage_async::nor_flash::NorFlash;

use super::Store;
use super::error::StoreError;
use super::item::{BUFFER, Item, Kind};
use super::ring::Ring;
use crate::identity::Identity;

/// The length of the identity and the two addresses.
const HEAD: usize = Identity::LEN + 8;

/// One item, whose key is the index. Its value has the identity, the start and the end address of the store's area, and perhaps
/// a record. Releases up to 0.1.12 write and read only the identity. Release 0.1.13 writes two bytes for each variant of the
/// command before the record.
#[derive(Clone, Copy)]
pub(crate) struct Metadata {
    pub(crate) identity: Identity,
    /// The stored log is committed at least up to this index.
    pub(crate) commit_index: u64,
    /// Only a service on a board with an image ID has one.
    pub(crate) record: Option<RecordBytes>,
}

/// The store does not decode a record, so that a board without an image ID needs no code for that.
type RecordBytes = [u8; Record::LEN];

/// What a service needs to check a new firmware.
#[derive(Clone, Copy, Default)]
pub(crate) struct Record {
    /// The `VERSION` of a firmware, and the sum of its state at the commit index.
    pub(crate) sum: Option<(u32, u32)>,
    /// The last images that have run, newest first.
    pub(crate) images: [u16; 8],
}

impl Record {
    /// Whether there is a sum, then the version, the sum and the images. The length is odd, unlike that of the variants.
    const LEN: usize = 1 + 4 + 4 + 8 * 2;

    pub(crate) fn decode(bytes: &RecordBytes) -> Self {
        let (words, halves) = (bytes[1..].as_chunks().0, bytes[9..].as_chunks().0);
        let word = |at: usize| u32::from_le_bytes(words[at]);
        Self {
            sum: (bytes[0] == 1).then(|| (word(0), word(1))),
            images: core::array::from_fn(|at| u16::from_le_bytes(halves[at])),
        }
    }

    pub(crate) fn encode(&self) -> RecordBytes {
        let mut bytes = [u8::from(self.sum.is_some()); Self::LEN];
        let words = <[u32; 2]>::from(self.sum.unwrap_or_default());
        bytes[1..9].copy_from_slice(words.map(u32::to_le_bytes).as_flattened());
        bytes[9..].copy_from_slice(self.images.map(u16::to_le_bytes).as_flattened());
        bytes
    }
}

impl From<Identity> for Metadata {
    fn from(identity: Identity) -> Self {
        Self {
            identity,
            commit_index: 0,
            record: None,
        }
    }
}

impl<F: NorFlash> Ring<F> {
    /// Returns whether the metadata was written in an area that this one does not contain. The newest sectors can then be
    /// outside.
    pub(super) async fn is_moved(&mut self) -> Result<bool, StoreError> {
        let Some(address) = self.table.metadata else {
            return Ok(false);
        };
        let mut buffer = BUFFER;
        let value = match &self.last {
            Some(last) if last.address == address => &last.value,
            _ => self.area.known_item(address, &mut buffer).await?.value,
        };
        let rest = value.get(Identity::LEN..).unwrap_or_default();
        let Some(area) = rest.as_chunks().0.first_chunk() else {
            return Ok(false);
        };
        let [start, end] = area.map(u32::from_le_bytes);
        Ok(start < self.area.addresses.start || end > self.area.addresses.end)
    }
}

impl<F: NorFlash> Store<F> {
    /// Also returns the hashes of the variants, if 0.1.13 has stored any. Precondition: the store is [settled](Self::settle).
    pub(crate) async fn metadata(&mut self) -> Result<(Metadata, Vec<u8>), StoreError> {
        let Some(address) = self.ring.table.metadata else {
            return Ok((Identity::NONE.into(), Vec::new()));
        };
        let mut buffer = BUFFER;
        let item = self.ring.area.known_item(address, &mut buffer).await?;
        let identity = item.value.first_chunk().ok_or(StoreError::Damaged)?;
        let rest = item.value.get(HEAD..).unwrap_or_default();
        let (variants, record) = match rest.split_last_chunk() {
            Some((variants, record)) if rest.len() % 2 == 1 => (variants, Some(*record)),
            _ => (rest, None),
        };
        let metadata = Metadata {
            identity: Identity::decode(*identity),
            commit_index: item.key,
            record,
        };
        Ok((metadata, variants.to_vec()))
    }

    /// Replaces the metadata atomically.
    pub(crate) async fn save_metadata(&mut self, metadata: Metadata) -> Result<(), StoreError> {
        self.check_open()?;
        let owner = self.ring.head.owner.with_metadata();
        if self.ring.head.owner != owner {
            self.ring.head.owner = owner;
            self.ring.advance().await?;
        }
        let area = &self.ring.area.addresses;
        let area = [area.start, area.end].map(u32::to_le_bytes);
        let mut value = [0; HEAD + Record::LEN];
        let mut len = HEAD;
        value[..Identity::LEN].copy_from_slice(&metadata.identity.encode());
        value[Identity::LEN..HEAD].copy_from_slice(area.as_flattened());
        if let Some(record) = &metadata.record {
            value[HEAD..].copy_from_slice(record);
            len += Record::LEN;
        }
        let item = Item::new(Kind::Metadata, metadata.commit_index, &value[..len]);
        self.ring.append(&item).await
    }
}
