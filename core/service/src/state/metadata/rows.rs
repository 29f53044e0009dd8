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
        let row = |it: &Session| {
            let (id, used_ms, mut answers) = (it.id, it.used_ms, Vec::new());
            format::write(&(it.first_unacked, &it.responses), &mut answers)?;
            Ok(SessionRow {
                id,
                used_ms,
                answers,
            })
        };
        let changed = self
            .sessions
            .all()
            .iter()
            .filter(|it| it.used_ms >= since_ms);
        let used = self.sessions.all().iter().map(|it| it.used_ms);
        Ok(MetadataRows {
            roster: self.membership.clone(),
            decisions,
            sessions: changed.map(row).collect::<Result<_, _>>()?,
            oldest_ms: used.fold(self.time_ms.saturating_add(1), u64::min),
        })
    }

    pub(crate) fn from_rows(mut rows: MetadataRows) -> Result<Self, FormatError> {
        let (time_ms, decisions) = format::read(&rows.decisions)?;
        let session = |row: &SessionRow| {
            let (first_unacked, responses) = format::read(&row.answers)?;
            Ok(Session {
                id: row.id,
                used_ms: row.used_ms,
                first_unacked,
                responses,
            })
        };
        rows.sessions.sort_unstable_by_key(|it| it.id);
        let sessions = rows.sessions.iter().map(session);
        Ok(Self {
            sessions: Sessions::new(sessions.collect::<Result<_, _>>()?),
            membership: rows.roster,
            time_ms,
            decisions,
        })
    }
}
