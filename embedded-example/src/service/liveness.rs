//! [`FailureDetector`]: tracks which members respond to this node's heartbeats while it leads.

use raftbare::{Node, Term};

use super::config::bit;
use crate::identity::address;
use crate::link::MAX_ADDRESS;

/// A leader's view of the members, with one bit per node ID. A member in neither set has not had time to respond yet.
#[derive(Clone, Copy)]
pub(super) struct Liveness {
    pub(super) present: u16,
    pub(super) absent: u16,
}

pub(super) struct FailureDetector {
    /// A member that was silent for this long is absent.
    silence_ms: u64,
    /// When the last message of each node arrived.
    heard_ms: [u64; MAX_ADDRESS as usize + 1],
    /// The last term in which this node has led, and when it became leader.
    lead: (Term, u64),
}

impl FailureDetector {
    pub(super) fn new(silence_ms: u64) -> Self {
        Self {
            silence_ms,
            heard_ms: [0; _],
            lead: (Term::ZERO, 0),
        }
    }

    pub(super) fn on_message(&mut self, from: u8, now_ms: u64) {
        if let Some(heard_ms) = self.heard_ms.get_mut(usize::from(from)) {
            *heard_ms = now_ms;
        }
    }

    /// Returns whether a node has sent no message for so long that it counts as absent.
    pub(super) fn is_silent(&self, id: u8, now_ms: u64) -> bool {
        let heard_ms = self.heard_ms.get(usize::from(id));
        heard_ms.is_none_or(|heard_ms| now_ms >= heard_ms + self.silence_ms)
    }

    /// Call this in each turn. Returns `None` unless the node leads.
    pub(super) fn liveness(&mut self, node: &Node, now_ms: u64) -> Option<Liveness> {
        if !node.role().is_leader() {
            return None;
        }
        if self.lead.0 != node.current_term() {
            self.lead = (node.current_term(), now_ms);
        }
        self.on_message(address(node.id()), now_ms);
        let mut liveness = Liveness {
            present: 0,
            absent: u16::MAX,
        };
        for id in node.config().unique_nodes().map(address) {
            let bit = bit(id)?;
            let heard_ms = self.heard_ms[usize::from(id)];
            if now_ms < heard_ms.max(self.lead.1) + self.silence_ms {
                liveness.absent &= !bit;
                liveness.present |= if heard_ms >= self.lead.1 { bit } else { 0 };
            }
        }
        Some(liveness)
    }
}
