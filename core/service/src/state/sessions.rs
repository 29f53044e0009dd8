//! [`Ledger`]: what the log decides besides the user's state, so that each write is applied exactly once.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::codec::format::FormatError;
use crate::driver::Fault;
use crate::machine::Context;
use crate::predecessor::LastWrite;
use crate::raw::RawMachine;
use crate::state::entry::Entry;
use crate::state::membership::Membership;

mod rows;

pub use rows::{MetadataRows, SessionRow};

/// The cluster time, and the writes that were applied. Equal on all nodes at an index, and part of each snapshot.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub(crate) struct Ledger {
    /// At the beginning, so that it can be read without the rest.
    roster: Membership,
    time_ms: u64,
    /// Identifiers rising.
    sessions: Vec<Session>,
    /// Snapshots of the first format end before this.
    #[serde(skip)]
    pub(crate) agreed: Agreed,
}

/// The decisions for which all members were asked.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Agreed {
    pub(crate) version: u32,
    /// The last writes that were skipped, each as index, session and number. Their repetitions are skipped, too.
    pub(crate) skipped: Vec<(u64, u64, u64)>,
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
    /// `None`: it was skipped; or the session has expired, so nobody knows whether the write was applied before.
    pub answer: Option<Vec<u8>>,
    pub is_skipped: bool,
}

/// How long the answers of a session are kept that is not used.
pub(crate) const SESSION_MS: u64 = 24 * 60 * 60 * 1_000;

impl Ledger {
    /// Returns the time of the newest entry.
    pub(crate) fn time_ms(&self) -> u64 {
        self.time_ms
    }

    pub(crate) fn membership(&self) -> &Membership {
        &self.roster
    }

    /// Returns a value with the bytes of this ledger, but for its roster.
    pub(crate) fn with_roster(&self, roster: &Membership) -> impl Serialize {
        (roster, self.time_ms, &self.sessions)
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

    /// Returns the sessions whose answers must go, so that those not used since this time keep at most `max` bytes. The
    /// oldest comes first, each with the number after its last answer.
    pub(crate) fn excess_answers(&self, since_ms: u64, max: usize) -> Vec<(u64, u64)> {
        let idle = || {
            self.sessions
                .iter()
                .filter(|it| it.used_ms < since_ms && it.bytes() > 0)
        };
        let mut total: usize = idle().map(Session::bytes).sum();
        let mut idle: Vec<_> = idle().take_while(|_| total > max).collect();
        idle.sort_unstable_by_key(|it| it.used_ms);
        let excess = idle.into_iter().take_while(|it| {
            let before = total;
            total = total.saturating_sub(it.bytes());
            before > max
        });
        excess
            .filter_map(|it| Some((it.id, it.answers.last()?.0.saturating_add(1))))
            .collect()
    }

    /// Returns whether there are more than `max` sessions, and one was not used since this time.
    pub(crate) fn has_excess_sessions(&self, since_ms: u64, max: usize) -> bool {
        self.sessions.len() > max && self.sessions.iter().any(|it| it.used_ms < since_ms)
    }

    /// Returns an error if this program must not apply an entry. Then nothing has changed.
    fn admit(&self, machine: &impl RawMachine, entry: &Entry<'_>) -> Result<(), Fault> {
        let (versions, agreed) = (machine.versions_raw(), &self.agreed);
        match *entry {
            Entry::Version { version, .. } | Entry::Migrate { version, .. }
                if version > *versions.end() =>
            {
                Err(Fault::Newer(version))
            }
            Entry::Write { .. } | Entry::Wake { .. } if agreed.version < *versions.start() => {
                Err(Fault::Retired(agreed.version))
            }
            Entry::Skip { index, .. } if agreed.skipped.iter().all(|it| it.0 < index) => {
                Err(Fault::NotSkipped(index))
            }
            _ => Ok(()),
        }
    }

    /// Applies an entry of the log. Returns the answer to a write, unless its sender has it already.
    pub(crate) fn apply(
        &mut self,
        machine: &mut impl RawMachine,
        index: u64,
        payload: &[u8],
    ) -> Result<Option<Written>, Fault> {
        let entry = Entry::decode(payload)?;
        let time_ms = entry.time_ms().ok_or(Fault::Unreadable)?;
        self.admit(machine, &entry)?;
        if let Entry::Write {
            session, number, ..
        } = entry
            && self
                .agreed
                .skipped
                .iter()
                .any(|it| (it.1, it.2) == (session, number))
        {
            return Ok(Some(Written {
                session,
                number,
                answer: None,
                is_skipped: true,
            }));
        }
        self.time_ms = self.time_ms.max(time_ms);
        let context = Context {
            index,
            time_ms: self.time_ms,
            version: self.agreed.version,
        };
        if machine.wakes_at_raw().is_some_and(|at| at <= self.time_ms) {
            machine.wake_raw(&context);
        }
        match entry {
            Entry::Write {
                session,
                number,
                open_from,
                command,
                ..
            } => {
                let apply = |answer: &mut _| machine.apply_raw(command, &context, answer);
                return Ok(self.write((session, number), open_from, apply)?);
            }
            Entry::Member { member, .. } => self.roster.note(member),
            Entry::Version { version, .. } | Entry::Migrate { version, .. } => {
                let version = version.max(context.version);
                // If a step panics, the status must not show its version.
                machine.agree_raw(version, matches!(entry, Entry::Migrate { .. }));
                self.agreed.version = version;
            }
            Entry::Expire { before_ms, .. } => self.expire(before_ms),
            _ => {}
        }
        Ok(None)
    }

    fn expire(&mut self, before_ms: u64) {
        self.sessions.retain(|it| it.used_ms >= before_ms);
    }

    /// Applies a write, unless that was done before.
    fn write(
        &mut self,
        (session, number): (u64, u64),
        open_from: u64,
        apply: impl FnOnce(&mut Vec<u8>) -> Result<(), FormatError>,
    ) -> Result<Option<Written>, FormatError> {
        let written = |answer| {
            Ok(Some(Written {
                session,
                number,
                answer,
                is_skipped: false,
            }))
        };
        let Some(row) = self.session(session, open_from) else {
            return written(None);
        };
        row.confirm(open_from);
        if number < row.open_from {
            return Ok(None);
        }
        let answer = match row.answers.binary_search_by_key(&number, |it| it.0) {
            Ok(place) => row.answers.get(place).map(|it| it.1.clone()),
            Err(place) => {
                let mut answer = Vec::new();
                apply(&mut answer)?;
                row.answers.insert(place, (number, answer.clone()));
                Some(answer)
            }
        };
        written(answer)
    }

    /// Returns the session of a write. A sender that has received no answer yet opens it.
    fn session(&mut self, id: u64, open_from: u64) -> Option<&mut Session> {
        let now = self.time_ms;
        let mut found = self.sessions.binary_search_by_key(&id, |it| it.id);
        if found.is_err() && open_from <= FIRST_NUMBER {
            self.expire(now.saturating_sub(SESSION_MS - 1));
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

/// The number of a write without a command, which only says that answers have arrived. All versions read it so.
pub(crate) const RECEIPT: u64 = 0;

impl Session {
    fn bytes(&self) -> usize {
        self.answers.iter().map(|it| it.1.len()).sum()
    }

    /// Drops the answers that have arrived.
    fn confirm(&mut self, open_from: u64) {
        self.open_from = self.open_from.max(open_from);
        let arrived = self.answers.partition_point(|it| it.0 < self.open_from);
        self.answers.drain(..arrived);
    }
}
