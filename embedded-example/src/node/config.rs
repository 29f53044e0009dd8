//! Configuration of a node: its ID and timeouts.

use raftbare::NodeId;
use raftbare_service::driver::Options;

use crate::options::OPTIONS;

/// Configuration of a node.
#[derive(Debug, Clone)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct Config {
    /// The node ID, 1 to 15. Read it from pins, so that one image serves all nodes.
    pub id: NodeId,
    /// The seed for random timeouts. It should differ after each boot: take it from a hardware noise source, if there
    /// is one.
    pub seed: u64,
    /// Timeouts.
    pub timing: Timing,
}

impl Config {
    /// The address of the node in frames.
    #[must_use]
    pub fn address(&self) -> u8 {
        u8::try_from(self.id.get()).unwrap_or(0)
    }

    /// Returns the settings of the driver.
    pub(super) fn driver(&self) -> Options {
        let (shortest, longest) = self.timing.election_ms;
        // Mixing in the node ID makes nodes differ even if their seeds do not.
        let mut options = Options::new(self.seed ^ self.id.get() << 32);
        options.replica = OPTIONS;
        options.heartbeat_ms = self.timing.heartbeat_ms;
        options.election_ms = shortest;
        options.election_more_ms = Some(longest.saturating_sub(shortest));
        options
    }
}

/// Timeouts of a node.
///
/// The shortest election timeout should be at least five times as long as a board usually stalls while it erases a flash
/// sector, which takes about 50 ms.
#[derive(Debug, Clone, Copy)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct Timing {
    /// Milliseconds between heartbeats of a leader.
    pub heartbeat_ms: u64,
    /// The shortest and the longest election timeout of a follower, in milliseconds. The actual time is random, so that
    /// nodes do not start elections at the same time (§5.2).
    pub election_ms: (u64, u64),
    /// The timeout of a console request, in milliseconds.
    pub answer_ms: u64,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            heartbeat_ms: 100,
            election_ms: (500, 1000),
            answer_ms: 5000,
        }
    }
}
