//! [`Options`]: the settings of a driver.

use raftbare::replica::ReplicaOptions;

use crate::random::Random;

/// Wraps the apply of the command at a log index, to catch or record a panic.
pub type Guard = fn(u64, &mut dyn FnMut());

/// The settings of a driver.
#[derive(Debug, Clone)]
pub struct Options {
    /// The seed for timeouts and session IDs. Each process needs a fresh random seed.
    pub seed: u64,
    /// The settings of the Raft replica.
    pub replica: ReplicaOptions,
    /// The heartbeat interval.
    pub heartbeat_ms: u64,
    /// The shortest election timeout.
    pub election_ms: u64,
    /// The range of the random time that is added to the election timeout. `None`: the same as `election_ms`.
    pub election_more_ms: Option<u64>,
    /// Whether the runtime keeps a second copy of the state, for [`Job::SaveCopy`](super::Job::SaveCopy). Otherwise the
    /// driver serializes the state itself, which blocks the node.
    pub has_copy: bool,
    /// A snapshot is due after this many bytes of commands. `None`: the threshold grows with the state.
    /// Raise it, and `replica.snapshot_after`, to trade memory for fewer snapshots.
    pub snapshot_bytes: Option<u64>,
    /// Whether a node that cannot decode a command continues to vote and to store the log. Otherwise the node stops, as
    /// does the only member of a cluster. An engine sets this itself.
    pub keeps_vote: bool,
    /// Wraps each apply. A runtime whose guard catches panics must also run
    /// [`PoisonRecovery`](crate::engine::PoisonRecovery).
    pub guard: Option<Guard>,
}

impl Options {
    /// Returns the defaults for a process with this seed.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        let mut replica = ReplicaOptions::default();
        // The driver counts bytes itself, against a threshold that grows with the state.
        replica.snapshot_after_bytes = usize::MAX;
        Self {
            seed,
            replica,
            heartbeat_ms: 50,
            election_ms: 300,
            election_more_ms: None,
            has_copy: false,
            snapshot_bytes: None,
            keeps_vote: false,
            guard: None,
        }
    }

    /// Returns a randomized election timeout.
    pub(super) fn random_timeout(&self, random: &mut Random) -> u64 {
        let more_ms = self.election_more_ms.unwrap_or(self.election_ms);
        self.election_ms.saturating_add(random.below(more_ms))
    }
}
