//! [`MetadataRows`]: the metadata as database rows, so that a transaction writes only the sessions that have changed.

use alloc::vec::Vec;

use super::Metadata;
use crate::codec::format::{self, FormatError};
use crate::state::membership::Membership;
use crate::state::sessions::{Session, Sessions};

/// The replicated metadata, split into rows.
#[derive(Debug)]
pub struct MetadataRows {
    /// The membership.
    pub roster: Membership,
    /// The encoded cluster time, finalized version and skipped writes.
    pub decisions: Vec<u8>,
    /// The sessions: all of them to restore a state, or the changed sessions to store it.
    pub sessions: Vec<SessionRow>,
    /// All sessions that were last used before this cluster time have expired.
    pub oldest_ms: u64,
}

/// A session, which deduplicates the writes of one sender.
#[derive(Debug)]
pub struct SessionRow {
    /// The session ID.
    pub id: u64,
    /// The cluster time of the session's last write.
    pub used_ms: u64,
    /// The encoded first unacknowledged sequence number, and the cached responses.
    pub answers: Vec<u8>,
}

impl Metadata {
    pub(crate) fn rows(&self, since_ms: u64) -> Result<MetadataRows, FormatError> {
        let mut decisions = Vec::new();
        format::write(&(self.time_ms, &self.decisions), &mut decisions)?;
        let row = |session: &Session| {
            let (id, used_ms, mut answers) = (session.id, session.used_ms, Vec::new());
            format::write(&(session.first_unacked, &session.responses), &mut answers)?;
            Ok(SessionRow {
                id,
                used_ms,
                answers,
            })
        };
        let mut changed = Vec::from_iter(self.sessions.changed_since(since_ms));
        changed.sort_unstable_by_key(|session| session.id);
        Ok(MetadataRows {
            roster: self.membership.clone(),
            decisions,
            sessions: changed.into_iter().map(row).collect::<Result<_, _>>()?,
            oldest_ms: self
                .sessions
                .oldest_ms()
                .unwrap_or(self.time_ms.saturating_add(1)),
        })
    }

    pub(crate) fn from_rows(rows: MetadataRows) -> Result<Self, FormatError> {
        let (time_ms, decisions) = format::read(&rows.decisions)?;
        let mut sessions = Sessions::default();
        for row in rows.sessions {
            let (first_unacked, responses) = format::read(&row.answers)?;
            sessions.insert(Session {
                id: row.id,
                used_ms: row.used_ms,
                first_unacked,
                responses,
                cached_bytes: 0,
            });
        }
        Ok(Self {
            sessions,
            membership: rows.roster,
            time_ms,
            decisions,
        })
    }
}
