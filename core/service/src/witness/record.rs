//! [`Record`]: everything that a witness stores.

use alloc::vec::Vec;

use raftbare::{LogIndex, LogPosition, NodeId, Term, witness};
use serde::{Deserialize, Serialize};

use crate::codec::format::{self, FormatError};

/// The place of a witness in a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seat {
    /// The identity of the cluster.
    pub cluster: u64,
    /// The number of the witness.
    pub id: u64,
    /// The identity of its store, drawn by chance. It is lost with the record, so an erased witness is another one.
    pub store: u64,
}

/// The seat and the promises of a witness. One that was never used has no record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    pub seat: Seat,
    /// It has given up the seat for good, and can take another one.
    pub has_left: bool,
    pub term: u64,
    pub vote: Option<u64>,
    /// The term and the index of its position.
    pub last: (u64, u64),
    /// The leader that goes on alone from this position.
    pub alone: Option<u64>,
}

impl Record {
    /// The most bytes of a record. Usually it has 30 to 35.
    pub const MAX_LEN: usize = 84;

    /// A dismissal is stored as the vote of this term. So it needs no format of its own, and version 0.1.4 reads both the
    /// record and the card.
    const FINAL_TERM: u64 = u64::MAX;

    /// The record of a witness that has just taken a seat.
    #[must_use]
    pub fn new(seat: Seat) -> Self {
        Self::from_raft(seat, witness::Record::NEW)
    }

    /// Returns the bytes: the format and the fields. The store must add a checksum.
    ///
    /// Format 1 ends before `alone`, and format 2 is used only if that is set. Both began with version 0.1.4.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(Self::MAX_LEN);
        // Numbers can always be written.
        let _ = format::write(&(1 + u8::from(self.alone.is_some()), self), &mut bytes);
        if self.alone.is_none() {
            bytes.pop();
        }
        bytes
    }

    /// Reads a record from all of `bytes`.
    pub fn decode(bytes: &[u8]) -> Result<Self, FormatError> {
        match bytes {
            [1, fields @ ..] => format::read(&[fields, &[0]].concat()),
            [2, fields @ ..] => format::read(fields),
            _ => Err(FormatError),
        }
    }

    /// Returns the server on which the cluster was recovered, if that server has made the witness leave.
    ///
    /// `None` after a removal, and if the server or the witness ran version 0.1.4.
    #[must_use]
    pub fn dismissed_by(&self) -> Option<u64> {
        self.vote
            .filter(|_| self.has_left && self.term == Self::FINAL_TERM)
    }

    /// Gives up the seat. The first server that dismisses the witness stays in the record.
    pub(super) fn leave(&mut self, server: Option<u64>) {
        if server.is_some() && self.dismissed_by().is_none() {
            (self.term, self.vote) = (Self::FINAL_TERM, server);
        }
        self.has_left = true;
    }

    #[must_use]
    pub fn last_position(&self) -> LogPosition {
        LogPosition {
            term: Term::new(self.last.0),
            index: LogIndex::new(self.last.1),
        }
    }

    pub(super) fn from_raft(seat: Seat, raft: witness::Record) -> Self {
        let LogPosition { term, index } = raft.last_position;
        Self {
            seat,
            has_left: false,
            term: raft.current_term.get(),
            vote: raft.voted_for.map(NodeId::get),
            last: (term.get(), index.get()),
            alone: raft.alone.map(NodeId::get),
        }
    }

    /// The part that the rules of Raft need.
    #[must_use]
    pub fn promises(&self) -> witness::Record {
        witness::Record {
            current_term: Term::new(self.term),
            voted_for: self.vote.map(NodeId::new),
            last_position: self.last_position(),
            alone: self.alone.map(NodeId::new),
        }
    }
}
