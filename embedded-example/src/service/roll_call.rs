//! [`RollCall`]: the first start of a cluster.
//!
//! A node whose flash is empty is new, or has lost its data and could vote twice. So it makes its store only when all first
//! nodes are running and none of them knows a cluster. When all of them have made their stores, the one with the lowest number
//! creates the cluster.
//!
//! A node that is not one of the first makes its store when a member says that the cluster does not have it.

use embassy_time::{Duration, Instant};

use super::Stop;
use super::config::bit;
use crate::link::{Kind, MAX_PAYLOAD, Network};

/// The first byte of a card. No envelope of a replica and no packet of an engine begins with it.
const TAG: u8 = 0x47;

/// The bit of the second byte that asks for the card of the receiver.
const QUESTION: u8 = 0x80;

/// How often a node looks for the others.
const PAUSE: Duration = Duration::from_millis(100);

/// How far a node is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Standing {
    /// Its flash is empty.
    Blank = 0,
    /// It has a store, with nothing in it.
    New = 1,
    /// It has entries in its log.
    Member = 2,
    /// As `Member`, and the receiver does not belong to the cluster, nor has it before.
    Stranger = 3,
}

/// The standing of a node, for another one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Card {
    pub(super) standing: Standing,
    /// One bit for each.
    pub(super) first_nodes: u16,
    /// Whether the receiver must send its own card.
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

    /// Reads a card. `None`: the bytes are something else.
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

/// Waits until all other first nodes are as far as this one.
#[derive(Debug)]
pub(super) struct RollCall {
    own: Card,
    /// Those that have not answered. A later node needs the answer of one.
    missing: u16,
    /// When to ask again.
    pub(super) next: Instant,
    /// This node is not one of the first.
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

    /// Asks the missing nodes, if it is time.
    pub(super) fn ask(&mut self, network: &impl Network) {
        let now = Instant::now();
        // The event loop wakes up at whole milliseconds.
        if now.as_millis() < self.next.as_millis() {
            return;
        }
        self.next = now + PAUSE;
        nodes(self.missing).for_each(|id| self.own.send(id, network));
    }

    /// Answers another node that asks.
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

    /// Takes the card of another node.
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

/// Returns the numbers of nodes, from one bit for each.
pub(super) fn nodes(bits: u16) -> impl Iterator<Item = u8> {
    (0..16).filter(move |id| bits & 1 << id != 0)
}
