//! [`SnapshotLoad`]: reads the stored snapshot in steps, between the other tasks of the disk thread.

use std::io::Write as _;
use std::sync::mpsc::Sender;

use raftbare::replica::Snapshot;

use crate::storage::log::{ReadSnapshot, StoreError};
use crate::storage::spool::Spool;

/// Reads a snapshot into a spool, and sends the spool when it is complete. A batch waits for at most one of its steps.
pub(super) struct SnapshotLoad {
    pub(super) snapshot: Snapshot,
    pub(super) file: Box<dyn ReadSnapshot>,
    pub(super) spool: Spool,
    pub(super) to: Sender<Spool>,
}

impl SnapshotLoad {
    /// How many times faster than the log a snapshot must progress, because the log stays in memory until the snapshot is
    /// done.
    const SPEED_FACTOR: usize = 4;
    const MIN_STEP: usize = 1 << 20;
    const MAX_STEP: usize = 8 << 20;

    /// Does one step, sized by the `logged` bytes that the log has grown. Returns the remaining work.
    pub(super) fn step(mut self, logged: usize) -> Result<Option<Self>, StoreError> {
        let step = logged
            .saturating_mul(Self::SPEED_FACTOR)
            .clamp(Self::MIN_STEP, Self::MAX_STEP);
        let offset = self.spool.len();
        let step = (self.snapshot.len() - offset).min(step as u64);
        self.spool
            .write_all(&self.file.read(offset, step as usize)?)?;
        if self.spool.len() < self.snapshot.len() {
            return Ok(Some(self));
        }
        if self.spool.checksum() != self.snapshot.checksum() {
            return Err(StoreError::damaged("a snapshot has the wrong checksum"));
        }
        let _ = self.to.send(self.spool);
        Ok(None)
    }
}
