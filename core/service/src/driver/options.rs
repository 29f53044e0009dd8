//! [`Options`]: the settings of a driver.

use raftbare::replica::ReplicaOptions;

use crate::random::Random;

/// Runs the command with this index, and catches or records a panic.
pub type Guard = fn(u64, &mut dyn FnMut());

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
    /// Whether the runtime keeps a second copy of the state, for [`Job::SaveCopy`](super::Job::SaveCopy). If not, the driver
    /// encodes the state itself, and does nothing else meanwhile.
    pub has_copy: bool,
    /// A snapshot is due after this number of bytes of commands. `None`: the larger the state, the later.
    pub snapshot_bytes: Option<u64>,
    /// Whether a node that cannot read a command goes on voting and storing. If not, or if it is alone, it stops.
    pub keeps_vote: bool,
    /// A runtime whose guard catches panics must also run [`PoisonRecovery`](crate::engine::PoisonRecovery).
    pub guard: Option<Guard>,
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
            has_copy: false,
            snapshot_bytes: None,
            keeps_vote: false,
            guard: None,
        }
    }

    /// Returns how long a follower waits for a leader.
    pub(super) fn random_timeout(&self, random: &mut Random) -> u64 {
        let more_ms = self.election_more_ms.unwrap_or(self.election_ms);
        self.election_ms.saturating_add(random.below(more_ms))
    }
}
