//! [`Directory`]: keeps addresses and identities in step with the replicated state.

use raftbare::replica::Payload;
use raftbare_service::StateMachine;
use raftbare_service::engine::{Engine, Roster, Standing};

use crate::net::peers::Peers;

/// The roster that the connections of a node use.
#[derive(Debug)]
pub(crate) struct Directory {
    roster: Roster,
    /// Until the state has all that was in the log at the start, the log says more than the state.
    from: u64,
}

impl Directory {
    /// Takes what the log said at the start.
    pub(crate) fn new(roster: Roster, from: u64) -> Self {
        Self { roster, from }
    }

    pub(crate) fn roster(&self) -> &Roster {
        &self.roster
    }

    /// Passes on what has changed. Returns whether something has.
    pub(crate) fn update<M: StateMachine, P: Payload>(
        &mut self,
        engine: &Engine<M, P>,
        peers: &Peers,
    ) -> bool {
        if !engine.replica().node().config().voters.is_empty() {
            peers.identity.clear_first_nodes();
        }
        let roster = engine.replicated().roster();
        if engine.applied() < self.from || engine.is_rebuilding() || *roster == self.roster {
            return false;
        }
        for member in roster.members() {
            let is_new = self.roster.get(member.id) != Some(member);
            if is_new && member.standing != Standing::Removed && member.witness_address().is_none()
            {
                peers.suggest(member.id, member.address.clone());
            }
        }
        self.roster.clone_from(roster);
        peers.identity.set_roster(roster.clone());
        true
    }
}
