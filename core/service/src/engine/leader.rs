//! [`LeaderState`]: what other nodes wait for, while this one leads.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use raftbare::replica::{Payload, ReadTicket, Replica, Ticket};
use raftbare::{NodeId, Term};

use super::requests::LeaderRequest;
use super::retry::SMALL_COMMAND_BYTES;
use crate::state::entry::Entry;

/// The requests that this node has taken into its log.
#[derive(Debug)]
pub(super) struct LeaderState {
    /// Which node gets the answer to a write of this session and number.
    writes: VecDeque<(NodeId, u64, u64)>,
    /// Most of them. Others ask again.
    max_writes: usize,
    /// The long commands that are in the log and not applied yet, each with its term, session and number.
    large_writes: Vec<(Ticket, (Term, u64, u64))>,
    reads: Vec<(ReadTicket, ReadOrigin)>,
    /// The entry that brings the time to the state machine.
    wake: Option<Ticket>,
}

/// The node that has asked for a read index, if not this one, and the number of its question.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ReadOrigin {
    pub(super) from: Option<NodeId>,
    pub(super) read_id: u64,
}

impl LeaderState {
    pub(super) fn new(max_writes: usize) -> Self {
        Self {
            writes: VecDeque::new(),
            max_writes,
            large_writes: Vec::new(),
            reads: Vec::new(),
            wake: None,
        }
    }

    /// Takes a request of this node, or of another one. Returns whether it is taken: not if another node leads, or if too
    /// many requests are waiting.
    pub(super) fn accept<P: Payload>(
        &mut self,
        replica: &mut Replica<P>,
        request: LeaderRequest<'_>,
        from: Option<NodeId>,
        time_ms: u64,
    ) -> bool {
        match request {
            LeaderRequest::Write {
                session,
                seq,
                first_unacked,
                command,
            } => {
                let entry = Entry::Write {
                    session,
                    seq,
                    first_unacked,
                    time_ms,
                    command,
                };
                let is_accepted = match command.len() > SMALL_COMMAND_BYTES {
                    true => self.propose_once(replica, &entry, session, seq),
                    false => entry.propose(replica).is_some(),
                };
                let origin = from.map(|from| (from, session, seq));
                let origin = origin.filter(|it| is_accepted && !self.writes.contains(it));
                if let Some(origin) = origin {
                    self.writes.push_back(origin);
                    if self.writes.len() > self.max_writes {
                        self.writes.pop_front();
                    }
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

    /// Proposes a write, unless it is being replicated. Returns whether it is in the log.
    fn propose_once<P: Payload>(
        &mut self,
        replica: &mut Replica<P>,
        entry: &Entry<'_>,
        session: u64,
        seq: u64,
    ) -> bool {
        let key = (replica.node().current_term(), session, seq);
        if self.large_writes.iter().all(|it| it.1 != key) {
            let Some(ticket) = entry.propose(replica) else {
                return false;
            };
            self.large_writes.push((ticket, key));
        }
        true
    }

    pub(super) fn is_waking(&self) -> bool {
        self.wake.is_some()
    }

    /// Brings the time to the state machine, unless that is under way.
    pub(super) fn wake<P: Payload>(&mut self, replica: &mut Replica<P>, time_ms: u64) {
        if self.wake.is_none() {
            self.wake = Entry::Wake { time_ms }.propose(replica);
        }
    }

    /// Returns the node that waits for the answer to this write.
    pub(super) fn take_write_origin(&mut self, session: u64, seq: u64) -> Option<NodeId> {
        let position = self
            .writes
            .iter()
            .position(|it| (it.1, it.2) == (session, seq))?;
        self.writes.remove(position).map(|(from, ..)| from)
    }

    /// Returns who waits for this read.
    pub(super) fn take_read_origin(&mut self, ticket: ReadTicket) -> Option<ReadOrigin> {
        let position = self.reads.iter().position(|it| it.0 == ticket)?;
        Some(self.reads.remove(position).1)
    }

    /// Takes note of the end of a proposal.
    pub(super) fn on_proposal_done(&mut self, ticket: Ticket) {
        self.large_writes.retain(|it| it.0 != ticket);
        self.wake.take_if(|it| *it == ticket);
    }
}
