//! [`Packet`] and [`Frame`]: what nodes send each other.

use alloc::vec::Vec;

use raftbare::codec::{NoRoom, Output};
use raftbare::replica::{Envelope, Payload};
use serde::{Deserialize, Serialize};

use super::admission::Rejection;
use super::error::RequestId;
use super::members::{Change, Progress};
use super::reports::Report;
use crate::codec::format::{self, FormatError};

/// The first byte of a frame. No envelope of a replica begins with it.
const TAG: u8 = 0x27;

/// A packet for another node: an envelope of the replica, or a frame of this layer.
#[derive(Debug)]
pub enum Packet<'a, P> {
    Envelope(Envelope<'a, P>),
    Frame(Vec<u8>),
}

impl<P: Payload> Packet<'_, P> {
    /// Writes the packet. Returns its length.
    pub fn encode(&self, output: &mut impl Output) -> Result<usize, NoRoom> {
        match self {
            Self::Envelope(envelope) => envelope.encode(output),
            Self::Frame(bytes) => output.write(bytes).map(|()| bytes.len()),
        }
    }
}

/// Requests to the leader, its answers, and reports.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Frame<'a> {
    Write {
        session: u64,
        seq: u64,
        first_unacked: u64,
        #[serde(serialize_with = "format::at_once")]
        command: &'a [u8],
    },
    /// `None`: the session has expired.
    WriteResult {
        session: u64,
        seq: u64,
        response: Option<&'a [u8]>,
    },
    Read {
        read_id: u64,
    },
    /// The state must have all commands up to this index.
    ReadIndex {
        read_id: u64,
        index: u64,
    },
    /// A change of the members. Without a number, nobody waits for the answer.
    Change {
        id: Option<RequestId>,
        change: Change,
    },
    ChangeProgress {
        id: RequestId,
        progress: Progress,
    },
    /// The leader takes no command with more bytes than this.
    TooLong {
        session: u64,
        seq: u64,
        max: usize,
    },
    /// The leader cannot read this command. Versions before 0.1.4 drop this frame.
    Unreadable {
        session: u64,
        seq: u64,
    },
    /// For any member, which answers with its own report if it is asked. Versions before 0.1.4 drop this frame, too.
    Report {
        report: Report,
        wants_reply: bool,
    },
    /// The command has failed its trial. Versions before 0.1.4 drop this frame, too.
    Rejected {
        session: u64,
        seq: u64,
        rejection: Rejection,
    },
    /// Follows a report: no process of the sender has ever applied the command at which its state has panicked. Versions
    /// before 0.1.5 drop this frame.
    NeverApplied {
        index: u64,
    },
    /// Precedes a report: four bytes for each step in the schema of a database. Versions before 0.1.5 drop this frame, too.
    StepHashes(&'a [u8]),
}

impl<'a> Frame<'a> {
    pub(super) fn encode(&self) -> Result<Vec<u8>, FormatError> {
        let mut bytes = alloc::vec![TAG];
        format::write(self, &mut bytes)?;
        Ok(bytes)
    }

    /// Reads a frame. `None`: the bytes are for the replica.
    pub(super) fn decode(bytes: &'a [u8]) -> Option<Result<Self, FormatError>> {
        let rest = bytes.strip_prefix(&[TAG])?;
        Some(format::read(rest))
    }
}
