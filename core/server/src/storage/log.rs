//! [`Store`]: where a node keeps its log and its snapshots.

use std::fmt;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;

use raftbare::NodeId;
use raftbare::replica::Batch;

mod error;
mod files;
mod log_store;
mod record;
mod rows;
mod segments;

pub use error::{Cause, StoreError};
pub use files::{DiskFolder, Folder, StoreFile};
pub use log_store::LogStore;
pub use segments::Sizes;

/// The form in which commands are kept in the log. The threads share them.
pub type Payload = Arc<[u8]>;

/// The owner of a store, and the format of its commands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Owner {
    pub id: NodeId,
    pub format: u64,
}

impl Owner {
    /// Returns an error if a store has another owner.
    pub fn check(self, found: Self) -> Result<(), StoreError> {
        if found.id != self.id {
            let text = format!(
                "it is the store of node {}, not of node {}",
                found.id, self.id
            );
            return Err(StoreError::other(text));
        }
        match found.format == self.format {
            true => Ok(()),
            false => Err(StoreError::other(format!(
                "another program has written it, or another version: it has format {}, not {}",
                found.format, self.format
            ))),
        }
    }
}

/// Draws the identity of a new store, which is never 0.
#[must_use]
pub fn new_identity() -> u64 {
    RandomState::new().hash_one(()) | 1
}

/// The log and the snapshots of a node.
pub trait Store: fmt::Debug + Send {
    /// Returns the identity of the store: no other store has it.
    fn identity(&self) -> u64;

    /// Stores a batch. When this returns `Ok`, it is on the disk.
    fn save(&mut self, batch: &Batch<Payload>) -> Result<(), StoreError>;

    /// Stores a part of a snapshot that this node makes. The part at 0 begins a new one. A later batch brings it into use.
    fn save_own_snapshot(&mut self, offset: u64, bytes: &[u8]) -> Result<(), StoreError>;

    /// Opens the snapshot that is in use.
    fn snapshot(&self) -> Result<Box<dyn ReadSnapshot>, StoreError>;

    /// Removes something that is no longer needed. Returns whether there can be more.
    fn clean(&mut self) -> Result<bool, StoreError>;
}

/// A stored snapshot. It can be read even after another one has taken its place.
pub trait ReadSnapshot: Send {
    /// Reads `len` bytes.
    fn read(&mut self, offset: u64, len: usize) -> Result<Vec<u8>, StoreError>;
}
