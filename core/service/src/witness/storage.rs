//! [`Storage`]: the health of a witness's disk or flash.

use super::engine::Engine;

/// The health of a witness's storage, ordered from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Storage {
    /// A vote is stored in time.
    Healthy,
    /// The witness has just started, or runs release 0.1.4.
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
