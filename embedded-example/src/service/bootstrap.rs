//! [`Bootstrap`]: the probes with which boards follow the [bootstrap rule](raftbare_service::bootstrap).
//!
//! A board runs one round of probes before it formats its store. The board with the lowest ID runs a second round before
//! it creates the cluster.

use embassy_time::{Duration, Instant};

use super::config::bit;
use super::{Stop, Waiting};
use crate::link::{Kind, MAX_PAYLOAD, Network, NodeSet};

/// The first byte of a probe. No envelope of a replica and no packet of an engine begins with this byte.
const TAG: u8 = 0x47;

/// The bit of the second byte that marks a request.
const REQUEST: u8 = 0x80;

/// The interval between probes.
pub(super) const PROBE_INTERVAL: Duration = Duration::from_millis(100);

/// How far a node is in the bootstrap. The discriminants are sent in probes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BootstrapState {
    /// The node's flash is empty.
    Blank = 0,
    /// The node has a store, and its log is empty.
    New = 1,
    /// The node has entries in its log.
    Member = 2,
    /// Like `Member`, and the receiver of the probe is not a member and never was.
    NeverMember = 3,
}

/// The bootstrap message, both request and response: the sender's state and configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Probe {
    pub(super) state: BootstrapState,
    /// The sender's initial cluster, with one bit per node ID.
    pub(super) initial_cluster: u16,
    /// Whether the receiver must respond with a probe of its own.
    pub(super) is_request: bool,
}

impl Probe {
    pub(super) fn send(self, to: u8, network: &impl Network) {
        let request = if self.is_request { REQUEST } else { 0 };
        let [low, high] = self.initial_cluster.to_le_bytes();
        let bytes = [TAG, self.state as u8 | request, low, high];
        let payload = heapless::Vec::<u8, MAX_PAYLOAD>::from_slice(&bytes);
        network.send(to, Kind::Raft, payload.unwrap_or_default());
    }

    /// Decodes a probe. Returns `None` for any other message.
    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let &[TAG, second, low, high] = bytes else {
            return None;
        };
        let state = match second & !REQUEST {
            0 => BootstrapState::Blank,
            1 => BootstrapState::New,
            2 => BootstrapState::Member,
            3 => BootstrapState::NeverMember,
            _ => return None,
        };
        Some(Self {
            state,
            initial_cluster: u16::from_le_bytes([low, high]),
            is_request: second & REQUEST != 0,
        })
    }
}

/// Probes the other nodes of the initial cluster until all of them have reached this node's state.
#[derive(Debug)]
pub(super) struct Bootstrap {
    own: Probe,
    /// The initial nodes that are not known to be ready, with one bit per node ID. A joining node needs a response from
    /// only one.
    missing: u16,
    /// When to send the next probes.
    pub(super) next: Instant,
    /// Whether this node is outside the initial cluster.
    is_joining: bool,
    /// Whether a member has said that this node ID was never in use. The node then creates no cluster.
    pub(super) is_newcomer: bool,
}

impl Bootstrap {
    pub(super) fn new(id: u8, initial_cluster: u16, state: BootstrapState) -> Self {
        let own = bit(id).unwrap_or(0);
        Self {
            own: Probe {
                state,
                initial_cluster,
                is_request: true,
            },
            missing: initial_cluster & !own,
            next: Instant::now(),
            is_joining: initial_cluster & own == 0,
            is_newcomer: false,
        }
    }

    pub(super) fn is_complete(&self) -> bool {
        self.missing == 0
    }

    pub(super) fn waiting(&self) -> Option<Waiting> {
        match self.is_joining {
            true => Some(Waiting::ToBeAdded(NodeSet(self.own.initial_cluster))),
            false => Waiting::for_nodes(NodeSet(self.missing)),
        }
    }

    /// Probes the missing nodes, if the interval has passed.
    pub(super) fn send_probes(&mut self, network: &impl Network) {
        let now = Instant::now();
        // The event loop wakes up at whole milliseconds.
        if now.as_millis() < self.next.as_millis() {
            return;
        }
        self.next = now + PROBE_INTERVAL;
        node_ids(self.missing).for_each(|id| self.own.send(id, network));
    }

    /// Responds to a probe, if it is a request.
    pub(super) fn respond(&self, to: u8, probe: Probe, network: &impl Network) {
        if probe.is_request {
            let is_request = false;
            Probe {
                is_request,
                ..self.own
            }
            .send(to, network);
        }
    }

    /// Handles the probe of another node. Fails if this node may have lost its data, or if the initial clusters differ.
    pub(super) fn on_probe(&mut self, from: u8, probe: Probe) -> Result<(), Stop> {
        match (self.own.state, probe.state) {
            (BootstrapState::Blank, BootstrapState::Member) => return Err(Stop::Forgotten(from)),
            (BootstrapState::Blank, BootstrapState::NeverMember) => {
                self.is_newcomer = true;
                return Ok(());
            }
            (_, BootstrapState::Member | BootstrapState::NeverMember) => return Ok(()),
            _ => {}
        }
        if probe.initial_cluster != self.own.initial_cluster {
            return Err(Stop::OtherFirstNodes(from));
        }
        let is_ready =
            self.own.state == BootstrapState::Blank || probe.state == BootstrapState::New;
        if is_ready && !self.is_joining {
            self.missing &= !bit(from).unwrap_or(0);
        }
        Ok(())
    }
}

/// Returns the node IDs in a bit set, in ascending order.
pub(super) fn node_ids(bits: u16) -> impl Iterator<Item = u8> {
    NodeSet(bits).iter()
}
