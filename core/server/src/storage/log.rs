//! The durable Raft log and its snapshots: the [`Store`] trait, and [`LogStore`], which implements it with segment files.
//!
//! Each batch becomes one record, which [`segments`] appends with one write and one fsync.

use std::fmt;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;

use raftbare::NodeId;
use raftbare::replica::Batch;

use crate::StopKind;

mod error;
mod files;
mod log_store;
mod record;
mod rows;
mod segments;
mod snapshot_file;

pub use error::{Cause, StoreError};
#[cfg(any(test, feature = "sqlite"))]
pub(crate) use files::DiskDirectory;
pub use files::{Directory, StoreFile};
pub use log_store::LogStore;
pub use segments::Sizes;
pub use snapshot_file::SnapshotFile;

/// An encoded command in the log. It is reference-counted, because several threads hold it.
pub type Payload = Arc<[u8]>;

/// The node that owns a store, and the format of the store's commands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Owner {
    /// The node ID.
    pub id: NodeId,
    /// The format of the commands in the log.
    pub format: u64,
}

impl Owner {
    /// Returns an error unless `found`, the owner that a store names, equals this owner.
    pub fn check(self, found: Self) -> Result<(), StoreError> {
        if found.id != self.id {
            let text = format!(
                "it is the store of node {}, not of node {}",
                found.id, self.id
            );
            return Err(StoreError::other(text).with_kind(StopKind::WrongData));
        }
        match found.format == self.format {
            true => Ok(()),
            false => Err(StoreError::other(format!(
                "another application or version has written it: it has format {}, not {}",
                found.format, self.format
            ))
            .with_kind(StopKind::WrongData)),
        }
    }
}

/// Returns a random ID for a new store. The ID is never 0.
#[must_use]
pub fn new_identity() -> u64 {
    RandomState::new().hash_one(()) | 1
}

/// The log and the snapshots of a node.
pub trait Store: fmt::Debug + Send {
    /// Returns the store's unique ID.
    fn identity(&self) -> u64;

    /// Stores a batch. The batch is durable when this returns `Ok`.
    fn save(&mut self, batch: &Batch<Payload>) -> Result<(), StoreError>;

    /// Starts a snapshot that this node takes. Write its bytes to the file, and finish that. A later batch installs the snapshot.
    fn create_own_snapshot(&mut self) -> Result<SnapshotFile, StoreError>;

    /// Like [`create_own_snapshot`](Self::create_own_snapshot), for a snapshot that is already in memory.
    fn save_own_snapshot(&mut self, bytes: &[u8]) -> Result<(), StoreError> {
        let mut file = self.create_own_snapshot()?;
        file.append(bytes)?;
        Ok(file.finish()?)
    }

    /// Tries to free the space of an own snapshot that no batch will install.
    fn discard_own_snapshot(&mut self) {}

    /// Opens the current snapshot.
    fn snapshot(&self) -> Result<Box<dyn ReadSnapshot>, StoreError>;

    /// Does one step of garbage collection. Returns whether more steps may be needed.
    fn clean(&mut self) -> Result<bool, StoreError>;

    /// Continues the log in a new file, and deletes each file that the snapshot has replaced. So the entries up to now are
    /// gone from the store once a snapshot covers them, and this has been called again.
    fn purge(&mut self) -> Result<(), StoreError> {
        Ok(())
    }
}

/// An open snapshot, which stays readable after a newer snapshot has replaced it.
pub trait ReadSnapshot: Send {
    /// Reads exactly `len` bytes at `offset`.
    fn read(&mut self, offset: u64, len: usize) -> Result<Vec<u8>, StoreError>;
}
