//! [`Ledger`]: what the log decides besides the user's state, so that each write is applied exactly once.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::entry::Entry;
use crate::format::FormatError;
use crate::machine::{Context, RawMachine};
use crate::predecessor::LastWrite;
use crate::roster::Roster;

/// The cluster time, and the writes that were applied. Equal on all nodes at an index, and part of each snapshot.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Ledger {
    /// At the beginning, so that it can be read without the rest.
    roster: Roster,
    time_ms: u64,
    /// Identifiers rising.
    sessions: Vec<Session>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Session {
    id: u64,
    /// The cluster time of its last write.
    used_ms: u64,
    /// Answers to writes with lower numbers have arrived.
    open_from: u64,
    /// The other answers, numbers rising.
    answers: Vec<(u64, Vec<u8>)>,
}

/// A write of a session that has come up in the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Written {
    pub session: u64,
    pub number: u64,
    /// `None`: the session has expired, so nobody knows whether the write was applied before.
    pub answer: Option<Vec<u8>>,
}

/// How long the answers of a session are kept that is not used.
pub(crate) const SESSION_MS: u64 = 24 * 60 * 60 * 1_000;

impl Ledger {
    /// Returns the time of the newest entry.
    pub(crate) fn time_ms(&self) -> u64 {
        self.time_ms
    }

    pub(crate) fn roster(&self) -> &Roster {
        &self.roster
    }

    pub(crate) fn forget_members(&mut self) {
        self.roster = Roster::default();
    }

    /// Returns whether no member is listed and no write was applied.
    pub(crate) fn is_blank(&self) -> bool {
        self.roster.members().is_empty() && self.sessions.is_empty()
    }

    /// Returns the number below which the writes of a session are no longer applied.
    pub(crate) fn open_from(&self, session: u64) -> Option<u64> {
        let place = self.sessions.binary_search_by_key(&session, |it| it.id);
        Some(self.sessions.get(place.ok()?)?.open_from)
    }

    /// Continues a session of a predecessor.
    pub(crate) fn inherit(&mut self, last: LastWrite) {
        if let Some(session) = self.session(last.session, FIRST_NUMBER) {
            session.open_from = last.number;
            session.answers.push((last.number, last.answer));
        }
    }

    /// Drops the sessions that were not used for the longest time, until this many are left.
    pub(crate) fn keep_sessions(&mut self, max: usize) {
        while self.sessions.len() > max {
            let used = self.sessions.iter().map(|it| it.used_ms);
            let oldest = used.enumerate().min_by_key(|it| it.1);
            if let Some((place, _)) = oldest {
                self.sessions.remove(place);
            }
        }
    }

    /// Applies an entry of the log. Returns the answer to a write, unless its sender has it already.
    pub(crate) fn apply(
        &mut self,
        machine: &mut impl RawMachine,
        index: u64,
        payload: &[u8],
    ) -> Result<Option<Written>, FormatError> {
        let entry = Entry::decode(payload)?;
        let time_ms = entry.time_ms().ok_or(FormatError)?;
        self.time_ms = self.time_ms.max(time_ms);
        let context = Context {
            index,
            time_ms: self.time_ms,
        };
        if machine.wakes_at_raw().is_some_and(|at| at <= self.time_ms) {
            machine.wake_raw(&context);
        }
        let (session, number, open_from, command) = match entry {
            Entry::Write {
                session,
                number,
                open_from,
                command,
                ..
            } => (session, number, open_from, command),
            Entry::Member { member, .. } => {
                self.roster.note(member);
                return Ok(None);
            }
            _ => return Ok(None),
        };
        let Some(row) = self.session(session, open_from) else {
            return Ok(Some(Written {
                session,
                number,
                answer: None,
            }));
        };
        row.confirm(open_from);
        if number < row.open_from {
            return Ok(None);
        }
        let answer = match row.answers.binary_search_by_key(&number, |it| it.0) {
            Ok(place) => row.answers.get(place).map(|it| it.1.clone()),
            Err(place) => {
                let mut answer = Vec::new();
                machine.apply_raw(command, &context, &mut answer)?;
                row.answers.insert(place, (number, answer.clone()));
                Some(answer)
            }
        };
        Ok(Some(Written {
            session,
            number,
            answer,
        }))
    }

    /// Returns the session of a write. A sender that has received no answer yet opens it.
    fn session(&mut self, id: u64, open_from: u64) -> Option<&mut Session> {
        let now = self.time_ms;
        let mut found = self.sessions.binary_search_by_key(&id, |it| it.id);
        if found.is_err() && open_from <= FIRST_NUMBER {
            self.sessions
                .retain(|it| it.used_ms.saturating_add(SESSION_MS) > now);
            let place = self.sessions.partition_point(|it| it.id < id);
            let session = Session {
                id,
                used_ms: now,
                open_from,
                answers: Vec::new(),
            };
            self.sessions.insert(place, session);
            found = Ok(place);
        }
        let session = self.sessions.get_mut(found.ok()?)?;
        session.used_ms = now;
        Some(session)
    }
}

/// The number of the first write of a session.
pub(crate) const FIRST_NUMBER: u64 = 1;

impl Session {
    /// Drops the answers that have arrived.
    fn confirm(&mut self, open_from: u64) {
        self.open_from = self.open_from.max(open_from);
        let arrived = self.answers.partition_point(|it| it.0 < self.open_from);
        self.answers.drain(..arrived);
    }
}
