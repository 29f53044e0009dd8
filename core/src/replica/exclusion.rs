//! [`Exclusion`]: the notices to followers that are excluded, because they have lost acknowledged entries (thesis §3.8).

use crate::{LogIndex, Node, NodeId, Term};

/// Sender and receiver state of the notices, which only inform the follower: the leader's node enforces the exclusion.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Exclusion {
    /// The follower that this leader notified at its last timeout.
    pub(super) notified: Option<NodeId>,
    /// When this follower was last notified.
    pub(super) learned_at: Option<NoticeStamp>,
}

/// The state of a follower at a notice. The notice expires when either value changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct NoticeStamp {
    term: Term,
    commit_index: LogIndex,
}

impl NoticeStamp {
    pub(super) fn of(node: &Node) -> Self {
        Self {
            term: node.current_term(),
            commit_index: node.commit_index(),
        }
    }
}
