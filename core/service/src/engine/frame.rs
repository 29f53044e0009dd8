//! [`Packet`] and [`Frame`]: the wire format between nodes.

use alloc::vec::Vec;

use raftbare::codec::{NoRoom, Output};
use raftbare::replica::{Envelope, Payload};
use serde::{Deserialize, Serialize};

use super::admission::Rejection;
use super::error::RequestId;
use super::members::{Change, Progress};
use super::reports::Report;
use crate::codec::format::{self, FormatError};
use crate::peer_frame::TAG;

/// A packet for another node. [Encode](Self::encode) it, and pass the bytes to the receiver's
/// [`Engine::receive`](super::Engine::receive).
#[derive(Debug)]
pub enum Packet<'a, P> {
    /// A Raft message.
    Envelope(Envelope<'a, P>),
    /// An encoded message of the service layer, such as a forwarded write.
    Frame(Vec<u8>),
}

impl<P: Payload> Packet<'_, P> {
    /// Encodes the packet. Returns the number of bytes written.
    pub fn encode(&self, output: &mut impl Output) -> Result<usize, NoRoom> {
        match self {
            Self::Envelope(envelope) => envelope.encode(output),
            Self::Frame(bytes) => output.write(bytes).map(|()| bytes.len()),
        }
    }
}

/// Requests to the leader, its responses, and reports. The order of variants and fields is a wire format.
///
/// The variants from 0x40 on belong to [`PeerFrame`](crate::peer_frame::PeerFrame).
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Frame<'a> {
    Write {
        session: u64,
        seq: u64,
        first_unacked: u64,
        #[serde(serialize_with = "format::at_once")]
        command: &'a [u8],
    },
    /// The outcome of a write. `response` is `None` if the session has expired.
    WriteResult {
        session: u64,
        seq: u64,
        response: Option<&'a [u8]>,
    },
    /// Requests a read index.
    Read {
        read_id: u64,
    },
    /// The reads can be served once the state has applied the log up to `index`.
    ReadIndex {
        read_id: u64,
        index: u64,
    },
    /// Requests the next step of a membership change. Without an `id`, the sender expects no response.
    Change {
        id: Option<RequestId>,
        change: Change,
    },
    ChangeProgress {
        id: RequestId,
        progress: Progress,
    },
    /// The command is longer than the leader's limit of `max` bytes.
    TooLong {
        session: u64,
        seq: u64,
        max: usize,
    },
    /// The leader cannot decode the command, or the state after it.
    Unreadable {
        session: u64,
        seq: u64,
    },
    /// Goes to any member, which returns its own report if `wants_reply` is set.
    Report {
        report: Report,
        wants_reply: bool,
    },
    /// Admission control has rejected the command.
    Rejected {
        session: u64,
        seq: u64,
        rejection: Rejection,
    },
    /// Follows a report: no process of the sender has ever applied the command that has panicked at `index`.
    NeverApplied {
        index: u64,
    },
    /// Precedes a report: four bytes for the version of the database library, and four for each migration step.
    StepHashes(&'a [u8]),
}

impl<'a> Frame<'a> {
    pub(super) fn encode(&self) -> Result<Vec<u8>, FormatError> {
        let mut bytes = alloc::vec![TAG];
        format::write(self, &mut bytes)?;
        Ok(bytes)
    }

    /// Decodes a frame. Returns `None` if the bytes are for the replica.
    pub(super) fn decode(bytes: &'a [u8]) -> Option<Result<Self, FormatError>> {
        let rest = bytes.strip_prefix(&[TAG])?;
        Some(format::read(rest))
    }
}
