//! [`SnapshotSender`]: sends chunks of the stored snapshot to peers, and verifies the snapshot's checksum on the way.

use std::collections::BTreeMap;

use raftbare::NodeId;
use raftbare::replica::{ChunkToSend, Snapshot};

use crate::net::frames::Frame;
use crate::net::links::Links;
use crate::storage::log::{Store, StoreError};
use crate::util::checksum::Hasher;

#[derive(Debug, Default)]
pub(super) struct SnapshotSender {
    /// The snapshot in the store, or `None` while that is still the one from the start. Chunks that were requested for an
    /// older snapshot are read from the new one, so their checksum says nothing about the disk.
    stored: Option<Snapshot>,
    /// For each receiver, the length and the checksum of the prefix that was read without a gap.
    transfers: BTreeMap<NodeId, (u64, Hasher)>,
}

impl SnapshotSender {
    /// Call this when the store has a new snapshot.
    pub(super) fn on_new_snapshot(&mut self, stored: &Snapshot) {
        self.stored = Some(stored.clone());
        self.transfers.clear();
    }

    /// Reads a chunk from the store, and sends it to node `to`.
    pub(super) fn send(
        &mut self,
        store: &dyn Store,
        links: &Links,
        to: NodeId,
        chunk: &ChunkToSend,
    ) -> Result<(), StoreError> {
        let mut snapshot = store.snapshot()?;
        let part = snapshot.read(chunk.offset(), chunk.len())?;
        self.verify(to, chunk, &part)?;
        let frame = Frame::new(|bytes| {
            chunk.encode(&part, bytes).expect("a Vec has room");
        });
        links.send(to.get(), frame);
        Ok(())
    }

    /// Returns an error if these bytes complete a snapshot with the wrong checksum.
    fn verify(&mut self, to: NodeId, chunk: &ChunkToSend, bytes: &[u8]) -> Result<(), StoreError> {
        let snapshot = chunk.snapshot();
        if self.stored.as_ref().is_some_and(|it| it != snapshot) {
            return Ok(());
        }
        if chunk.offset() == 0 {
            self.transfers.remove(&to);
        }
        let (read, hasher) = self.transfers.entry(to).or_default();
        // Chunks can be retransmitted. After a gap, verification resumes when the receiver rejects the snapshot and starts
        // over.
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
