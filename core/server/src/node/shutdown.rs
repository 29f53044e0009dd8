//! [`Shutdown`]: hands over the leadership, and says so if that fails.

use raftbare::replica::Replica;
use raftbare_service::driver::GracefulShutdown;
use tracing::warn;

use crate::cluster::fault_tolerance::has_committed_in_term;
use crate::storage::disk::Payload;
use crate::{Status, Stop};

/// An upper bound for the duration of an election while a majority is up.
const ELECTION_MS: u64 = 1_000;
/// How long a leader with a witness repeats the transfer to a server that was able to take over, but is slow.
const RETRY_MS: u64 = 2_000;

const NO_HANDOVER: &str = "no other server has taken over the leadership, so the service may be down until this node is \
                           back. Keep its data directory, which can hold the only copy of recent writes";

/// A graceful shutdown in progress.
pub(super) struct Shutdown {
    handover: GracefulShutdown,
    /// When this node was last seen leading other servers.
    led_ms: Option<u64>,
    retry_until_ms: u64,
}

impl Shutdown {
    pub(super) fn begin(status: &Status, now_ms: u64) -> Self {
        let (id, tolerance) = (status.id, &status.fault_tolerance);
        let is_critical = tolerance.critical_members.iter().any(|it| it.contains(&id));
        if is_critical && !status.is_only_server() {
            warn!(id, "this node shuts down although {tolerance}");
        }
        let retries =
            tolerance.survives_any_loss() && status.members.iter().any(|it| it.is_witness);
        Self {
            handover: GracefulShutdown::new(now_ms, ELECTION_MS),
            led_ms: None,
            retry_until_ms: if retries { now_ms + RETRY_MS } else { 0 },
        }
    }

    /// Call this before each turn. Returns whether the node can stop.
    pub(super) fn step(&mut self, replica: &mut Replica<Payload>, now_ms: u64) -> bool {
        let is_free = self.handover.hand_over(replica, now_ms);
        let node = replica.node();
        if node.role().is_leader() {
            self.led_ms = replica.servers().next().map(|_| now_ms);
            if is_free && now_ms < self.retry_until_ms {
                self.handover = GracefulShutdown::new(now_ms, ELECTION_MS);
                return self.handover.hand_over(replica, now_ms);
            }
            return is_free;
        }
        // If the successor had to commit its first entry with a witness, that witness would refuse to vote for this node.
        let is_needed = node.peers().any(|id| replica.is_witness(id))
            && !has_committed_in_term(node)
            && self.led_ms.is_some_and(|it| now_ms < it + ELECTION_MS);
        is_free && !is_needed
    }

    pub(super) fn finish(&self, replica: &Replica<Payload>) -> Stop {
        let node = replica.node();
        if self.led_ms.is_none() || node.leader_id().is_some_and(|it| it != node.id()) {
            return Stop::shut_down();
        }
        warn!(id = node.id().get(), "{NO_HANDOVER}");
        Stop::shut_down().map_text(|it| format!("{it}, but {NO_HANDOVER}"))
    }
}
