//! [`Snapshots`]: snapshots of the own state, when one is due and how it is made.

use alloc::vec::Vec;

use raftbare::replica::{Batch, Payload, Snapshot};

use super::{Driver, Job, Options, ReplicatedState, Stop};
use crate::random::Random;

/// The snapshots of a driver.
#[derive(Debug)]
pub(super) struct Snapshots {
    /// A snapshot is being made or stored.
    pub(super) is_busy: bool,
    /// The newest snapshot that a batch has brought into use, or is about to.
    stored: Option<Snapshot>,
    /// Number of bytes of the commands that were applied since the last snapshot.
    unsaved_bytes: u64,
    /// How many more bytes than usual the next snapshot waits for, in parts of 256.
    delay: u64,
}

impl Snapshots {
    /// The commands since the last snapshot stay in memory. A new one is due when they have this part of its bytes, and
    /// at most a quarter more.
    const SIZE_DIVISOR: u64 = 6;

    /// But at least and at most at these bytes.
    const UNSAVED_BYTES: (u64, u64) = (16 << 20, 256 << 20);

    /// Number of bytes that a command takes in addition, in memory and in the log.
    const ENTRY_OVERHEAD: u64 = 64;

    /// Snapshots keep the disk busy for a while. If the nodes make theirs at different times, a majority stays fast.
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

    /// Takes note that the store gets this batch.
    pub(super) fn record_batch<P>(&mut self, batch: &Batch<P>) {
        if let Some(snapshot) = batch.snapshot() {
            self.stored = Some(snapshot.clone());
        }
    }

    /// Returns whether no other snapshot is about to take the place of this one.
    pub(super) fn is_settled(&self, current: Option<&Snapshot>) -> bool {
        !self.is_busy && (self.stored.is_none() || self.stored.as_ref() == current)
    }

    /// Takes note that this command was applied.
    pub(super) fn record_command(&mut self, command: &[u8]) {
        let len = u64::try_from(command.len()).unwrap_or(u64::MAX);
        let len = len.saturating_add(Self::ENTRY_OVERHEAD);
        self.unsaved_bytes = self.unsaved_bytes.saturating_add(len);
    }

    /// Returns whether the commands since the last snapshot, which has this length, have enough bytes for a new one.
    fn is_due(&self, last: u64, is_ahead: bool, options: &Options) -> bool {
        let (min, max) = Self::UNSAVED_BYTES;
        let bytes = match options.snapshot_bytes {
            Some(bytes) => bytes,
            // Until the version is agreed, the old program can be put back, as long as it can read the snapshot.
            None if is_ahead => max,
            None => (last / Self::SIZE_DIVISOR).clamp(min, max),
        };
        let more = bytes.saturating_mul(self.delay) / 256;
        self.unsaved_bytes >= bytes.saturating_add(more)
    }
}

impl<S: ReplicatedState, P: Payload> Driver<S, P> {
    /// Makes a snapshot soon, even if none is due. Returns whether it will: not if the last one has all commands.
    pub fn save_soon(&mut self) -> bool {
        let last = self.replica.node().log().snapshot_position().index;
        let is_new = self.replica.applied() > last;
        if is_new {
            self.snapshots.unsaved_bytes = u64::MAX;
        }
        is_new
    }

    /// Begins a snapshot if it is due.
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
