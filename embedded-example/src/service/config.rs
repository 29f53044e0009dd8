//! [`Config`]: the number of a node, and the cluster that it belongs to.

use raftbare_service::engine::Options;

use super::Stop;
use crate::link::{MAX_ADDRESS, first_number};
use crate::options::{MAX_VOTERS, OPTIONS};

/// Each start of a board adds a session to the state, in which its writes are numbered. A board without a session loses one
/// write: one that has written nothing while the others have started this often.
const MAX_SESSIONS: usize = 32;

/// The settings of a node.
#[derive(Debug, Clone)]
pub struct Config {
    pub(super) id: u8,
    seed: u64,
    /// One bit for each number; `None` if a number is too high.
    first_nodes: Option<u16>,
    heartbeat_ms: u64,
    election_ms: u64,
}

impl Config {
    /// Takes the number of the node, 1 to 15, and a seed that differs after each start: from a source of noise, if the chip
    /// has one. Read the number from pins, so that all boards run the same image.
    ///
    /// Without [`first_nodes`](Self::first_nodes), this node is a cluster of its own.
    #[must_use]
    pub const fn new(id: u8, seed: u64) -> Self {
        Self {
            id,
            seed,
            first_nodes: bit(id),
            heartbeat_ms: 100,
            election_ms: 500,
        }
    }

    /// Sets the nodes that begin the cluster: at most seven, and the same list on all boards.
    ///
    /// The cluster begins when all of them are running. After that, a majority is enough. A node that is not in the list waits
    /// until it is [added](super::Service::add_node).
    #[must_use]
    pub fn first_nodes(mut self, ids: &[u8]) -> Self {
        let bits = ids.iter().copied().map(bit);
        self.first_nodes = bits.reduce(|all, bit| Some(all? | bit?)).flatten();
        self
    }

    /// Sets the time between two heartbeats of a leader, and the shortest time after which a node without a leader wants to
    /// lead. By default 100 and 500 ms; the longest time is twice the shortest.
    ///
    /// The second one should be ten times as long as your chip stands still while it erases a sector of the flash.
    #[must_use]
    pub const fn timing(mut self, heartbeat_ms: u64, election_ms: u64) -> Self {
        self.heartbeat_ms = heartbeat_ms;
        self.election_ms = election_ms;
        self
    }

    /// Returns the time after which a silent board is absent.
    pub(super) fn silence_ms(&self) -> u64 {
        4 * self.election_ms
    }

    /// Returns the first nodes, one bit for each.
    pub(super) fn checked_nodes(&self) -> Result<u16, Stop> {
        let is_valid = |bits: &u16| bits.count_ones() as usize <= MAX_VOTERS;
        let nodes = self.first_nodes.filter(is_valid);
        nodes
            .filter(|_| bit(self.id).is_some())
            .ok_or(Stop::FirstNodes)
    }

    /// Returns the settings of the engine, with room for this many requests.
    ///
    /// `life` is a number from the store. With that, writes are never mistaken for those of an earlier life, even if the seed
    /// is always the same.
    pub(super) fn engine(&self, life: u32, max_requests: usize, timeout_ms: u64) -> Options {
        let own = u64::from(self.id) << 56 | u64::from(life) << 24;
        let mut options = Options::new(self.seed ^ own);
        options.driver.replica = OPTIONS;
        options.driver.heartbeat_ms = self.heartbeat_ms;
        options.driver.election_ms = self.election_ms;
        // The loop makes the snapshots, with less memory than the driver would need.
        options.driver.has_copy = true;
        options.max_requests = max_requests;
        options.timeout_ms = timeout_ms;
        options.max_writers = MAX_VOTERS * max_requests;
        options.max_sessions = Some(MAX_SESSIONS);
        options
    }

    /// Returns the number of this node's first frame, which should differ after each start.
    pub(super) fn first_frame(&self) -> u16 {
        first_number(self.seed)
    }
}

/// Returns the bit of a node. `None`: no node has this number.
pub(super) const fn bit(id: u8) -> Option<u16> {
    match id {
        1..=MAX_ADDRESS => Some(1 << id),
        _ => None,
    }
}
