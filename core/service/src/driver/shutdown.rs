//! [`GracefulShutdown`]: a leader transfers its leadership before it shuts down.

use alloc::vec::Vec;

use raftbare::NodeId;
use raftbare::replica::{Payload, Replica};

/// A shutdown in progress.
#[derive(Debug)]
pub struct GracefulShutdown {
    /// The transfer targets that were already tried.
    tried: Vec<NodeId>,
    /// Until this time, the node waits for a new leader, because the election can need its vote.
    end_ms: u64,
    election_ms: u64,
}

impl GracefulShutdown {
    /// Begins a shutdown. `election_ms` is an upper bound on an election while a majority is up.
    #[must_use]
    pub fn new(now_ms: u64, election_ms: u64) -> Self {
        Self {
            tried: Vec::new(),
            end_ms: now_ms.saturating_add(election_ms),
            election_ms,
        }
    }

    /// Transfers the leadership if this node has it. Call this before each turn, until it returns `true`: then the
    /// cluster no longer needs this node.
    pub fn hand_over<P: Payload>(&mut self, replica: &mut Replica<P>, now_ms: u64) -> bool {
        self.hand_over_avoiding(replica, &|_| false, now_ms)
    }

    /// Like [`hand_over`](Self::hand_over), but tries the servers to avoid last.
    pub(crate) fn hand_over_avoiding<P: Payload>(
        &mut self,
        replica: &mut Replica<P>,
        is_avoided: &impl Fn(NodeId) -> bool,
        now_ms: u64,
    ) -> bool {
        let node = replica.node();
        if !node.role().is_leader() {
            return node.leader_id().is_some() || now_ms >= self.end_ms;
        }
        if node.transfer_target().is_some() {
            return false;
        }
        // The node with the longest log can take over at once. An unresponsive target costs a few heartbeats.
        let others = replica.servers().filter(|id| !self.tried.contains(id));
        let Some(next) = others.max_by_key(|id| (!is_avoided(*id), node.match_index(*id))) else {
            return true;
        };
        self.tried.push(next);
        self.end_ms = now_ms.saturating_add(self.election_ms);
        let _ = replica.transfer_leadership(next);
        false
    }
}
