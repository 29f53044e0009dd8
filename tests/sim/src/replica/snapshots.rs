//! Snapshots of the simulated state machine: taken, stored, loaded.

use alloc::format;
use alloc::vec::Vec;

use raftbare::LogIndex;
use raftbare::replica::{NewSnapshot, Replica, Snapshot};

use super::clients::RawViolation;
use super::disk::Step;
use super::flaw::ReplicaFlaw;
use super::{Command, ReplicaServer};
use crate::random::mix;
use crate::state::State;

/// Encodes a state: a few dozen bytes, and then a pattern up to this length. All bytes depend on the state.
fn encode(state: State, len: usize) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(len + 48);
    bytes.extend(state.applied.get().to_le_bytes());
    bytes.extend(state.digest.to_le_bytes());
    // Up to 31 bytes of padding, so that snapshots end at different offsets of a chunk.
    bytes.resize(16 + state.digest as usize % 32, state.digest as u8);
    let mut word = state.digest;
    while bytes.len() < len {
        word = mix(word + 1);
        bytes.extend(word.to_le_bytes());
    }
    bytes
}

/// Decodes a state. Returns `None` if the bytes are not a valid state.
fn decode(bytes: &[u8]) -> Option<State> {
    let (applied, rest) = bytes.split_first_chunk()?;
    let (digest, _) = rest.split_first_chunk()?;
    let state = State {
        applied: LogIndex::new(u64::from_le_bytes(*applied)),
        digest: u64::from_le_bytes(*digest),
    };
    (encode(state, bytes.len()) == bytes).then_some(state)
}

impl<P: Command> ReplicaServer<P> {
    /// Begins a snapshot if one is due.
    pub(super) fn begin_due_snapshot(&mut self) {
        let is_due = self.replica.as_ref().is_some_and(Replica::wants_snapshot);
        let waits = self.flaw == Some(ReplicaFlaw::SnapshotsWait) && self.is_sending_snapshot();
        if is_due && !waits {
            self.compact();
        }
        if self.replica.as_ref().is_some_and(Replica::wants_copy) {
            self.begin_snapshot();
        }
        if self.may_begin_snapshot()
            && let Err(violation) = self.check_log_is_compacted()
        {
            self.fail(violation);
        }
    }

    /// Compacts the log, or begins the snapshot for that.
    pub(super) fn compact(&mut self) {
        if !self.is_on_disk {
            return self.begin_snapshot();
        }
        // A busy disk cannot sync the state, so the marker then lags behind.
        if self.writing.is_none() {
            self.disk
                .perform(Step::State(self.state.applied, self.state));
        }
        if let Some(replica) = &mut self.replica {
            replica.compact_log(self.disk.applied);
            if self.random.chance(200) {
                replica.shrink_to_fit();
            }
        }
    }

    /// Returns whether a follower is being sent a snapshot.
    fn is_sending_snapshot(&self) -> bool {
        self.replica.as_ref().is_some_and(|replica| {
            let mut peers = replica.node().peers();
            peers.any(|id| replica.snapshot_progress(id).is_some())
        })
    }

    /// Returns whether no snapshot is being taken, and the state has applied all entries that the replica has returned.
    fn may_begin_snapshot(&self) -> bool {
        self.pending_snapshot.is_none() && self.apply_queue.is_empty() && self.has_drained_outputs
    }

    /// Begins a snapshot of the current state, if that has applied all entries that the replica has returned.
    fn begin_snapshot(&mut self) {
        if !self.may_begin_snapshot() {
            return;
        }
        let is_sending = self.is_sending_snapshot();
        let Some(mut new) = self.replica.as_mut().and_then(Replica::begin_snapshot) else {
            return;
        };
        self.counters.begun_while_sending += u64::from(is_sending);
        let position = new.position();
        let applied = self.state.applied;
        if position.index != applied {
            let detail = format!("{applied} is applied, and the snapshot should be at {position}");
            return self.fail(("A snapshot is of what is applied", detail));
        }
        if self.flaw != Some(ReplicaFlaw::SnapshotOfLaterState) {
            self.write_snapshot(&mut new);
        }
        self.pending_snapshot = Some(new);
    }

    /// Adds and stores the bytes, in two pieces.
    fn write_snapshot(&mut self, new: &mut NewSnapshot) {
        let bytes = encode(self.state, self.state_bytes);
        let (head, tail) = bytes.split_at(self.random.below(bytes.len() as u64) as usize);
        new.write(head);
        new.write(tail);
        self.disk.local = Some((new.position(), bytes));
    }

    /// Eventually finishes or abandons the snapshot in progress.
    pub(super) fn continue_snapshot(&mut self) {
        if self.pending_snapshot.is_none() || !self.random.chance(self.settings.finish) {
            return;
        }
        let (Some(mut new), Some(replica)) = (self.pending_snapshot.take(), &mut self.replica)
        else {
            return;
        };
        if self.random.chance(50) {
            replica.abandon_snapshot(new);
            self.disk.local = None;
            return;
        }
        if self.flaw == Some(ReplicaFlaw::SnapshotOfLaterState) {
            self.write_snapshot(&mut new);
        }
        let position = new.position();
        let Some(replica) = &mut self.replica else {
            return;
        };
        if replica.finish_snapshot(new) {
            return;
        }
        self.disk.local = None;
        let is_superseded = replica.node().log().snapshot_position().index >= position.index;
        if !is_superseded && !replica.is_stopped() {
            let detail = format!("that at {position} is not: {}", replica.node());
            self.fail(("A finished snapshot is the newest", detail));
        }
    }

    /// Returns the state that the stored snapshot contains.
    pub(super) fn stored_state(&self, snapshot: &Snapshot) -> Result<Option<State>, RawViolation> {
        if self.flaw == Some(ReplicaFlaw::LoadIgnored) {
            return Ok(None);
        }
        let bytes = self.disk.bytes_of(snapshot);
        let state = bytes.and_then(decode);
        let is_at_position = |state: &State| state.applied == snapshot.position().index;
        let state = state.filter(is_at_position);
        if state.is_none() {
            let bytes = bytes.map(|it| &it[..it.len().min(64)]);
            let detail = format!("{snapshot:?}, stored is {bytes:?}");
            return Err(("A loaded snapshot is the state there", detail));
        }
        Ok(state)
    }
}
