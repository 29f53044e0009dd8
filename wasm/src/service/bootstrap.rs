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
    /// At most one for each peer.
    hellos: Vec<LastHello>,
    /// When the peers must be probed again.
    next_probe_ms: u64,
}

/// The last handshake message of a peer.
#[derive(Debug)]
struct LastHello {
    from: u64,
    received_ms: u64,
    state: PeerState,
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
            hellos: Vec::new(),
            next_probe_ms: 0,
        }
    }

    pub(super) fn first_nodes(&self) -> &[u64] {
        &self.first_nodes
    }

    pub(super) fn peer_ids(&self) -> impl Iterator<Item = u64> {
        let id = self.id;
        self.first_nodes
            .iter()
            .copied()
            .filter(move |node| *node != id)
    }

    /// Returns when the peers must be probed again.
    pub(super) fn deadline(&self) -> u64 {
        self.next_probe_ms
    }

    /// Returns whether the peers must be probed now, and if so, schedules the next probe.
    pub(super) fn poll_probe(&mut self, now_ms: u64) -> bool {
        let is_due = now_ms >= self.next_probe_ms;
        if is_due {
            self.next_probe_ms = now_ms.saturating_add(Self::PROBE_MS);
        }
        is_due
    }

    pub(super) fn on_hello(&mut self, from: u64, hello: &Hello, now_ms: u64) {
        let state = match hello {
            Hello { is_new: false, .. } => PeerState::Member,
            Hello { first_nodes, .. } if *first_nodes == self.first_nodes => PeerState::New,
            Hello { .. } => PeerState::OtherFirstNodes,
        };
        self.hellos.retain(|last| last.from != from);
        self.hellos.push(LastHello {
            from,
            received_ms: now_ms,
            state,
        });
    }

    /// Returns what a peer's last hello said, unless that hello has expired.
    pub(super) fn peer_state(&self, id: u64, now_ms: u64) -> Option<PeerState> {
        let last = self.hellos.iter().find(|last| last.from == id)?;
        let age_ms = now_ms.saturating_sub(last.received_ms);
        (age_ms <= Self::HELLO_TTL_MS).then_some(last.state)
    }

    /// Returns whether this node must bootstrap the cluster now.
    pub(super) fn is_ready(&self, now_ms: u64) -> bool {
        bootstrap::is_due(self.id, &self.first_nodes, |id| {
            id == self.id || self.peer_state(id, now_ms) == Some(PeerState::New)
        })
    }
}
