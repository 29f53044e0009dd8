//! Support for runtimes whose state is in a database, which stores its own applied index.

use raftbare::replica::Payload;

use super::Engine;
use crate::driver::Fault;
use crate::raw::RawMachine;
use crate::state::replicated::Replicated;

impl<M: RawMachine, P: Payload> Engine<M, P> {
    /// Continues with a state that has applied all entries up to `index`, which can be beyond the end of the log.
    /// Returns the old state.
    pub fn continue_at(&mut self, index: u64, state: Replicated<M>) -> Replicated<M> {
        let finalized = state.version();
        let own = *state.machine().versions_raw().end();
        let fault = (finalized > own).then_some(Fault::Newer(finalized));
        self.driver.continue_at(index, state, fault)
    }

    /// Returns whether a command has failed halfway. Then the state needs [`continue_at`](Self::continue_at).
    pub fn is_poisoned(&self) -> bool {
        self.driver.is_poisoned()
    }

    /// Returns whether no member can supply a copy of the state: all have had time to answer a status poll, and none
    /// that still applies entries has reached `index`.
    pub fn lacks_donor(&self, index: u64) -> bool {
        // A new member polls nobody until it has installed a snapshot with the configuration.
        let node = self.replica().node();
        let knows_members = node
            .leader_id()
            .is_some_and(|leader| node.config().contains(leader));
        knows_members && self.reports.has_waited() && self.reports.past(index).next().is_none()
    }

    /// Pauses or resumes apply. All other work continues.
    pub fn set_paused(&mut self, is_paused: bool) {
        self.driver.set_paused(is_paused);
    }
}
