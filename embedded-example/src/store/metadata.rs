//! [`Metadata`]: what a node stores besides the data of its replica.

use embedded_storage_async::nor_flash::NorFlash;

use super::Store;
use super::error::StoreError;
use super::item::{BUFFER, Item, Kind};
use crate::identity::Identity;

/// One item, whose key is the index and whose value is the identity.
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
        let value = metadata.identity.encode();
        let item = Item::new(Kind::Metadata, metadata.commit_index, &value);
        self.ring.append(&item).await
    }
}
