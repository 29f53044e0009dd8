//! For runtimes whose state is in a database, and so has an index of its own.

use raftbare::replica::Payload;

use super::Engine;
use crate::fault::Fault;
use crate::raw::RawMachine;
use crate::replicated::Replicated;

impl<M: RawMachine, P: Payload> Engine<M, P> {
    /// Continues with a state that has all entries up to this index, which can be ahead of the log. Returns the old state.
    pub fn continue_at(&mut self, index: u64, state: Replicated<M>) -> Replicated<M> {
        let (agreed, own) = (state.version(), *state.machine().versions_raw().end());
        let fault = (agreed > own).then_some(Fault::Newer(agreed));
        self.driver.continue_at(index, state, fault)
    }

    /// Returns whether a command has failed halfway. Then the state needs [`continue_at`](Self::continue_at).
    pub fn is_spoiled(&self) -> bool {
        self.driver.is_spoiled()
    }

    /// Stops applying commands for a moment, or goes on. All other work continues.
    pub fn set_paused(&mut self, is_paused: bool) {
        self.driver.set_paused(is_paused);
    }
}
