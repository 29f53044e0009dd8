//! [`StoreFunctions`]: how the check reaches a user's store.

use alloc::vec::Vec;
use core::fmt;

use raftbare::replica::{Batch, Snapshot, Stored};
use raftbare::{LogIndex, LogPosition};

/// The functions of your store `S`, whose commands have the type `P` and whose errors have the type `E`.
///
/// Snapshots are arbitrary bytes, at most 50 of them. The log has a few dozen entries at most.
pub struct StoreFunctions<'a, S, P, E> {
    /// Opens the store with this name, or creates an empty store if the name is new. The name is a valid file name.
    ///
    /// A restart drops the store, and opens it again. Give each call of [`check_store`](super::check_store) an empty directory.
    pub open: &'a mut dyn FnMut(&str) -> Result<S, E>,
    /// Stores a batch, with its [chunk](Batch::chunk). The batch can be empty.
    pub save: fn(&mut S, &Batch<P>) -> Result<(), E>,
    /// Returns the data for [`Replica::restart`](raftbare::replica::Replica::restart). It is called once after each `open`.
    ///
    /// The check applies no commands, so [`Stored::applied`] must be 0, or the index that
    /// [`check_store_on_disk`](super::check_store_on_disk) has synced.
    pub load: fn(&mut S) -> Result<Stored<P>, E>,
    /// Stores all bytes of a snapshot that the node has taken itself. The previous snapshot must stay readable until a batch
    /// [names the new snapshot](Batch::snapshot).
    pub write_snapshot: fn(&mut S, LogPosition, &[u8]) -> Result<(), E>,
    /// Returns all bytes of the current snapshot, whether they came from `write_snapshot` or in chunks.
    pub read_snapshot: fn(&mut S, &Snapshot) -> Result<Vec<u8>, E>,
    /// Returns a command for each number. Let the commands differ, and include your shortest and your longest.
    pub command: fn(u64) -> P,
}

/// Durably stores the applied index of a state on disk.
pub(super) type SyncState<S, E> = fn(&mut S, LogIndex) -> Result<(), E>;

impl<S, P, E> fmt::Debug for StoreFunctions<'_, S, P, E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StoreFunctions").finish_non_exhaustive()
    }
}
