//! [`Record`]: everything that a witness stores.

use alloc::vec::Vec;

use raftbare::{LogIndex, LogPosition, NodeId, Term, witness};
use serde::{Deserialize, Serialize};

use crate::codec::format::{self, FormatError};

/// The identity of a witness as a member of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct Seat {
    /// The cluster ID.
    pub cluster: u64,
    /// The node ID of the witness.
    pub id: u64,
    /// The random store ID. It is lost with the record, so an erased witness counts as another node.
    pub store: u64,
}

/// The identity and the Raft state of a witness. A witness that was never used has no record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct Record {
    pub seat: Seat,
    /// Whether the witness has left its cluster for good, and can join another cluster.
    pub has_left: bool,
    /// The current term.
    pub term: u64,
    /// The node for which the witness has voted in this term.
    pub vote: Option<u64>,
    /// The term and the index of the last log position that the witness knows.
    pub last: (u64, u64),
    /// The leader that may commit without the other server, starting at this position.
    pub alone: Option<u64>,
}

impl Record {
    /// The maximum length of a record. A typical record has 30 to 35 bytes.
    pub const MAX_LEN: usize = 84;

    /// A dismissal is stored as the vote of this term. So it needs no field of its own.
    const FINAL_TERM: u64 = u64::MAX;

    /// Returns the record of a witness that has just joined a cluster.
    #[must_use]
    pub fn new(seat: Seat) -> Self {
        Self::from_raft(seat, witness::Record::NEW)
    }

    /// Encodes the record as a format byte and the fields. The store must add a checksum.
    ///
    /// Format 1 ends before `alone`, and format 2 is used only if `alone` is set. Both formats exist since release
    /// 0.1.4.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(Self::MAX_LEN);
        // Encoding integers cannot fail.
        let _ = format::write(&(1 + u8::from(self.alone.is_some()), self), &mut bytes);
        if self.alone.is_none() {
            bytes.pop();
        }
        bytes
    }

    /// Decodes a record that fills all of `bytes`.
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

    /// Leaves the cluster. The first server that dismisses the witness stays in the record.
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

    /// Returns the Raft state.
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
