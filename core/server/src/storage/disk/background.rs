//! [`Background`]: reads and writes snapshots in steps, between the other tasks of the disk thread.

use std::io::Write as _;
use std::sync::mpsc::Sender;

use raftbare::replica::{NewSnapshot, Snapshot};
use tracing::info;

use crate::storage::log::{ReadSnapshot, Store, StoreError};
use crate::storage::spool::Spool;

/// A long-running disk operation. A batch waits for at most one of its steps.
pub(super) enum Background {
    /// Reads the stored snapshot into the spool, and sends the spool when it is complete.
    Reading(Snapshot, Box<dyn ReadSnapshot>, Spool, Sender<Spool>),
    /// Copies a new snapshot from a temporary spool. The number counts the bytes that are already written.
    Saving(NewSnapshot, Spool, u64),
}

impl Background {
    /// How many times faster than the log a snapshot must progress, because the log stays in memory until the snapshot is
    /// done.
    const SPEED_FACTOR: usize = 4;
    const MIN_STEP: usize = 1 << 20;
    const MAX_STEP: usize = 8 << 20;

    /// Does one step, sized by the `logged` bytes that the log has grown. Returns the remaining work, and the snapshot once
    /// it is saved.
    pub(super) fn step(
        self,
        store: &mut dyn Store,
        logged: usize,
    ) -> Result<(Option<Self>, Option<NewSnapshot>), StoreError> {
        let step = logged
            .saturating_mul(Self::SPEED_FACTOR)
            .clamp(Self::MIN_STEP, Self::MAX_STEP);
        match self {
            Self::Reading(snapshot, mut file, mut spool, to) => {
                let step = (snapshot.len() - spool.len()).min(step as u64);
                spool.write_all(&file.read(spool.len(), step as usize)?)?;
                if spool.len() < snapshot.len() {
                    return Ok((Some(Self::Reading(snapshot, file, spool, to)), None));
                }
                if spool.checksum() != snapshot.checksum() {
                    return Err(StoreError::damaged("a snapshot has the wrong checksum"));
                }
                let _ = to.send(spool);
                Ok((None, None))
            }
            Self::Saving(new, spool, saved) => {
                let part = spool.read(saved, step)?;
                store.save_own_snapshot(saved, &part)?;
                let saved = saved + part.len() as u64;
                if saved < spool.len() {
                    return Ok((Some(Self::Saving(new, spool, saved)), None));
                }
                log_saved(&new, saved);
                Ok((None, Some(new)))
            }
        }
    }
}

pub(super) fn log_saved(new: &NewSnapshot, len: u64) {
    info!(position = %new.position(), len, "saved a snapshot");
}
