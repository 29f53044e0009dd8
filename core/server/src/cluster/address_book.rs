//! [`Directory`]: propagates the replicated membership to the network layer.

use raftbare::replica::Payload;
use raftbare_service::StateMachine;
use raftbare_service::engine::{Engine, Roster, Standing};

use crate::net::peers::Peers;

/// The membership by which a node addresses and admits its peers.
#[derive(Debug)]
pub(crate) struct Directory {
    roster: Roster,
    /// The last log index at startup. Until the node has applied it, the membership read from the log is newer than the
    /// state's.
    from: u64,
}

impl Directory {
    /// Starts from the membership in the log, whose last entry has the given index.
    pub(crate) fn new(roster: Roster, from: u64) -> Self {
        Self { roster, from }
    }

    pub(crate) fn roster(&self) -> &Roster {
        &self.roster
    }

    /// Propagates changes of the membership to `peers`. Returns whether there were any.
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
