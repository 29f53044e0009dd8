//! [`Stores`]: which servers have lost their stores while running, and whether a write can still be durable.
//!
//! Such a server still acknowledges entries, because its memory can be the last copy, and because a new member needs its
//! vote to join. So the leader must admit no command unless each quorum includes a disk.

use alloc::collections::BTreeSet;

use raftbare::NodeId;
use raftbare::replica::{Payload, Replica};

/// The servers whose last report says that they lack their stores, including this node.
///
/// A report does not expire here, because a server that falls silent has not regained its store. Witnesses send
/// no reports, and count as having a store.
#[derive(Debug, Default)]
pub(super) struct Stores {
    missing: BTreeSet<NodeId>,
}

impl Stores {
    pub(super) fn record(&mut self, id: NodeId, lacks_store: bool) {
        if lacks_store {
            self.missing.insert(id);
        } else {
            self.missing.remove(&id);
        }
    }

    /// Writes are durable if the voters with a store are a majority: during joint consensus, of both sets of voters.
    pub(super) fn durability<P: Payload>(&self, replica: &Replica<P>) -> Durability {
        if self.missing.is_empty() {
            return Durability::Durable;
        }
        let node = replica.node();
        // A witness stores no commands, and can stand in for a server at any moment. Only the leader's disk has them then.
        let leader_has_store = node
            .leader_id()
            .is_none_or(|it| !self.missing.contains(&it));
        let has_store = |id: &&NodeId| match replica.is_witness(**id) {
            true => leader_has_store,
            false => !self.missing.contains(id),
        };
        let has_majority = |voters: &BTreeSet<NodeId>| {
            voters.is_empty() || voters.iter().filter(has_store).count() > voters.len() / 2
        };
        let config = node.config();
        match has_majority(&config.voters) && has_majority(&config.new_voters) {
            true => Durability::Durable,
            false => Durability::Lost,
        }
    }
}

/// Whether a committed command would be on a disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Durability {
    Durable,
    Lost,
}
