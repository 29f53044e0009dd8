//! [`MetadataRows`]: the ledger for a database, in which a transaction writes only the sessions that have changed.

use alloc::vec::Vec;

use super::{Ledger, Session};
use crate::codec::format::{self, FormatError};
use crate::state::membership::Membership;

/// A ledger in parts.
#[derive(Debug)]
pub struct MetadataRows {
    pub roster: Membership,
    /// The cluster time, the agreed version and the skipped writes.
    pub decisions: Vec<u8>,
    pub sessions: Vec<SessionRow>,
    /// All sessions that were last used before this time have ended.
    pub oldest_ms: u64,
}

/// A session, in which a state remembers the writes of one sender.
#[derive(Debug)]
pub struct SessionRow {
    pub id: u64,
    pub used_ms: u64,
    pub answers: Vec<u8>,
}

impl Ledger {
    pub(crate) fn rows(&self, since_ms: u64) -> Result<MetadataRows, FormatError> {
        let mut decisions = Vec::new();
        format::write(&(self.time_ms, &self.agreed), &mut decisions)?;
        let row = |it: &Session| {
            let (id, used_ms, mut answers) = (it.id, it.used_ms, Vec::new());
            format::write(&(it.open_from, &it.answers), &mut answers)?;
            Ok(SessionRow {
                id,
                used_ms,
                answers,
            })
        };
        let changed = self.sessions.iter().filter(|it| it.used_ms >= since_ms);
        let used = self.sessions.iter().map(|it| it.used_ms);
        Ok(MetadataRows {
            roster: self.roster.clone(),
            decisions,
            sessions: changed.map(row).collect::<Result<_, _>>()?,
            oldest_ms: used.fold(self.time_ms.saturating_add(1), u64::min),
        })
    }

    pub(crate) fn from_rows(mut rows: MetadataRows) -> Result<Self, FormatError> {
        let (time_ms, agreed) = format::read(&rows.decisions)?;
        let session = |row: &SessionRow| {
            let (open_from, answers) = format::read(&row.answers)?;
            Ok(Session {
                id: row.id,
                used_ms: row.used_ms,
                open_from,
                answers,
            })
        };
        rows.sessions.sort_unstable_by_key(|it| it.id);
        let sessions = rows.sessions.iter().map(session);
        Ok(Self {
            sessions: sessions.collect::<Result<_, _>>()?,
            roster: rows.roster,
            time_ms,
            agreed,
        })
    }
}
