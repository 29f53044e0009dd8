//! [`Bootstrap`]: how the nodes of a static cluster, all with empty stores, create that cluster.

use alloc::vec::Vec;

use raftbare_service::bootstrap;

use super::packet::Hello;

/// What this node has heard from the other nodes of the initial cluster: the input of the [`bootstrap`] rule.
#[derive(Debug)]
pub(super) struct Bootstrap {
    id: u64,
    /// The IDs of the initial cluster, ascending.
    first_nodes: Vec<u64>,
    /// The last hello of each peer: the peer's ID, the time of arrival, and what the hello said.
    peers: Vec<(u64, u64, PeerState)>,
    /// When the peers must be probed again.
    next_probe_ms: u64,
}

/// What a peer's hello says about it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PeerState {
    /// The peer has no cluster, and agrees on the initial cluster.
    New,
    /// The peer has no cluster, and is configured with another initial cluster.
    OtherFirstNodes,
    /// The peer belongs to a cluster, whose leader will contact this node.
    Member,
}

impl Bootstrap {
    const PROBE_MS: u64 = 200;
    /// How long a hello is valid. Browsers let a background tab probe only once a second.
    const HELLO_TTL_MS: u64 = 3_000;

    pub(super) fn new(id: u64, first_nodes: Vec<u64>) -> Self {
        Self {
            id,
            first_nodes,
            peers: Vec::new(),
            next_probe_ms: 0,
        }
    }

    pub(super) fn first_nodes(&self) -> &[u64] {
        &self.first_nodes
    }

    pub(super) fn others(&self) -> impl Iterator<Item = u64> {
        let id = self.id;
        self.first_nodes.iter().copied().filter(move |it| *it != id)
    }

    /// Returns when the peers must be probed again.
    pub(super) fn deadline(&self) -> u64 {
        self.next_probe_ms
    }

    /// Returns whether the peers must be probed now, and if so, schedules the next probe.
    pub(super) fn must_probe(&mut self, now_ms: u64) -> bool {
        let is_due = now_ms >= self.next_probe_ms;
        if is_due {
            self.next_probe_ms = now_ms.saturating_add(Self::PROBE_MS);
        }
        is_due
    }

    pub(super) fn on_hello(&mut self, from: u64, hello: &Hello, now_ms: u64) {
        let peer_state = match hello {
            Hello { is_new: false, .. } => PeerState::Member,
            Hello { first_nodes, .. } if *first_nodes == self.first_nodes => PeerState::New,
            Hello { .. } => PeerState::OtherFirstNodes,
        };
        self.peers.retain(|it| it.0 != from);
        self.peers.push((from, now_ms, peer_state));
    }

    /// Returns what a peer's last hello said, unless that hello has expired.
    pub(super) fn peer_state(&self, id: u64, now_ms: u64) -> Option<PeerState> {
        let found = self.peers.iter().find(|it| it.0 == id);
        found
            .filter(|it| now_ms.saturating_sub(it.1) <= Self::HELLO_TTL_MS)
            .map(|it| it.2)
    }

    /// Returns whether this node must bootstrap the cluster now.
    pub(super) fn is_ready(&self, now_ms: u64) -> bool {
        bootstrap::is_due(self.id, &self.first_nodes, |id| {
            id == self.id || self.peer_state(id, now_ms) == Some(PeerState::New)
        })
    }
}
