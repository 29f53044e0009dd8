//! [`GracefulShutdown`]: a node that shuts down hands over its leadership first.

use alloc::vec::Vec;

use raftbare::NodeId;
use raftbare::replica::{Payload, Replica};

/// A shutdown that has begun.
#[derive(Debug)]
pub struct GracefulShutdown {
    /// The nodes that were asked to take over.
    tried: Vec<NodeId>,
    /// Until then, the node waits for the next leader, so that this one can have its vote.
    end_ms: u64,
    election_ms: u64,
}

impl GracefulShutdown {
    /// Begins a shutdown. An election takes less time than `election_ms` if a majority is up.
    #[must_use]
    pub fn new(now_ms: u64, election_ms: u64) -> Self {
        Self {
            tried: Vec::new(),
            end_ms: now_ms.saturating_add(election_ms),
            election_ms,
        }
    }

    /// Hands over if this node leads. Returns whether the others need this node no longer.
    pub fn hand_over<P: Payload>(&mut self, replica: &mut Replica<P>, now_ms: u64) -> bool {
        let node = replica.node();
        if !node.role().is_leader() {
            return node.leader_id().is_some() || now_ms >= self.end_ms;
        }
        if node.transfer_target().is_some() {
            return false;
        }
        // The node with the longest log can take over at once. One that does not answer costs some heartbeats.
        let others = replica.servers().filter(|id| !self.tried.contains(id));
        let Some(next) = others.max_by_key(|id| node.match_index(*id)) else {
            return true;
        };
        self.tried.push(next);
        self.end_ms = now_ms.saturating_add(self.election_ms);
        let _ = replica.transfer_leadership(next);
        false
    }
}
