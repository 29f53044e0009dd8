//! [`Options`]: the settings of an engine.

use super::members::NodeInfo;
use crate::driver;
use crate::state::entry::ENTRY_OVERHEAD;

/// The settings of an engine.
#[derive(Debug, Clone)]
pub struct Options {
    /// The settings for Raft, timers and snapshots.
    pub driver: driver::Options,
    /// The request timeout.
    pub timeout_ms: u64,
    /// The maximum number of pending requests. Beyond it, new requests fail with [`Error::Busy`](super::Error::Busy).
    pub max_requests: usize,
    /// The maximum number of forwarded writes for which this node, as the leader, remembers where to send the response.
    pub max_writers: usize,
    /// The maximum number of sessions, if there is a limit. Each start of a node opens a new session, and an unused
    /// session expires after a day. **This must be the same on all nodes**, because eviction changes the replicated
    /// state.
    pub max_sessions: Option<usize>,
    /// This node's address and store ID. If set, the node publishes them to the other nodes through the log.
    pub about: Option<NodeInfo>,
    /// Whether a node that was removed directly through the replica is marked as removed, which retires its node ID.
    /// Otherwise the node can rejoin with its store.
    pub retires_numbers: bool,
}

impl Options {
    /// Returns the defaults. Each process needs a fresh random seed, because the seed determines its session ID.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self {
            driver: driver::Options::new(seed),
            timeout_ms: 10_000,
            max_requests: 1_024,
            max_writers: 4_096,
            max_sessions: None,
            about: None,
            retires_numbers: true,
        }
    }

    /// Sets the maximum size of a command that this node accepts. From other leaders, it always replicates commands of
    /// up to 64 MiB.
    pub fn set_max_command(&mut self, bytes: usize) {
        self.driver.replica.limits.bytes = 64 << 20;
        self.driver.replica.max_call_bytes = bytes.saturating_add(ENTRY_OVERHEAD);
    }
}
