//! [`HealthReport`]: the frame in which a server reports its condition to the others, five times a second.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::leader_change::{LeaderChange, TermEnd};
use crate::codec::format::{self, FormatError};

/// The tag of frames, and a kind that an engine does not know. So every engine, of any version, drops a pulse.
const PREFIX: [u8; 2] = [0x27, 0x40];

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct HealthReport {
    /// The end of the sender's last term as the leader. During a handover, that of its present term.
    pub(super) term_end: Option<TermEnd>,
    /// One bit for each trouble of the sender.
    pub(super) troubles: u32,
    /// The nodes whose pulses arrive at the sender.
    pub(super) hears: Vec<u64>,
    /// The followers that lag, if the sender leads.
    pub(super) lagging: Vec<u64>,
    /// The sender's history. Most pulses leave it out.
    pub(super) changes: Vec<LeaderChange>,
}

impl HealthReport {
    pub(super) const INTERVAL_MS: u64 = 200;

    pub(super) fn encode(&self) -> Result<Vec<u8>, FormatError> {
        let mut bytes = PREFIX.to_vec();
        format::write(self, &mut bytes)?;
        Ok(bytes)
    }

    /// Reads a pulse. Later versions can append fields.
    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        postcard::from_bytes(bytes.strip_prefix(&PREFIX)?).ok()
    }
}
