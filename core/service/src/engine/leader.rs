//! [`LeaderState`]: the leader's side of reads and writes. Proposes them, and remembers where their responses go.

use alloc::vec::Vec;

use raftbare::replica::{Payload, ReadTicket, Replica, Ticket};
use raftbare::{NodeId, Term};

use super::admission::{self, Admission};
use super::requests::LeaderRequest;
use super::reservations::Reservations;
use super::retry::SMALL_COMMAND_BYTES;
use super::write_index::WriteKey;
use super::write_origins::WriteOrigins;
use crate::state::entry::Entry;
use crate::state::replicated::Replicated;

/// The requests that this node has accepted as the leader.
#[derive(Debug)]
pub(super) struct LeaderState {
    pub(super) write_origins: WriteOrigins,
    pub(super) reservations: Reservations,
    /// The large writes that are in the log and not applied yet, each with its term, session and sequence number. Their
    /// retries are not proposed again.
    large_writes: Vec<(Ticket, (Term, u64, u64))>,
    /// The reads for which the replica is confirming the leadership.
    reads: Vec<(ReadTicket, ReadOrigin)>,
    /// The [`Entry::Wake`] in flight.
    wake: Option<Ticket>,
    /// Whether the results of this node's state must reach no other node.
    pub(super) withholds_results: bool,
}

/// The sender of a read index request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ReadOrigin {
    /// The sending node, or `None` for this node.
    pub(super) from: Option<NodeId>,
    pub(super) read_id: u64,
}

impl LeaderState {
    pub(super) fn new(max_writes: usize) -> Self {
        Self {
            write_origins: WriteOrigins::new(max_writes),
            reservations: Reservations::default(),
            large_writes: Vec::new(),
            reads: Vec::new(),
            wake: None,
            withholds_results: false,
        }
    }

    /// Accepts a request of this node or of `from`. Returns `false` if this node is not the leader, or too many
    /// requests are pending.
    pub(super) fn accept<M, P: Payload, A: Admission<M, P>>(
        &mut self,
        admission: &mut A,
        (replica, state): (&mut Replica<P>, &Replicated<M>),
        request: LeaderRequest<'_>,
        from: Option<NodeId>,
        time_ms: u64,
        date: Option<u64>,
    ) -> bool {
        match request {
            LeaderRequest::Write {
                session,
                seq,
                first_unacked,
                command,
            } => {
                let origin = from.unwrap_or(replica.node().id());
                if !self.reservations.admit(origin, replica, time_ms) {
                    return false;
                }
                let entry = |command| Entry::Write {
                    session,
                    seq,
                    first_unacked,
                    time_ms,
                    command,
                };
                let marked = match admission.marks() {
                    true => admission::mark(admission, (replica, state), entry(command)),
                    false => None,
                };
                let entry = entry(marked.as_deref().unwrap_or(command));
                let is_accepted = match command.len() > SMALL_COMMAND_BYTES {
                    true => self.propose_once(replica, &entry, date, session, seq),
                    false => entry.propose_at(date, replica).is_some(),
                };
                self.reservations
                    .record(origin, is_accepted, replica, time_ms);
                if is_accepted && let Some(from) = from {
                    self.write_origins.insert(WriteKey { session, seq }, from);
                }
                is_accepted
            }
            LeaderRequest::Read { read_id } => {
                let Ok(ticket) = replica.read() else {
                    return false;
                };
                let origin = ReadOrigin { from, read_id };
                self.reads.push((ticket, origin));
                true
            }
        }
    }

    /// Proposes a write, unless it is already being replicated. Returns whether the write is in the log.
    fn propose_once<P: Payload>(
        &mut self,
        replica: &mut Replica<P>,
        entry: &Entry<'_>,
        date: Option<u64>,
        session: u64,
        seq: u64,
    ) -> bool {
        let key = (replica.node().current_term(), session, seq);
        if self
            .large_writes
            .iter()
            .all(|(_, proposed)| *proposed != key)
        {
            let Some(ticket) = entry.propose_at(date, replica) else {
                return false;
            };
            self.large_writes.push((ticket, key));
        }
        true
    }

    pub(super) fn is_waking(&self) -> bool {
        self.wake.is_some()
    }

    /// Proposes an entry that advances the cluster time, unless such an entry is in flight.
    pub(super) fn wake<P: Payload>(
        &mut self,
        replica: &mut Replica<P>,
        time_ms: u64,
        date: Option<u64>,
    ) {
        if self.wake.is_none() {
            self.wake = Entry::Wake { time_ms }.propose_at(date, replica);
        }
    }

    /// Returns the origin of this read, and forgets the read.
    pub(super) fn take_read_origin(&mut self, ticket: ReadTicket) -> Option<ReadOrigin> {
        let position = self.reads.iter().position(|(read, ..)| *read == ticket)?;
        Some(self.reads.remove(position).1)
    }

    /// Forgets a proposal that was applied or rejected, or whose outcome is unknown.
    pub(super) fn on_proposal_done(&mut self, ticket: Ticket) {
        if let Some(position) = self
            .large_writes
            .iter()
            .position(|(write, _)| *write == ticket)
        {
            self.large_writes.remove(position);
        }
        self.wake.take_if(|wake| *wake == ticket);
    }
}
