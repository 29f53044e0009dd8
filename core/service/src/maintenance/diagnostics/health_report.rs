//! [`HealthReport`]: the frame in which a server reports its health to the other servers, five times a second.
//!
//! postcard has no field names, so a later release can only append to a frame. The frame ends with
//! [`TermEnd::clock`], which belongs in the middle. So serde skips that field, `encode` writes it after the report, and `decode`
//! puts it back.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::leader_change::{ClockCheck, LeaderChange, TermEnd};
use crate::codec::format::{self, FormatError};
use crate::peer_frame::PeerFrame;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct HealthReport {
    /// How the sender's last term as the leader has ended. During a leadership transfer, this describes the current
    /// term.
    pub(super) term_end: Option<TermEnd>,
    /// A bit set of the sender's troubles, in the order of `TROUBLES` in the `health` module.
    pub(super) troubles: u32,
    /// The nodes that the sender hears, among those that send reports.
    pub(super) hears: Vec<u64>,
    /// The followers that lag, if the sender is the leader.
    pub(super) lagging: Vec<u64>,
    /// The sender's history of leader changes. Empty in most reports.
    pub(super) changes: Vec<LeaderChange>,
    /// The process time of the sender.
    pub(super) sent_ms: Option<u64>,
}

impl HealthReport {
    pub(super) const INTERVAL_MS: u64 = 200;

    pub(super) fn encode(&self) -> Result<Vec<u8>, FormatError> {
        let mut bytes = PeerFrame::HEALTH.to_vec();
        let clock = self.term_end.map(|it| it.clock).unwrap_or_default();
        format::write(&(self, clock), &mut bytes)?;
        Ok(bytes)
    }

    /// Decodes the body of a [`PeerFrame::Health`]. Trailing bytes are ignored, so that later releases can append fields.
    pub(super) fn decode(body: &[u8]) -> Option<Self> {
        let (mut this, clock): (Self, ClockCheck) = postcard::from_bytes(body).ok()?;
        this.term_end = this.term_end.map(|it| TermEnd { clock, ..it });
        Some(this)
    }
}
