//! [`Storage`]: the health of a witness's disk or flash.
//!
//! An idle witness stores nothing, so it probes its storage, and sends the result with each answer to a ping:
//!
//! | Witness | Probe | Wear | After a failed probe |
//! |---|---|---|---|
//! | a process | syncs the file `witness-probe` every 10 s | 4 KiB each, or 13 GB a year | the witness keeps running, and the servers report `witness_storage_failed` |
//! | a board | saves its record again after 10 minutes without a write, but not under a grant | 52,600 of at least 150 million records a year: 0.04 % | the witness stops, and the servers report `unreachable` |
//!
//! A disk that fails after the last probe does not show yet, and neither does the disk of a server that has nothing to write.
//! Slow storage shows as `witness_storage_slow`. A failover then takes longer, and fails if a vote needs over about 2.5 s. A
//! board with slow flash probes once a minute.

use super::engine::Engine;

/// The health of a witness's storage, ordered from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Storage {
    /// A vote is stored in time.
    Healthy,
    /// The witness has just started, or does not probe its storage.
    Unknown,
    /// Storing a vote would delay a failover.
    Slow,
    /// The last write has failed.
    Failed,
}

impl Storage {
    /// Classifies an [`Engine::store_ms`].
    #[must_use]
    pub fn of(store_ms: Option<u64>) -> Self {
        match store_ms {
            None => Self::Unknown,
            Some(..=Engine::SLOW_STORE_MS) => Self::Healthy,
            Some(Engine::STORE_FAILED) => Self::Failed,
            Some(_) => Self::Slow,
        }
    }
}
