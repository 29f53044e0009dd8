//! [`Options`]: the settings of a driver.

use raftbare::replica::ReplicaOptions;

use crate::random::Random;

/// The settings of a driver.
#[derive(Debug, Clone)]
pub struct Options {
    /// Each process needs another seed, drawn by chance.
    pub seed: u64,
    pub replica: ReplicaOptions,
    pub heartbeat_ms: u64,
    /// The shortest election timeout.
    pub election_ms: u64,
    /// How much longer the longest one is. `None`: twice as long as the shortest.
    pub election_more_ms: Option<u64>,
    /// Whether snapshots are made by [`Job::Replay`](super::Job::Replay). If not, the driver encodes the state itself, and does nothing else
    /// meanwhile.
    pub replays: bool,
}

impl Options {
    /// The defaults for a process with this seed.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self {
            seed,
            replica: ReplicaOptions::default(),
            heartbeat_ms: 50,
            election_ms: 300,
            election_more_ms: None,
            replays: false,
        }
    }

    /// Returns how long a follower waits for a leader.
    pub(super) fn random_timeout(&self, random: &mut Random) -> u64 {
        let more_ms = self.election_more_ms.unwrap_or(self.election_ms);
        self.election_ms.saturating_add(random.below(more_ms))
    }
}
