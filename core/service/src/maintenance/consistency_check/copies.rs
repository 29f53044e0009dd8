//! Keeps a copy of a state from hiding a divergence that no checksum has shown yet.
//!
//! A copy equals its donor even if the donor is wrong. So a server with a copied state counts towards no majority until the copy
//! is *confirmed*: it equals all trusted servers, or a majority without copies. With two servers, nothing could contradict a
//! copy, so a server that has panicked keeps its own state.

use raftbare::NodeId;
use raftbare::replica::{Payload, Trouble};

use super::ConsistencyCheck;
use crate::driver::Fault;
use crate::engine::Engine;
use crate::raw::RawMachine;

#[derive(Debug, Default)]
pub(super) struct Copies {
    /// Checksums before this index can come from the state that the copy replaces.
    first_index: u64,
    /// Whether this node refuses a donor.
    pub(super) keeps_state: bool,
}

impl ConsistencyCheck {
    /// The node has panicked at a command that the only other server has applied.
    pub const KEEPS_STATE: Trouble =
        Trouble::new("does not copy the state of the only other server, which can be wrong");

    /// Returns the [donors](Engine::donors) whose state is safe to adopt.
    pub fn donors<M: RawMachine, P: Payload>(
        &self,
        engine: &Engine<M, P>,
    ) -> impl Iterator<Item = NodeId> {
        let expects_copy = self.own.is_copy && self.copies.first_index > engine.applied();
        let may_adopt = expects_copy && !self.must_keep_state(engine);
        engine
            .donors()
            .filter(move |id| may_adopt && !self.has_diverged(*id))
    }

    /// Returns whether this node has a copied state that is not confirmed, or is about to get one.
    #[must_use]
    pub fn has_unconfirmed_copy(&self) -> bool {
        self.own.is_copy
    }

    /// Notes that this node may get a state that has applied this index. Call this while you fetch a database, and with 0 to
    /// restore the [flag](Self::has_unconfirmed_copy) of an earlier process.
    pub fn expect_copy(&mut self, index: u64) {
        self.own.is_copy = true;
        self.copies.first_index = self.copies.first_index.max(index);
    }

    /// Notes that this node's state at this index is known to be right.
    pub(super) fn confirm_copy(&mut self, index: u64) {
        if self.own.is_copy && index >= self.copies.first_index && !self.resync.is_running() {
            self.own.is_copy = false;
            self.announce_soon();
        }
    }

    pub(super) fn step_copies<M: RawMachine, P: Payload>(&mut self, engine: &Engine<M, P>) {
        let has_donor = engine.donors().next().is_some();
        self.copies.keeps_state = has_donor && self.must_keep_state(engine);
        if (has_donor && !self.copies.keeps_state) || self.resync_donor().is_some() {
            self.expect_copy(engine.applied().saturating_add(1));
        }
    }

    /// A panic on one of two servers can be the first sign that their states differ.
    pub(super) fn must_keep_state<M: RawMachine, P: Payload>(&self, engine: &Engine<M, P>) -> bool {
        engine.stall().is_some_and(|it| it.fault == Fault::Panicked)
            && engine.replica().servers().count() == 1
            && self.diverged_at().is_none()
            && !self.resync.is_adopting()
    }
}
