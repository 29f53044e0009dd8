//! What a node knows about its current term.

use raftbare::{LogPosition, Node};

/// Returns whether the node knows that an entry of its current term is committed.
pub(super) fn has_committed_in_term(node: &Node) -> bool {
    node.log().entries().contains(LogPosition {
        term: node.current_term(),
        index: node.commit_index(),
    })
}
