//! [`RemovalCheck`]: a leader removes a voter only on fresh evidence that the remaining voters work. A joint configuration
//! that cannot be committed cannot be taken back either.
//!
//! The remaining voters must respond to the leader, and must store a new entry or position. Otherwise the removal is refused
//! within about 3 s.

use raftbare::NodeId;
use raftbare::replica::{Payload, QuorumCheck};

use super::Engine;
use super::error::Refused;
use crate::raw::RawMachine;
use crate::state::entry::Entry;

/// A removal is refused if the remaining voters have not responded for this long.
const TIMEOUT_MS: u32 = 3_000;
/// A check that is not polled for this long is abandoned, so that its evidence serves no later request.
const ABANDONED_MS: u32 = 500;

#[derive(Debug, Clone, Copy)]
pub(super) struct RemovalCheck {
    id: NodeId,
    quorum: QuorumCheck,
    /// The low bits of the time are enough for these short durations.
    began_ms: u32,
    polled_ms: u32,
}

impl<M: RawMachine, P: Payload> Engine<M, P> {
    /// Returns `false` while this leader waits for the other voters to show that the cluster works without this node.
    ///
    /// Call this about every 100 ms before a removal through the replica. [`change_members`](Self::change_members) does that
    /// itself. One node is checked at a time.
    pub fn may_remove(&mut self, id: NodeId, now_ms: u64) -> Result<bool, Refused> {
        let config = self.replica().node().config();
        let ms = now_ms as u32;
        // In these cases, the replica begins no removal of a voter.
        if !self.is_leader() || !config.voters.contains(&id) || config.is_joint_consensus() {
            return Ok(true);
        }
        let running = self
            .removal_check
            .filter(|check| ms.wrapping_sub(check.polled_ms) <= ABANDONED_MS);
        let mut check = running.unwrap_or_else(|| RemovalCheck {
            id,
            quorum: self.probe_voters(now_ms),
            began_ms: ms,
            polled_ms: ms,
        });
        if check.id != id {
            return Ok(false);
        }
        check.polled_ms = ms;
        let has_quorum = self.replica().has_quorum_without(id, check.quorum);
        let waits = !has_quorum && ms.wrapping_sub(check.began_ms) < TIMEOUT_MS;
        self.removal_check = waits.then_some(check);
        (has_quorum || waits)
            .then_some(has_quorum)
            .ok_or(Refused::Impossible)
    }

    /// In an idle cluster, only a new entry reveals a broken disk.
    fn probe_voters(&mut self, now_ms: u64) -> QuorumCheck {
        if self.takes_commands() {
            let time_ms = self.time_ms(now_ms);
            Entry::Wake { time_ms }.propose_at(self.date(time_ms), self.replica_mut());
        }
        self.replica_mut().begin_quorum_check()
    }
}
