//! [`Storage`]: the health of a witness's disk or flash.

use raftbare::replica::Trouble;
use raftbare_service::witness::Engine;

use crate::cluster::problem_table::{STORAGE_FAILED, STORAGE_SLOW};

/// Ordered from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Storage {
    Healthy,
    /// The witness has just started, or runs release 0.1.4.
    Unknown,
    Slow,
    Failed,
}

impl Storage {
    /// Classifies an [`Engine::store_ms`].
    pub(crate) fn of(store_ms: Option<u64>) -> Self {
        match store_ms {
            None => Self::Unknown,
            Some(..=Engine::SLOW_STORE_MS) => Self::Healthy,
            Some(Engine::STORE_FAILED) => Self::Failed,
            Some(_) => Self::Slow,
        }
    }

    pub(super) fn trouble(self) -> Option<Trouble> {
        match self {
            Self::Healthy | Self::Unknown => None,
            Self::Slow => Some(STORAGE_SLOW),
            Self::Failed => Some(STORAGE_FAILED),
        }
    }
}
