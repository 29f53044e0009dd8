//! Keeps a copy of a state from hiding a divergence that no checksum has shown yet.
//!
//! A copy equals its donor even if the donor is wrong. So a server with a copied state counts towards no majority until the copy
//! is *confirmed*: it equals all trusted servers, or a majority without copies. A server that has panicked keeps its own state
//! if the donor is known to differ from it, or if no third server could contradict the copy.

use raftbare::NodeId;
use raftbare::replica::{Payload, Trouble};

use super::ConsistencyCheck;
use crate::driver::Fault;
use crate::engine::Engine;
use crate::raw::RawMachine;

/// The details of `Server::is_copy` for this node.
///
/// [`expect_copy`](ConsistencyCheck::expect_copy) sets that flag before a copy arrives: at a snapshot from the leader, when a
/// halted node has a donor, or in a resync. Only [`confirm_copy`](ConsistencyCheck::confirm_copy) clears the flag, and never
/// during a resync.
#[derive(Debug, Default)]
pub(super) struct Copies {
    /// Checksums before this index can come from the state that the copy replaces. Never decreases.
    first_index: u64,
    /// Whether this node refuses all donors, although they are not known to have diverged.
    keeps_state: bool,
}

impl ConsistencyCheck {
    /// The node has panicked at a command that another server has applied, and the state of either can be wrong.
    pub const KEEPS_STATE: Trouble =
        Trouble::new("does not copy the state of another server, because that state can be wrong");

    /// Returns the [donors](Engine::donors) whose state is safe to adopt.
    pub fn donors<M: RawMachine, P: Payload>(
        &self,
        engine: &Engine<M, P>,
    ) -> impl Iterator<Item = NodeId> {
        // The node offers no donor before its state is marked as a copy.
        let expects_copy = self.own.is_copy && self.copies.first_index > engine.applied();
        self.candidates(engine)
            .filter(move |id| expects_copy && !self.is_doubtful(engine, *id))
    }

    /// Returns the donors that are not known to have diverged.
    pub(super) fn candidates<M: RawMachine, P: Payload>(
        &self,
        engine: &Engine<M, P>,
    ) -> impl Iterator<Item = NodeId> {
        engine.donors().filter(|id| !self.has_diverged(*id))
    }

    /// Returns whether this node has the problem [`KEEPS_STATE`](Self::KEEPS_STATE).
    #[must_use]
    pub fn keeps_state(&self) -> bool {
        self.copies.keeps_state
    }

    /// Returns whether this node has a copied state that is not confirmed, or is about to get one.
    #[must_use]
    pub fn has_unconfirmed_copy(&self) -> bool {
        self.own.is_copy
    }

    /// Records that this node may get a state that has applied this index. Call this while you fetch a database, and with 0 to
    /// restore the [flag](Self::has_unconfirmed_copy) of an earlier process.
    pub fn expect_copy(&mut self, index: u64) {
        self.own.is_copy = true;
        self.copies.first_index = self.copies.first_index.max(index);
    }

    /// Records that this node's state at this index is known to be right.
    pub(super) fn confirm_copy(&mut self, index: u64) {
        if self.own.is_copy && index >= self.copies.first_index && !self.resync.is_running() {
            self.own.is_copy = false;
            self.announce_soon();
        }
    }

    /// Marks the state as a copy if it is about to be replaced, and finds out whether this node refuses all donors.
    pub(super) fn step_copies<M: RawMachine, P: Payload>(&mut self, engine: &Engine<M, P>) {
        let can_adopt = (self.candidates(engine)).any(|id| !self.is_doubtful(engine, id));
        self.copies.keeps_state = !can_adopt && self.candidates(engine).next().is_some();
        if can_adopt || self.resync_donor().is_some() {
            self.expect_copy(engine.applied().saturating_add(1));
        }
    }

    /// Returns whether the state of this donor could replace the only right state. There is no such doubt if this node has
    /// diverged, or if the operator has named the donor.
    fn is_doubtful<M: RawMachine, P: Payload>(&self, engine: &Engine<M, P>, donor: NodeId) -> bool {
        let differs = !self.own.verdict.is_unstable
            && (self.members.get(&donor)).is_some_and(|it| it.comparison.first_mismatch.is_some());
        // The panic itself can be the first sign that the states differ.
        let is_pair = engine.replica().servers().count() == 1;
        engine.stall().is_some_and(|it| it.fault == Fault::Panicked)
            && (differs || is_pair)
            && self.diverged_at().is_none()
            && !self.resync.adopts_from(donor)
    }
}
