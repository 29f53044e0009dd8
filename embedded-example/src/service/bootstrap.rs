//! [`Bootstrap`]: the first start of a cluster.
//!
//! A node with an empty flash is either new, or has lost its data and could vote twice. So it probes the other nodes of
//! the initial cluster, and formats its store only when all of them are running and none of them knows a cluster. When
//! all of them have a store, the node with the lowest ID creates the cluster.
//!
//! A node outside the initial cluster formats its store when a member confirms that its node ID was never a member's.

use embassy_time::{Duration, Instant};

use super::Stop;
use super::config::bit;
use crate::link::{Kind, MAX_PAYLOAD, Network};

/// The first byte of a probe. No envelope of a replica and no packet of an engine begins with this byte.
const TAG: u8 = 0x47;

/// The bit of the second byte that marks a request.
const QUESTION: u8 = 0x80;

/// The interval between probes.
const PAUSE: Duration = Duration::from_millis(100);

/// How far a node is in the bootstrap. The discriminants are sent in probes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Standing {
    /// The node's flash is empty.
    Blank = 0,
    /// The node has a store, and its log is empty.
    New = 1,
    /// The node has entries in its log.
    Member = 2,
    /// Like `Member`, and the receiver of the probe is not a member and never was.
    Stranger = 3,
}

/// The bootstrap message, both request and response: the sender's state and configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Card {
    pub(super) standing: Standing,
    /// The sender's initial cluster, with one bit per node ID.
    pub(super) first_nodes: u16,
    /// Whether the receiver must respond with a probe of its own.
    pub(super) is_question: bool,
}

impl Card {
    pub(super) fn send(self, to: u8, network: &impl Network) {
        let question = if self.is_question { QUESTION } else { 0 };
        let [low, high] = self.first_nodes.to_le_bytes();
        let bytes = [TAG, self.standing as u8 | question, low, high];
        let payload = heapless::Vec::<u8, MAX_PAYLOAD>::from_slice(&bytes);
        network.send(to, Kind::Raft, payload.unwrap_or_default());
    }

    /// Decodes a probe. Returns `None` for any other message.
    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let &[TAG, second, low, high] = bytes else {
            return None;
        };
        let standing = match second & !QUESTION {
            0 => Standing::Blank,
            1 => Standing::New,
            2 => Standing::Member,
            3 => Standing::Stranger,
            _ => return None,
        };
        Some(Self {
            standing,
            first_nodes: u16::from_le_bytes([low, high]),
            is_question: second & QUESTION != 0,
        })
    }
}

/// Probes the other nodes of the initial cluster until all of them have reached this node's state.
#[derive(Debug)]
pub(super) struct RollCall {
    own: Card,
    /// The initial nodes that are not known to be ready, with one bit per node ID. A joining node needs a response from
    /// only one.
    missing: u16,
    /// When to send the next probes.
    pub(super) next: Instant,
    /// Whether this node is outside the initial cluster.
    is_later: bool,
}

impl RollCall {
    pub(super) fn new(id: u8, first_nodes: u16, standing: Standing) -> Self {
        let own = bit(id).unwrap_or(0);
        Self {
            own: Card {
                standing,
                first_nodes,
                is_question: true,
            },
            missing: first_nodes & !own,
            next: Instant::now(),
            is_later: first_nodes & own == 0,
        }
    }

    pub(super) fn is_complete(&self) -> bool {
        self.missing == 0
    }

    /// Probes the missing nodes, if the interval has passed.
    pub(super) fn ask(&mut self, network: &impl Network) {
        let now = Instant::now();
        // The event loop wakes up at whole milliseconds.
        if now.as_millis() < self.next.as_millis() {
            return;
        }
        self.next = now + PAUSE;
        nodes(self.missing).for_each(|id| self.own.send(id, network));
    }

    /// Responds to a probe, if it is a request.
    pub(super) fn answer(&self, to: u8, card: Card, network: &impl Network) {
        if card.is_question {
            let is_question = false;
            Card {
                is_question,
                ..self.own
            }
            .send(to, network);
        }
    }

    /// Handles the probe of another node. Fails if this node may have lost its data, or if the initial clusters differ.
    pub(super) fn note(&mut self, from: u8, card: Card) -> Result<(), Stop> {
        match (self.own.standing, card.standing) {
            (Standing::Blank, Standing::Member) => return Err(Stop::Forgotten(from)),
            (Standing::Blank, Standing::Stranger) => {
                self.missing = 0;
                return Ok(());
            }
            (_, Standing::Member | Standing::Stranger) => return Ok(()),
            _ => {}
        }
        if card.first_nodes != self.own.first_nodes {
            return Err(Stop::OtherFirstNodes(from));
        }
        let is_ready = self.own.standing == Standing::Blank || card.standing == Standing::New;
        if is_ready && !self.is_later {
            self.missing &= !bit(from).unwrap_or(0);
        }
        Ok(())
    }
}

/// Returns the node IDs in a bit set, in ascending order.
pub(super) fn nodes(bits: u16) -> impl Iterator<Item = u8> {
    (0..16).filter(move |id| bits & 1 << id != 0)
}
