//! [`RefusedLeader`]: transfers the leadership away from a node with which its peers cannot open new connections.
//!
//! Such a leader keeps its open links, so it is not voted out. But a member that restarts can no longer follow it.

use raftbare::NodeId;
use raftbare::replica::{Payload, Replica};

/// How long a leader waits before each attempt. If all certificates expire together, the other servers notice theirs in
/// this time, and none of them remains a successor. A leader also accepts no writes during an attempt.
const PAUSE_MS: u64 = 3_000;

#[derive(Debug, Default)]
pub(super) struct RefusedLeader {
    /// When the next attempt is due. It is set only while this node leads and is refused.
    due_ms: Option<u64>,
    /// The next attempt prefers another target.
    last_target: Option<NodeId>,
}

impl RefusedLeader {
    /// Returns the target of a transfer that has just begun. No successor may be refused itself, or it would hand back.
    pub(super) fn step<P: Payload>(
        &mut self,
        replica: &mut Replica<P>,
        is_refused: bool,
        successors: impl Iterator<Item = NodeId>,
        now_ms: u64,
    ) -> Option<NodeId> {
        let node = replica.node();
        if !is_refused || !node.role().is_leader() {
            self.due_ms = None;
            return None;
        }
        let due_ms = *self.due_ms.get_or_insert(now_ms + PAUSE_MS);
        if now_ms < due_ms || node.transfer_target().is_some() {
            return None;
        }
        // A server that needs a snapshot cannot take over in time.
        let log_start = Some(node.log().snapshot_position().index);
        let voters = successors
            .filter(|id| node.config().voters.contains(id) && node.match_index(*id) >= log_start);
        let target =
            voters.max_by_key(|id| (Some(*id) != self.last_target, node.match_index(*id)))?;
        self.due_ms = Some(now_ms + PAUSE_MS);
        self.last_target = Some(target);
        replica.transfer_leadership(target).ok().map(|()| target)
    }
}
