//! [`Report`]: the frame that servers exchange to assess their fault tolerance.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::FaultTolerance;
use crate::peer_frame::PeerFrame;

/// The order of the fields is a wire format.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Report {
    /// The sender's clock in milliseconds. It starts at a random value in each process.
    pub(super) timestamp: u64,
    /// The last timestamp from each server. A recent echo proves that the link works in both directions, and that this
    /// report was not queued during a pause or a restart of the receiver.
    pub(super) echoes: BTreeMap<u64, u64>,
    /// The servers with a recent echo.
    pub(super) servers: BTreeSet<u64>,
    /// The witnesses that answer the sender, each with the storage latency that it reports.
    pub(super) witnesses: BTreeMap<u64, Option<u64>>,
    /// The applied index, or `None` if the sender cannot serve requests.
    pub(super) applied: Option<u64>,
    /// Whether the sender's store was deleted or moved, so that its writes are not durable.
    pub(super) lacks_store: bool,
    /// Only a leader sends this.
    pub(super) assessment: Option<Assessment>,
    pub(super) admission: Admission,
}

/// Whether a server and its peers can open new connections with each other.
// The order of the variants is a wire format.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Admission {
    /// Nothing is known to prevent that.
    #[default]
    Accepted,
    /// The members that accept the server are not a majority.
    Refused,
    /// The server has found a defect in its own TLS files.
    InvalidTlsFiles,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Assessment {
    pub(super) term: u64,
    /// The servers that have lacked a committed entry for over a second.
    pub(super) lagging: BTreeSet<u64>,
    pub(super) tolerance: FaultTolerance,
}

impl Report {
    pub(super) fn encode(&self) -> Vec<u8> {
        postcard::to_extend(self, PeerFrame::FAULT_TOLERANCE.to_vec()).expect("a Vec has room")
    }

    /// Trailing bytes are ignored, so that later releases can append fields.
    pub(super) fn decode(body: &[u8]) -> Option<Self> {
        postcard::from_bytes(body).ok()
    }

    pub(super) fn reaches(&self, id: u64) -> bool {
        self.servers.contains(&id) || self.witnesses.contains_key(&id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_released_encoding_is_unchanged() {
        let report = Report {
            timestamp: 300,
            echoes: [(2, 5)].into(),
            servers: [2].into(),
            witnesses: [(9, Some(7))].into(),
            applied: Some(8),
            lacks_store: true,
            assessment: Some(Assessment {
                term: 4,
                lagging: [3].into(),
                tolerance: FaultTolerance {
                    critical_members: Some([1].into()),
                    reasons: ["x".into()].into(),
                },
            }),
            admission: Admission::InvalidTlsFiles,
        };
        let bytes = [
            0x27, 0x41, 0xac, 2, 1, 2, 5, 1, 2, 1, 9, 1, 7, 1, 8, 1, 1, 4, 1, 3, 1, 1, 1, 1, 1,
            b'x', 2,
        ];
        assert_eq!(report.encode(), bytes);
    }
}
