//! Support for a state in a database, which can be ahead of the log, and sometimes pauses apply.

use raftbare::replica::Payload;

use super::fault::{Fault, Stall};
use super::{Driver, ReplicatedState};

impl<S: ReplicatedState, P: Payload> Driver<S, P> {
    /// Continues with a state that has applied all entries up to `index`. A `fault` halts apply there. Returns the old
    /// state.
    pub(crate) fn continue_at(&mut self, index: u64, state: S, fault: Option<Fault>) -> S {
        let old = self.adopt(index, state);
        self.applier.fall_behind();
        self.applier.stall = fault.map(|fault| Stall { index, fault });
        old
    }

    pub(crate) fn must_wait_to_apply_ahead(&self) -> bool {
        self.applier.must_wait_to_apply_ahead(&self.replica)
    }

    /// Applies a committed entry that is not in the log, after `prepare` has seen the state. Returns whether that succeeds.
    pub(crate) fn apply_ahead(
        &mut self,
        index: u64,
        command: Option<&[u8]>,
        prepare: impl FnOnce(&mut S),
    ) -> bool {
        prepare(&mut self.applier.state);
        self.applier.apply_ahead(index, command)
    }

    pub(crate) fn is_poisoned(&self) -> bool {
        self.applier.is_poisoned()
    }

    pub(crate) fn set_paused(&mut self, is_paused: bool) {
        self.has_more = true;
        self.applier.set_paused(is_paused, &self.replica);
    }

    /// Returns whether the state is current, or would be without a pause.
    pub(crate) fn is_current_or_paused(&self) -> bool {
        self.applier.is_current_or_paused()
    }
}
