//! [`Handover`]: transfers the leadership during a graceful shutdown, and decides when the node can stop.

use raftbare::NodeId;
use raftbare::replica::{Payload, Replica};

use super::term::has_committed_in_term;
use crate::driver::GracefulShutdown;

/// An upper bound for the duration of an election while a majority is up.
const ELECTION_MS: u64 = 1_000;
/// How long a leader with a witness repeats the transfer to a server that was able to take over, but is slow.
const RETRY_MS: u64 = 2_000;

/// How a node leaves its cluster at the end of a graceful shutdown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Departure {
    /// Another node leads, or this node has not led other servers during the shutdown.
    Clean,
    /// This node has led, and knows no successor. It can hold the only copy of recent writes.
    WithoutSuccessor,
}

#[derive(Debug)]
pub(super) struct Handover {
    transfer: GracefulShutdown,
    /// When this node was last seen leading other servers.
    led_ms: Option<u64>,
    /// Until this time, a transfer that has failed begins again.
    retry_until_ms: u64,
}

impl Handover {
    /// `has_successor`: another server is known to be able to lead.
    pub(super) fn begin<P: Payload>(
        replica: &Replica<P>,
        has_successor: bool,
        now_ms: u64,
    ) -> Self {
        let retries = has_successor && has_witness(replica);
        Self {
            transfer: GracefulShutdown::new(now_ms, ELECTION_MS),
            led_ms: None,
            retry_until_ms: if retries { now_ms + RETRY_MS } else { 0 },
        }
    }

    /// Returns how the node leaves, if it can stop now. A server that its peers refuse would have to hand over again.
    pub(super) fn poll<P: Payload>(
        &mut self,
        replica: &mut Replica<P>,
        is_refused: &impl Fn(NodeId) -> bool,
        now_ms: u64,
    ) -> Option<Departure> {
        if !self.can_stop(replica, is_refused, now_ms) {
            return None;
        }
        let node = replica.node();
        let knows_successor = node.leader_id().is_some_and(|leader| leader != node.id());
        if self.led_ms.is_none() || knows_successor {
            Some(Departure::Clean)
        } else {
            Some(Departure::WithoutSuccessor)
        }
    }

    fn can_stop<P: Payload>(
        &mut self,
        replica: &mut Replica<P>,
        is_refused: &impl Fn(NodeId) -> bool,
        now_ms: u64,
    ) -> bool {
        let has_ended = self
            .transfer
            .hand_over_avoiding(replica, is_refused, now_ms);
        let node = replica.node();
        if node.role().is_leader() {
            self.led_ms = replica.servers().next().map(|_| now_ms);
            if has_ended && now_ms < self.retry_until_ms {
                self.transfer = GracefulShutdown::new(now_ms, ELECTION_MS);
                return self
                    .transfer
                    .hand_over_avoiding(replica, is_refused, now_ms);
            }
            return has_ended;
        }
        // If the successor had to commit its first entry with a witness, that witness would refuse to vote for this node.
        let is_needed = has_witness(replica)
            && !has_committed_in_term(node)
            && self
                .led_ms
                .is_some_and(|led_ms| now_ms < led_ms + ELECTION_MS);
        has_ended && !is_needed
    }
}

fn has_witness<P: Payload>(replica: &Replica<P>) -> bool {
    replica.node().peers().any(|id| replica.is_witness(id))
}
