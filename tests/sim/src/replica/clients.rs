//! The clients of one server. Checks that each client gets exactly one answer, and the right one.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;

use raftbare::replica::{ReadTicket, Ticket};
use raftbare::{LogIndex, LogPosition, Term};

/// A violation: the property, and a description.
pub(super) type RawViolation = (&'static str, String);

const ONE_END: &str = "A ticket gets one end, the right one";

/// Clients that wait at a server, until its next restart.
#[derive(Debug, Default)]
pub(super) struct Clients {
    /// The commands by ticket; `None` for configurations.
    proposals: BTreeMap<Ticket, Option<u64>>,
    /// For each read, the index that it must include, and the term in which it began.
    reads: BTreeMap<ReadTicket, (LogIndex, Term)>,
}

fn wrong(detail: String) -> Result<(), RawViolation> {
    Err((ONE_END, detail))
}

impl Clients {
    pub(super) fn propose(
        &mut self,
        ticket: Ticket,
        command: Option<u64>,
    ) -> Result<(), RawViolation> {
        match self.proposals.insert(ticket, command) {
            None => Ok(()),
            Some(_) => wrong(format!("{ticket:?} is issued twice")),
        }
    }

    /// Returns the number of indexes with pending proposals, and how many of those are for configurations.
    pub(super) fn waiting(&self) -> (usize, usize) {
        let indexes = self.proposals.keys().map(|it| it.position().index);
        let configs = self.proposals.values().filter(|it| it.is_none());
        (indexes.collect::<BTreeSet<_>>().len(), configs.count())
    }

    /// The replica has returned the entry at `position` to be applied.
    pub(super) fn applied(
        &mut self,
        position: LogPosition,
        command: Option<u64>,
        ticket: Option<Ticket>,
    ) -> Result<(), RawViolation> {
        match ticket {
            Some(ticket) if ticket.position() != position => {
                wrong(format!("{ticket:?} at the entry {position}"))
            }
            Some(ticket) => match self.proposals.remove(&ticket) {
                Some(proposed) if proposed == command => Ok(()),
                proposed => wrong(format!("{ticket:?}: {proposed:?} became {command:?}")),
            },
            None => match self.proposals.keys().find(|it| it.position() == position) {
                Some(ticket) => wrong(format!(
                    "{ticket:?} is committed, but that was not reported"
                )),
                None => Ok(()),
            },
        }
    }

    pub(super) fn rejected(&mut self, ticket: Ticket) -> Result<(), RawViolation> {
        match self.proposals.remove(&ticket) {
            Some(_) => Ok(()),
            None => wrong(format!("{ticket:?} is rejected, but is not pending")),
        }
    }

    /// The snapshot at `snapshot` has replaced the entry of the proposal, or too many proposals wait for the same index.
    pub(super) fn unknown(
        &mut self,
        ticket: Ticket,
        snapshot: LogIndex,
    ) -> Result<(), RawViolation> {
        let index = ticket.position().index;
        let same = |it: &&Ticket| it.position().index == index;
        let is_crowd = self.proposals.keys().filter(same).count() > 4;
        match self.proposals.remove(&ticket) {
            Some(_) if index <= snapshot || is_crowd => Ok(()),
            known => wrong(format!(
                "{ticket:?}, {known:?}, is unknown, and the snapshot at {snapshot}"
            )),
        }
    }

    /// Checks that no proposal up to `applied` still waits for its answer.
    pub(super) fn check_idle(&self, applied: LogIndex) -> Result<(), RawViolation> {
        match self.proposals.first_key_value() {
            Some((ticket, _)) if ticket.position().index <= applied => wrong(format!(
                "{ticket:?} has no answer, but {applied} is applied"
            )),
            _ => Ok(()),
        }
    }

    pub(super) fn read(
        &mut self,
        ticket: ReadTicket,
        bound: LogIndex,
        term: Term,
    ) -> Result<(), RawViolation> {
        match self.reads.insert(ticket, (bound, term)) {
            None => Ok(()),
            Some(_) => wrong(format!("{ticket:?} is issued twice")),
        }
    }

    pub(super) fn reading(&self) -> usize {
        self.reads.len()
    }

    /// Returns the index that the read must include.
    pub(super) fn read_ready(&mut self, ticket: ReadTicket) -> Result<LogIndex, RawViolation> {
        match self.reads.remove(&ticket) {
            Some((bound, _)) => Ok(bound),
            None => Err((ONE_END, format!("{ticket:?} is ready, but is not pending"))),
        }
    }

    /// The read is lost. `leads` is the term in which this server leads at present.
    pub(super) fn read_lost(
        &mut self,
        ticket: ReadTicket,
        leads: Option<Term>,
    ) -> Result<(), RawViolation> {
        match self.reads.remove(&ticket) {
            Some((_, term)) if leads == Some(term) => {
                wrong(format!("{ticket:?} is lost, and term {term} goes on"))
            }
            Some(_) => Ok(()),
            None => wrong(format!("{ticket:?} is lost, but is not pending")),
        }
    }
}
