//! [`Sent`]: checks the stored snapshot while its chunks go to other nodes, without reading it a second time.

use std::collections::BTreeMap;

use raftbare::NodeId;
use raftbare::replica::{ChunkToSend, Snapshot};

use crate::storage::log::StoreError;
use crate::util::checksum::Hasher;

#[derive(Debug, Default)]
pub(super) struct Sent {
    /// The snapshot in the store, if it has changed since the start.
    stored: Option<Snapshot>,
    /// For each receiver, the number of bytes that were read without a gap, and their checksum.
    transfers: BTreeMap<NodeId, (u64, Hasher)>,
}

impl Sent {
    /// Call this when the store has a new snapshot.
    pub(super) fn replace(&mut self, stored: &Snapshot) {
        self.stored = Some(stored.clone());
        self.transfers.clear();
    }

    /// Returns an error if these bytes complete a snapshot with the wrong checksum.
    pub(super) fn check(
        &mut self,
        to: NodeId,
        chunk: &ChunkToSend,
        bytes: &[u8],
    ) -> Result<(), StoreError> {
        let snapshot = chunk.snapshot();
        if self.stored.as_ref().is_some_and(|it| it != snapshot) {
            return Ok(());
        }
        if chunk.offset() == 0 {
            self.transfers.remove(&to);
        }
        let (read, hasher) = self.transfers.entry(to).or_default();
        // Chunks can be sent again. After a gap, the check waits for the receiver to reject the snapshot and start over.
        let repeated = read.checked_sub(chunk.offset());
        let new = repeated.and_then(|it| bytes.get(usize::try_from(it).ok()?..));
        let new = new.unwrap_or_default();
        hasher.update(new);
        *read += new.len() as u64;
        match *read == snapshot.len() && hasher.clone().finalize() != snapshot.checksum() {
            true => Err(StoreError::damaged(format!(
                "the snapshot that was read for node {to} has the wrong checksum"
            ))),
            false => Ok(()),
        }
    }
}
