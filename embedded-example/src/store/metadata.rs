//! [`Metadata`]: what a node stores besides the data of its replica.

use embedded_storage_async::nor_flash::NorFlash;

use super::Store;
use super::error::StoreError;
use super::item::{BUFFER, Item, Kind};
use super::ring::Ring;
use crate::identity::Identity;

/// One item, whose key is the index. Its value has the identity, and the start and the end address of the store's area.
/// Releases up to 0.1.12 write and read only the identity.
#[derive(Clone, Copy)]
pub(crate) struct Metadata {
    pub(crate) identity: Identity,
    /// The stored log is committed at least up to this index.
    pub(crate) commit_index: u64,
}

impl From<Identity> for Metadata {
    fn from(identity: Identity) -> Self {
        Self {
            identity,
            commit_index: 0,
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
    /// Precondition: the store is [settled](Self::settle).
    pub(crate) async fn metadata(&mut self) -> Result<Metadata, StoreError> {
        let Some(address) = self.ring.table.metadata else {
            return Ok(Identity::NONE.into());
        };
        let mut buffer = BUFFER;
        let item = self.ring.area.known_item(address, &mut buffer).await?;
        let identity = item.value.first_chunk().ok_or(StoreError::Damaged)?;
        Ok(Metadata {
            identity: Identity::decode(*identity),
            commit_index: item.key,
        })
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
        let mut value = [0; Identity::LEN + 8];
        value[..Identity::LEN].copy_from_slice(&metadata.identity.encode());
        value[Identity::LEN..].copy_from_slice(area.as_flattened());
        let item = Item::new(Kind::Metadata, metadata.commit_index, &value);
        self.ring.append(&item).await
    }
}
