//! How a cluster gets its ID: as soon as it has a leader, and all members are running.
//!
//! A leader takes two steps. For each, *all* members must have its configuration, and must announce its term and its
//! cluster ID.
//!
//! 1. All announce that they have no ID. The leader stores a random, *provisional* ID, which the others copy. If two
//!    leaders have done so, the higher ID wins.
//! 2. All announce that they have stored that ID. The leader makes the ID *final*, and so does each node with that ID
//!    that hears of it.
//!
//! # Why no member is locked out
//!
//! Only a final ID refuses anybody, so it is enough that each member has the ID of step 2, and keeps it.
//!
//! - The leader's members have stored the ID before they entered a later term. So a node that is added later gets its
//!   entries from a leader with the ID, and stores the ID before those entries.
//! - Only a node without an ID proposes one, and a provisional ID only rises. So no member has ever had a higher ID, and
//!   none will propose one. A removed node can have a higher ID, but a node changes its ID only for that of a member.
//!
//! Neither step has a timeout: while a member is off, the cluster works without a final ID. The ID is not a log entry,
//! because a node must know it before it accepts any entry, and also while it cannot apply its log.

use raftbare::Node;

use super::Gate;
use crate::identity::{Identity, random};
use crate::link::{Network, NodeSet};

/// The interval at which a leader asks again. Earlier responses do not count: a board can have been swapped since.
const ROUND_MS: u64 = 500;

impl<N: Network> Gate<'_, N> {
    /// Takes the leader's next step, if it is due. Call this in each turn.
    #[inline(never)]
    pub(crate) fn negotiate_cluster_id(&mut self, node: &Node, now_ms: u64) {
        if self.stored.is_final || self.unsaved().is_some() || !leads_with_replicated_config(node) {
            self.next_round_ms = 0;
            return;
        }
        let members = NodeSet::of_config(node.config());
        if now_ms >= self.next_round_ms {
            self.next_round_ms = now_ms + ROUND_MS;
            self.confirmed = NodeSet::EMPTY;
            self.confirmed.insert(self.address);
            self.ask(Some(node), members);
        }
        if members.without(self.confirmed).is_empty() {
            match self.stored.cluster {
                None => self.wanted.cluster = Some(random(self.nonce.get().into())),
                Some(_) => self.wanted.is_final = true,
            }
        }
    }

    /// Copies the cluster ID of an admitted sender, or its finality.
    pub(super) fn learn(&mut self, node: &Node, from: u8, sender: Identity) {
        let own = &mut self.wanted;
        own.is_final |= sender.is_final;
        if sender.cluster > own.cluster
            && (own.cluster.is_none() || NodeSet::of_config(node.config()).contains(from))
        {
            own.cluster = sender.cluster;
        }
    }

    /// Returns the identity that must be stored before the next batch of the replica.
    pub(crate) fn unsaved(&self) -> Option<Identity> {
        (self.wanted != self.stored).then_some(self.wanted)
    }

    /// Records that an identity is durable, and spreads the news without waiting for the next round.
    pub(crate) fn on_saved(&mut self, node: &Node, identity: Identity) {
        if core::mem::replace(&mut self.stored, identity) == identity {
            return;
        }
        self.next_round_ms = 0;
        for to in NodeSet::of_config(node.config()).iter() {
            self.introduce(Some(node), to);
        }
    }
}

fn leads_with_replicated_config(node: &Node) -> bool {
    let has_config = |id| {
        let entry = node
            .match_index(id)
            .and_then(|index| node.log().get_position_and_config(index));
        entry.is_some_and(|(_, config)| config == node.config())
    };
    node.role().is_leader() && node.peers().all(has_config)
}
