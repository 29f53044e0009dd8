//! [`Survey`]: the handshake extension with which a node that has a peer list learns the state of each listed peer.

use raftbare_service::engine::Member;
use serde::{Deserialize, Serialize};

/// A field of [`Details`](super::Details).
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Survey {
    /// With [`Hello::Witness`](super::Hello::Witness), asks for one of the other variants. With [`Hello::Join`](super::Hello::Join), asks the leader to first remove the
    /// member that the sender replaces. `peers` is the sender's list.
    Request { peers: Vec<String> },
    /// The response of a node without a store. The store ID in its [`PeerInfo`](super::PeerInfo) is the ID that its store will have.
    Empty(EmptyState),
    /// The response of a node with a store.
    Stored(StoreState),
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct EmptyState {
    /// The node's peer list, normalized and sorted.
    pub(crate) peers: Vec<String>,
    pub(crate) may_bootstrap: bool,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct StoreState {
    pub(crate) log: LogState,
    /// Whether the node leads, and has applied all entries of earlier leaders. Its `members` are then up to date.
    pub(crate) is_leader: bool,
    pub(crate) leader_address: Option<String>,
    /// The membership, without removed nodes.
    pub(crate) members: Vec<Member>,
    /// A node ID that the cluster has never used, as far as the node knows.
    pub(crate) free_id: u64,
}

/// What a log contains.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum LogState {
    Empty,
    /// Only the entries of term 0, which describe the initial cluster.
    Initial,
    /// An entry that a leader has written. Only such a log can contain a write.
    Written,
}
