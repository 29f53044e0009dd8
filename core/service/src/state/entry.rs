//! [`Entry`]: the payloads of log entries.

use alloc::vec::Vec;

use raftbare::replica::{Payload, Replica, Ticket};
use serde::{Deserialize, Serialize};

use super::membership::Member;
use super::sessions::ACK_ONLY;
use crate::codec::format::{self, FormatError};

/// An upper bound on the bytes that an entry adds to its command.
pub(crate) const ENTRY_OVERHEAD: usize = 64;

/// This byte and the leader's calendar time, as eight bytes in little endian, can precede an entry.
const DATED: u8 = 0x7f;

/// The payload of a log entry. The order of variants and fields is a stored format.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Entry<'a> {
    /// The first three tags are reserved for a [predecessor](crate::predecessor).
    Reserved0,
    Reserved1,
    Reserved2,
    /// A command for the user's state machine.
    Write {
        /// `session` and `seq` identify the write, which can be in the log several times and is applied once.
        session: u64,
        seq: u64,
        /// The sender has received the responses to all lower sequence numbers.
        first_unacked: u64,
        time_ms: u64,
        #[serde(serialize_with = "format::at_once")]
        command: &'a [u8],
    },
    /// Only advances the cluster time, for a state machine whose timer is due, or to test the disks of the voters.
    Wake {
        time_ms: u64,
    },
    /// Adds a node to the membership, or updates it.
    Member {
        time_ms: u64,
        member: Member,
    },
    /// Finalizes a version of the state machine that all members run.
    Version {
        time_ms: u64,
        version: u32,
    },
    /// Skips the poison command at this earlier index.
    Skip {
        time_ms: u64,
        index: u64,
    },
    /// Expires the sessions that were last used before `before_ms`.
    Expire {
        time_ms: u64,
        before_ms: u64,
    },
    /// Like `Version`, for a database: a migration step fails if its `DROP TABLE` would change the rows of another
    /// table. The first such entry, which has the version 0, also ends format 1 of the database: later commands get the
    /// results of format 2.
    Migrate {
        time_ms: u64,
        version: u32,
    },
}

impl<'a> Entry<'a> {
    /// Returns the cluster time at which the leader proposed the entry.
    pub(crate) fn time_ms(&self) -> Option<u64> {
        match *self {
            Self::Write { time_ms, .. }
            | Self::Wake { time_ms }
            | Self::Member { time_ms, .. }
            | Self::Version { time_ms, .. }
            | Self::Migrate { time_ms, .. }
            | Self::Skip { time_ms, .. }
            | Self::Expire { time_ms, .. } => Some(time_ms),
            Self::Reserved0 | Self::Reserved1 | Self::Reserved2 => None,
        }
    }

    pub(crate) fn encode(&self) -> Result<Vec<u8>, FormatError> {
        let command = match self {
            Self::Write { command, .. } => command.len(),
            _ => 0,
        };
        let mut bytes = Vec::with_capacity(command.saturating_add(ENTRY_OVERHEAD));
        format::write(self, &mut bytes)?;
        Ok(bytes)
    }

    /// Appends this entry to the log. Returns `None` if the replica is not the leader, or its log is full.
    pub(crate) fn propose<P: Payload>(&self, replica: &mut Replica<P>) -> Option<Ticket> {
        let bytes = self.encode().ok()?;
        replica.propose(P::try_from(&bytes).ok()?).ok()
    }

    /// Like [`propose`](Self::propose), with the leader's calendar time.
    #[inline]
    pub(crate) fn propose_at<P: Payload>(
        &self,
        date: Option<u64>,
        replica: &mut Replica<P>,
    ) -> Option<Ticket> {
        let Some(date) = date else {
            return self.propose(replica);
        };
        let bytes = [&[DATED][..], &date.to_le_bytes(), &self.encode().ok()?].concat();
        replica.propose(P::try_from(&bytes).ok()?).ok()
    }

    pub(crate) fn decode(bytes: &'a [u8]) -> Result<Self, FormatError> {
        let ([DATED, _, _, _, _, _, _, _, _, entry @ ..] | entry) = bytes;
        format::read(entry)
    }

    /// Returns the calendar time in an encoded entry.
    pub(crate) fn date_in(bytes: &[u8]) -> Option<u64> {
        let date = bytes.strip_prefix(&[DATED])?.first_chunk()?;
        Some(u64::from_le_bytes(*date))
    }

    /// Returns whether the leader adds its calendar time to this kind of entry, if the service has opted in.
    pub(crate) fn can_have_date(&self) -> bool {
        match *self {
            Self::Write { seq, .. } => seq != ACK_ONLY,
            Self::Wake { .. } | Self::Version { .. } | Self::Migrate { version: 1.., .. } => true,
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Entry;

    /// A snapshot follows these entries at once, so no stored log in `tests/released` has them.
    #[test]
    fn version_skip_expire_and_migrate_entries_keep_their_encoding() {
        let (time_ms, version, index, before_ms) = (1, 2, 3, 4);
        let entries = [
            Entry::Version { time_ms, version },
            Entry::Skip { time_ms, index },
            Entry::Expire { time_ms, before_ms },
            Entry::Migrate { time_ms, version },
        ];
        assert_eq!(
            entries.map(|it| it.encode().unwrap()),
            [[6, 1, 2], [7, 1, 3], [8, 1, 4], [9, 1, 2]]
        );
    }

    #[test]
    fn a_date_precedes_its_entry() {
        let bytes = [0x7f, 1, 2, 0, 0, 0, 0, 0, 0, 4, 9];
        assert_eq!(Entry::date_in(&bytes), Some(0x201));
        assert!(matches!(
            Entry::decode(&bytes),
            Ok(Entry::Wake { time_ms: 9 })
        ));
    }
}
