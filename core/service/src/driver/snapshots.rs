//! [`Snapshots`]: decides when this node takes a snapshot for log compaction, and starts the job.

use alloc::vec::Vec;

use raftbare::replica::{Batch, Payload, Snapshot};

use super::{Driver, Job, Options, ReplicatedState, Stop};
use crate::random::Random;

/// The snapshot schedule.
#[derive(Debug)]
pub(super) struct Snapshots {
    /// Whether a snapshot job is in progress.
    pub(super) is_busy: bool,
    /// The newest snapshot that a batch has installed, or is about to install.
    stored: Option<Snapshot>,
    /// The size of the commands that were applied since the last snapshot. `u64::MAX` forces a snapshot.
    unsaved_bytes: u64,
    /// The jitter that is added to the next threshold, in 256ths of the threshold. Below [`Self::MAX_DELAY`].
    delay: u64,
}

impl Snapshots {
    /// The commands since the last snapshot stay in memory. A snapshot is due when they reach the size of the last
    /// snapshot divided by this number, plus up to a quarter of jitter.
    const SIZE_DIVISOR: u64 = 6;

    /// The lower and upper bound of that threshold.
    const UNSAVED_BYTES: (u64, u64) = (16 << 20, 256 << 20);

    /// The bytes that a command takes besides its payload, in memory and in the log.
    const ENTRY_OVERHEAD: u64 = 64;

    /// A snapshot keeps the disk busy for a while. If the nodes take their snapshots at different times, a majority
    /// stays fast.
    const MAX_DELAY: u64 = 64;

    pub(super) fn new(options: &Options, random: &mut Random) -> Self {
        let delay = match options.has_copy {
            true => random.below(Self::MAX_DELAY),
            false => 0,
        };
        Self {
            is_busy: false,
            stored: None,
            unsaved_bytes: 0,
            delay,
        }
    }

    /// Records a batch that goes to the store.
    pub(super) fn record_batch<P>(&mut self, batch: &Batch<P>) {
        if let Some(snapshot) = batch.snapshot() {
            self.stored = Some(snapshot.clone());
        }
    }

    /// Returns whether no other snapshot is about to replace `current`.
    pub(super) fn is_settled(&self, current: Option<&Snapshot>) -> bool {
        !self.is_busy && (self.stored.is_none() || self.stored.as_ref() == current)
    }

    /// Counts an applied command towards the threshold.
    pub(super) fn record_command(&mut self, command: &[u8]) {
        let len = u64::try_from(command.len()).unwrap_or(u64::MAX);
        let len = len.saturating_add(Self::ENTRY_OVERHEAD);
        self.unsaved_bytes = self.unsaved_bytes.saturating_add(len);
    }

    /// Returns whether the threshold is reached. `last` is the size of the last snapshot.
    fn is_due(&self, last: u64, is_ahead: bool, options: &Options) -> bool {
        let (min, max) = Self::UNSAVED_BYTES;
        let bytes = match options.snapshot_bytes {
            Some(bytes) => bytes,
            // Until the version is finalized, a rollback is possible, but only while the old binary can read the
            // snapshot.
            None if is_ahead => max,
            None => (last / Self::SIZE_DIVISOR).clamp(min, max),
        };
        let more = bytes.saturating_mul(self.delay) / 256;
        self.unsaved_bytes >= bytes.saturating_add(more)
    }
}

impl<S: ReplicatedState, P: Payload> Driver<S, P> {
    /// Requests a snapshot even if none is due. Returns `false` if the last snapshot already covers all applied
    /// entries.
    pub fn save_soon(&mut self) -> bool {
        let last = self.replica.node().log().snapshot_position().index;
        let is_new = self.replica.applied() > last;
        if is_new {
            self.snapshots.unsaved_bytes = u64::MAX;
        }
        is_new
    }

    /// Begins a snapshot if one is due.
    pub(super) fn next_snapshot_job(&mut self) -> Option<Job<P>> {
        let last = self.replica.snapshot().map_or(0, Snapshot::len);
        let is_ahead = self.state().is_ahead();
        let is_due =
            self.snapshots.is_due(last, is_ahead, &self.options) || self.replica.wants_snapshot();
        if self.snapshots.is_busy || !is_due || !self.applier.is_current() {
            return None;
        }
        let new = self.replica.begin_snapshot()?;
        self.snapshots.unsaved_bytes = 0;
        self.snapshots.is_busy = true;
        if self.options.has_copy {
            self.snapshots.delay = self.random.below(Snapshots::MAX_DELAY);
            return Some(Job::SaveCopy(new));
        }
        let mut bytes = Vec::new();
        if self.state().save(&mut bytes).is_err() {
            self.stop = Some(Stop::UnreadableSnapshot);
            return None;
        }
        Some(Job::Save(new, bytes))
    }
}
