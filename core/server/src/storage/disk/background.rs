//! [`Background`]: snapshots are read and written in parts, between the other jobs of the disk.

use std::io::Write as _;
use std::sync::mpsc::Sender;

use raftbare::replica::{NewSnapshot, Snapshot};
use tracing::info;

use crate::storage::log::{ReadSnapshot, Store, StoreError};
use crate::storage::spool::Spool;

/// Something that takes the disk long. A batch waits for one step at most.
pub(super) enum Background {
    /// The stored snapshot is read, and passed on when it is complete.
    Reading(Snapshot, Box<dyn ReadSnapshot>, Spool, Sender<Spool>),
    /// The next snapshot is written. The number says how many of its bytes are.
    Saving(NewSnapshot, Spool, u64),
}

impl Background {
    /// The log stays in memory until a snapshot is saved or loaded. So a snapshot moves this many times faster than the log.
    const LEAD: usize = 4;
    const MIN_STEP: usize = 1 << 20;
    const MAX_STEP: usize = 8 << 20;

    /// Does the next step, after the log has grown by these bytes. Returns what is left, and the snapshot once it is saved.
    pub(super) fn step(
        self,
        store: &mut dyn Store,
        logged: usize,
    ) -> Result<(Option<Self>, Option<NewSnapshot>), StoreError> {
        let step = logged
            .saturating_mul(Self::LEAD)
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
            Self::Saving(mut new, spool, saved) => {
                let part = spool.read(saved, step)?;
                store.save_own_snapshot(saved, &part)?;
                let saved = saved + part.len() as u64;
                if saved < spool.len() {
                    return Ok((Some(Self::Saving(new, spool, saved)), None));
                }
                new.set_checksum(saved, spool.checksum());
                info!(position = %new.position(), len = saved, "has a new snapshot");
                Ok((None, Some(new)))
            }
        }
    }
}
