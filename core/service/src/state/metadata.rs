//! [`Metadata`]: the replicated state besides the user's state machine, and what each kind of [`Entry`] does.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::entry::Entry;
use super::membership::Membership;
use super::sessions::{Sessions, Written};
use crate::driver::Fault;
use crate::machine::Context;
use crate::raw::RawMachine;

mod rows;

pub use rows::{MetadataRows, SessionRow};

/// Part of each snapshot, so the order of the fields is a stored format.
#[derive(Debug, Clone, Default, Deserialize)]
pub(super) struct Metadata {
    /// The membership comes first, so that it can be read from the beginning of a snapshot.
    pub(super) membership: Membership,
    /// The cluster time: the highest timestamp of the applied entries.
    pub(super) time_ms: u64,
    pub(super) sessions: Sessions,
    /// The decisions are serialized separately, because snapshots of format 1 do not have them.
    #[serde(skip)]
    pub(super) decisions: Decisions,
}

/// The decisions that the leader has made from the reports of all members.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Decisions {
    /// The finalized version of the state machine. Never decreases.
    pub(super) version: u32,
    /// The last skipped writes as (index, session, sequence number), oldest first. Their retries are skipped, too.
    pub(super) skipped: Vec<(u64, u64, u64)>,
}

impl Metadata {
    /// Returns a value that serializes like this metadata, but with another membership.
    pub(super) fn with_membership(&self, membership: &Membership) -> impl Serialize {
        (membership, self.time_ms, &self.sessions)
    }

    /// Returns whether no entry has changed anything yet.
    pub(super) fn is_empty(&self) -> bool {
        let has_rows = !self.membership.members().is_empty() || self.sessions.len() > 0;
        !has_rows && self.time_ms == 0 && self.decisions == Decisions::default()
    }

    /// Returns an error if this binary must not apply the entry. Runs before anything is modified.
    fn check(&self, machine: &impl RawMachine, entry: &Entry<'_>) -> Result<(), Fault> {
        let (versions, decisions) = (machine.versions_raw(), &self.decisions);
        match *entry {
            Entry::Version { version, .. } | Entry::Migrate { version, .. }
                if version > *versions.end() =>
            {
                Err(Fault::Newer(version))
            }
            Entry::Write { .. } | Entry::Wake { .. } if decisions.version < *versions.start() => {
                Err(Fault::Retired(decisions.version))
            }
            Entry::Skip { index, .. } if decisions.skipped.iter().all(|it| it.0 < index) => {
                Err(Fault::NotSkipped(index))
            }
            _ => Ok(()),
        }
    }

    /// Applies a log entry. Returns the outcome of a write, unless its sender has already acknowledged the response.
    pub(super) fn apply<M: RawMachine>(
        &mut self,
        machine: &mut M,
        index: u64,
        payload: &[u8],
    ) -> Result<Option<Written>, Fault> {
        let entry = Entry::decode(payload)?;
        let time_ms = entry.time_ms().ok_or(Fault::Unreadable)?;
        self.check(machine, &entry)?;
        if let Entry::Write { session, seq, .. } = entry
            && self
                .decisions
                .skipped
                .iter()
                .any(|it| (it.1, it.2) == (session, seq))
        {
            return Ok(Some(Written {
                session,
                number: seq,
                answer: None,
                is_skipped: true,
            }));
        }
        self.time_ms = self.time_ms.max(time_ms);
        let since = M::calendar_time_since_raw();
        let reads_date = since.is_some() || M::is_external_raw();
        let context = Context {
            index,
            time_ms: self.time_ms,
            version: self.decisions.version,
            unix_time_ms: reads_date.then(|| Entry::date_in(payload)).flatten(),
        };
        // The leader appends `Wake` for a timer that is due, so the timer can wait for an entry with a date.
        let awaits_date = since.is_some_and(|it| it <= context.version)
            && !entry.can_have_date()
            && !machine.flags_raw().needs_upgrade;
        if !awaits_date && machine.wakes_at_raw().is_some_and(|at| at <= self.time_ms) {
            machine.wake_raw(&context);
        }
        match entry {
            Entry::Write {
                session,
                seq,
                first_unacked,
                command,
                ..
            } => {
                let apply = |response: &mut _| machine.apply_raw(command, &context, response);
                let sessions = &mut self.sessions;
                let written =
                    sessions.apply_once((session, seq), first_unacked, self.time_ms, apply);
                return written.map_err(|error| match machine.flags_raw().is_interrupted {
                    true => Fault::Panicked,
                    false => error.into(),
                });
            }
            Entry::Member { member, .. } => self.membership.update(member),
            Entry::Version { version, .. } | Entry::Migrate { version, .. } => {
                let version = version.max(context.version);
                // The migration runs first: if a step panics, the status must not show the new version.
                machine.agree_raw(
                    &Context { version, ..context },
                    matches!(entry, Entry::Migrate { .. }),
                );
                self.decisions.version = version;
            }
            Entry::Expire { before_ms, .. } => self.sessions.expire(before_ms),
            _ => {}
        }
        Ok(None)
    }
}
