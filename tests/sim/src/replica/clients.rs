//! The clients of one server. Checks that each client gets exactly one answer, and the right one.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;

use raftbare::replica::{ReadTicket, Ticket};
use raftbare::{LogIndex, LogPosition, Term};

/// A violation: the property, and a description.
pub(super) type RawViolation = (&'static str, String);

pub(super) const ONE_OUTCOME: &str = "A ticket gets one end, the right one";

/// The number of proposals that a replica tracks for one index; see `core/src/replica/tickets.rs`.
const TICKETS_PER_INDEX: usize = 4;

/// Clients that wait at a server, until its next restart.
#[derive(Debug, Default)]
pub(super) struct Clients {
    /// The commands by ticket; `None` for configurations.
    proposals: BTreeMap<Ticket, Option<u64>>,
    /// For each read, the index that it must include, and the term in which it began.
    reads: BTreeMap<ReadTicket, (LogIndex, Term)>,
}

fn violation(detail: String) -> Result<(), RawViolation> {
    Err((ONE_OUTCOME, detail))
}

impl Clients {
    pub(super) fn propose(
        &mut self,
        ticket: Ticket,
        command: Option<u64>,
    ) -> Result<(), RawViolation> {
        match self.proposals.insert(ticket, command) {
            None => Ok(()),
            Some(_) => violation(format!("{ticket:?} is issued twice")),
        }
    }

    /// Returns the tickets of the pending proposals.
    pub(super) fn tickets(&self) -> impl Iterator<Item = Ticket> {
        self.proposals.keys().copied()
    }

    pub(super) fn forget(&mut self, ticket: Ticket) {
        self.proposals.remove(&ticket);
    }

    /// Returns the number of indexes with pending proposals.
    pub(super) fn pending_indexes(&self) -> usize {
        let indexes = self.proposals.keys().map(|ticket| ticket.position().index);
        indexes.collect::<BTreeSet<_>>().len()
    }

    /// Returns the number of pending proposals of configurations.
    pub(super) fn pending_configs(&self) -> usize {
        self.proposals.values().filter(|it| it.is_none()).count()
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
                violation(format!("{ticket:?} at the entry {position}"))
            }
            Some(ticket) => match self.proposals.remove(&ticket) {
                Some(proposed) if proposed == command => Ok(()),
                proposed => violation(format!("{ticket:?}: {proposed:?} became {command:?}")),
            },
            None => match self.proposals.keys().find(|it| it.position() == position) {
                Some(ticket) => violation(format!(
                    "{ticket:?} is committed, but that was not reported"
                )),
                None => Ok(()),
            },
        }
    }

    pub(super) fn rejected(&mut self, ticket: Ticket) -> Result<(), RawViolation> {
        match self.proposals.remove(&ticket) {
            Some(_) => Ok(()),
            None => violation(format!("{ticket:?} is rejected, but is not pending")),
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
        let is_overflow = self.proposals.keys().filter(same).count() > TICKETS_PER_INDEX;
        match self.proposals.remove(&ticket) {
            Some(_) if index <= snapshot || is_overflow => Ok(()),
            known => violation(format!(
                "{ticket:?}, {known:?}, is unknown, and the snapshot at {snapshot}"
            )),
        }
    }

    /// Checks that no proposal up to `applied` still waits for its answer.
    pub(super) fn check_idle(&self, applied: LogIndex) -> Result<(), RawViolation> {
        match self.proposals.first_key_value() {
            Some((ticket, _)) if ticket.position().index <= applied => violation(format!(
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
            Some(_) => violation(format!("{ticket:?} is issued twice")),
        }
    }

    pub(super) fn pending_reads(&self) -> usize {
        self.reads.len()
    }

    /// Returns the index that the read must include.
    pub(super) fn read_ready(&mut self, ticket: ReadTicket) -> Result<LogIndex, RawViolation> {
        match self.reads.remove(&ticket) {
            Some((bound, _)) => Ok(bound),
            None => Err((
                ONE_OUTCOME,
                format!("{ticket:?} is ready, but is not pending"),
            )),
        }
    }

    /// The read is lost. `leader_term` is the term in which this server leads at present.
    pub(super) fn read_lost(
        &mut self,
        ticket: ReadTicket,
        leader_term: Option<Term>,
    ) -> Result<(), RawViolation> {
        match self.reads.remove(&ticket) {
            Some((_, term)) if leader_term == Some(term) => {
                violation(format!("{ticket:?} is lost, and term {term} goes on"))
            }
            Some(_) => Ok(()),
            None => violation(format!("{ticket:?} is lost, but is not pending")),
        }
    }
}
