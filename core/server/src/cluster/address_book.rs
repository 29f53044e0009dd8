//! [`AddressBook`]: propagates the replicated membership to the network layer.

use raftbare::replica::Payload;
use raftbare_service::StateMachine;
use raftbare_service::engine::{Engine, MemberState, Membership};

use crate::net::peers::Peers;

/// The membership by which a node addresses and admits its peers.
#[derive(Debug)]
pub(crate) struct AddressBook {
    membership: Membership,
    /// The last log index at startup. Until the node has applied it, the membership read from the log is newer than the
    /// state's.
    startup_index: u64,
}

impl AddressBook {
    /// Starts from the membership in the log, whose last entry has the given index.
    pub(crate) fn new(membership: Membership, startup_index: u64) -> Self {
        Self {
            membership,
            startup_index,
        }
    }

    pub(crate) fn membership(&self) -> &Membership {
        &self.membership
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
        let membership = engine.replicated().membership();
        if engine.applied() < self.startup_index
            || engine.is_rebuilding()
            || *membership == self.membership
        {
            return false;
        }
        for member in membership.members() {
            let is_new = self.membership.get(member.id) != Some(member);
            if is_new
                && member.standing != MemberState::Removed
                && member.witness_address().is_none()
            {
                peers.suggest(member.id, member.address.clone());
            }
        }
        self.membership.clone_from(membership);
        peers.identity.set_membership(membership.clone());
        true
    }
}
