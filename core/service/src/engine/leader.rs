//! [`Leading`]: what other nodes wait for, while this one leads.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use raftbare::replica::{Payload, ReadTicket, Replica, Ticket};
use raftbare::{NodeId, Term};

use super::requests::Ask;
use super::retry::FEW_BYTES;
use crate::state::entry::Entry;

/// The requests that this node has taken into its log.
#[derive(Debug)]
pub(super) struct Leading {
    /// Which node gets the answer to a write of this session and number.
    writes: VecDeque<(NodeId, u64, u64)>,
    /// Most of them. Others ask again.
    max_writes: usize,
    /// The long commands that are in the log and not applied yet, each with its term, session and number.
    long: Vec<(Ticket, (Term, u64, u64))>,
    reads: Vec<(ReadTicket, Reader)>,
    /// The entry that brings the time to the state machine.
    wake: Option<Ticket>,
}

/// The node that has asked for a read index, if not this one, and the number of its question.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Reader {
    pub(super) from: Option<NodeId>,
    pub(super) question: u64,
}

impl Leading {
    pub(super) fn new(max_writes: usize) -> Self {
        Self {
            writes: VecDeque::new(),
            max_writes,
            long: Vec::new(),
            reads: Vec::new(),
            wake: None,
        }
    }

    /// Takes a request of this node, or of another one. Returns whether it is taken: not if another node leads, or if too
    /// many requests are waiting.
    pub(super) fn lead<P: Payload>(
        &mut self,
        replica: &mut Replica<P>,
        ask: Ask<'_>,
        from: Option<NodeId>,
        time_ms: u64,
    ) -> bool {
        match ask {
            Ask::Write {
                session,
                number,
                open_from,
                command,
            } => {
                let entry = Entry::Write {
                    session,
                    number,
                    open_from,
                    time_ms,
                    command,
                };
                let is_taken = match command.len() > FEW_BYTES {
                    true => self.propose_once(replica, &entry, session, number),
                    false => entry.propose(replica).is_some(),
                };
                let writer = from.map(|from| (from, session, number));
                let writer = writer.filter(|it| is_taken && !self.writes.contains(it));
                if let Some(writer) = writer {
                    self.writes.push_back(writer);
                    if self.writes.len() > self.max_writes {
                        self.writes.pop_front();
                    }
                }
                is_taken
            }
            Ask::Read { question } => {
                let Ok(ticket) = replica.read() else {
                    return false;
                };
                let reader = Reader { from, question };
                self.reads.push((ticket, reader));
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
        number: u64,
    ) -> bool {
        let name = (replica.node().current_term(), session, number);
        if self.long.iter().all(|it| it.1 != name) {
            let Some(ticket) = entry.propose(replica) else {
                return false;
            };
            self.long.push((ticket, name));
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
    pub(super) fn take_writer(&mut self, session: u64, number: u64) -> Option<NodeId> {
        let place = self
            .writes
            .iter()
            .position(|it| (it.1, it.2) == (session, number))?;
        self.writes.remove(place).map(|(from, ..)| from)
    }

    /// Returns who waits for this read.
    pub(super) fn take_reader(&mut self, ticket: ReadTicket) -> Option<Reader> {
        let place = self.reads.iter().position(|it| it.0 == ticket)?;
        Some(self.reads.remove(place).1)
    }

    /// Takes note of the end of a proposal.
    pub(super) fn end(&mut self, ticket: Ticket) {
        self.long.retain(|it| it.0 != ticket);
        self.wake.take_if(|it| *it == ticket);
    }
}
