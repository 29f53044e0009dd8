//! [`Options`]: the settings of an engine.

use super::members::NodeInfo;
use crate::driver;
use crate::state::entry::ENTRY_OVERHEAD;

/// The settings of an engine.
#[derive(Debug, Clone)]
pub struct Options {
    pub driver: driver::Options,
    /// Requests end after this time.
    pub timeout_ms: u64,
    /// Most requests that wait for an answer.
    pub max_requests: usize,
    /// Most requests of other nodes that wait for an answer of this one, while it leads.
    pub max_writers: usize,
    /// Most sessions, if there is a limit. Each start of a node begins a new one, and a session that is not used ends after a
    /// day. **This must be the same on all nodes**, as it is a part of the state.
    pub max_sessions: Option<usize>,
    /// If this is set, the other nodes learn the address of this one from the log.
    pub about: Option<NodeInfo>,
    /// Whether a node that was removed through the replica counts as removed for good. If not, it can come back with its store.
    pub retires_numbers: bool,
}

impl Options {
    /// The defaults for a process with this seed.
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

    /// Sets the number of bytes of the longest command that this node takes while it leads. It always accepts those of other
    /// leaders, up to 64 MiB.
    pub fn set_max_command(&mut self, bytes: usize) {
        self.driver.replica.limits.bytes = 64 << 20;
        self.driver.replica.max_call_bytes = bytes.saturating_add(ENTRY_OVERHEAD);
    }
}
