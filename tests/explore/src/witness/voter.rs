//! [`Voter`]: the real `Witness` with its store.

use raftbare::witness::{Record, Witness};
use raftbare::{LogEntries, LogPosition, Message, MessageHeader, MessageSeqNo, Node, NodeId, Term};
use raftbare_sim::checker::Verdict;
use raftbare_sim::server::Payload;

use super::dismissal::Dismissal;
use super::{Part, WitnessFlaw};
use crate::bounds::Crash;
use crate::properties::violation;
use crate::step::{After, Input, Local, Outcome, Sent};

/// The witness, in memory and in its store.
///
/// Its timer fires after each message, and does not count against the bounds. That hides no state: while the timer runs,
/// the witness only ignores vote requests, which is the same as their loss.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Voter {
    witness: Witness,
    stored: Record,
    /// The record that it finds after a crash.
    readable: Record,
    dismissal: Option<Dismissal>,
    flaw: Option<WitnessFlaw>,
}

impl Voter {
    pub(super) fn new(id: NodeId, flaw: Option<WitnessFlaw>) -> Self {
        Self::restart(id, Record::NEW, flaw)
    }

    fn restart(id: NodeId, record: Record, flaw: Option<WitnessFlaw>) -> Self {
        Self {
            witness: Witness::restart(id, record),
            stored: record,
            readable: record,
            dismissal: None,
            flaw,
        }
    }

    /// The position that it has stored.
    #[must_use]
    pub fn position(&self) -> LogPosition {
        self.stored.last_position
    }

    /// The leader that has its grant.
    #[must_use]
    pub fn alone(&self) -> Option<NodeId> {
        self.stored.alone
    }

    /// Checks that its record covers each entry for which this leader counts it.
    pub(crate) fn check_counted(&self, leader: &Node) -> Verdict {
        let (id, term) = (self.witness.node().id(), leader.current_term());
        let counted = leader.match_index(id).filter(|it| it.get() > 0);
        let position = self.position();
        let has_grant = position.term == term && self.alone() == Some(leader.id());
        match counted {
            Some(index) if !has_grant && position < (LogPosition { term, index }) => violation(
                "Acknowledged is stored",
                format!(
                    "witness {id} has {position} and no grant, and {leader} counts it up to {index}"
                ),
            ),
            _ => Ok(()),
        }
    }

    /// Asks a copy of the witness for its vote in the next term.
    pub(crate) fn would_vote_for(&self, from: NodeId, last_position: LogPosition) -> bool {
        let term = self.stored.current_term.max(last_position.term);
        let header = MessageHeader {
            from,
            term: Term::new(term.get() + 1),
            seqno: MessageSeqNo::new(1),
        };
        let call = Message::RequestVoteCall {
            header,
            last_position,
        };
        let reply = self
            .planted(&call)
            .unwrap_or_else(|| self.witness.clone())
            .handle_message(call)
            .reply;
        matches!(reply, Some(Message::RequestVoteReply { vote_granted, .. }) if vote_granted)
    }

    /// All possible results of an input: it stores and replies, or it crashes before, between or after these.
    pub(crate) fn outcomes(&self, local: &Local, input: &Input, crash: Crash) -> Vec<Outcome> {
        let (mut next, mut sent) = (self.clone(), Sent::new());
        match input {
            Input::Receive(Payload::Raft(call, _), _) => next.receive(call, &mut sent),
            &Input::Dismiss(server) => {
                next.dismissal = Some(Dismissal {
                    record: self.stored,
                    server,
                    has_restarted: false,
                    flaw: self.flaw,
                });
                // A crash before the reply is a crash before or after this step, and a repeated `recover`.
                return vec![next.outcome(local, After::Taken, sent)];
            }
            Input::Take => {}
            _ => return Vec::new(),
        }
        let replies_first = match (self.flaw, sent.first()) {
            (Some(flaw), Some((_, Payload::Raft(reply, _)))) => match reply {
                Message::RequestVoteReply { .. } => flaw == WitnessFlaw::VotesBeforeStoring,
                _ => flaw == WitnessFlaw::AcknowledgesBeforeStoring,
            },
            _ => false,
        };
        let between = match replies_first {
            true => (self, sent.clone()),
            false => (&next, Sent::new()),
        };
        let points = [(self, Sent::new()), between, (&next, sent.clone())];
        let mut outcomes = vec![next.outcome(local, After::Taken, sent.clone())];
        for (count, (voter, sent)) in (0..).zip(points).filter(|_| crash != Crash::Never) {
            let mut restarted = Self::restart(local.server.id, voter.readable, self.flaw);
            restarted.dismissal = voter.dismissal.map(|it| Dismissal {
                has_restarted: true,
                ..it
            });
            // A crash that loses nothing but a message is a loss of that message, which needs no step.
            if restarted != *voter || (count == 1 && replies_first) {
                outcomes.push(restarted.outcome(local, After::Crashed(count), sent));
            }
        }
        outcomes
    }

    /// Returns the witness without its grant, if a flaw overlooks the grant for this call.
    fn planted(&self, call: &Message) -> Option<Witness> {
        let overlooks = match (self.flaw?, call) {
            (WitnessFlaw::GrantIgnoresNewServer, Message::RequestVoteCall { .. }) => {
                call.from().get() > 2
            }
            (WitnessFlaw::LateCallEndsGrant, Message::AppendEntriesCall { entries, .. }) => {
                entries.prev_position() != LogPosition::ZERO
                    && entries.prev_position() < self.position()
            }
            _ => false,
        };
        let record = Record {
            alone: None,
            ..self.stored
        };
        overlooks.then(|| Witness::restart(self.witness.node().id(), record))
    }

    fn receive(&mut self, call: &Message, sent: &mut Sent) {
        if self.dismissal.is_some_and(|it| !it.answers(call)) {
            return;
        }
        if let Some(witness) = self.planted(call) {
            self.witness = witness;
        }
        let answer = self.witness.handle_message(call.clone());
        self.witness.handle_timeout();
        if let Some(record) = answer.record {
            let older = std::mem::replace(&mut self.stored, record);
            self.readable = match self.flaw {
                Some(WitnessFlaw::LosesNewestRecord) => older,
                Some(WitnessFlaw::ForgetsGrant) => Record {
                    alone: None,
                    ..record
                },
                _ => record,
            };
        }
        let reply = answer.reply.map(|it| Payload::Raft(it, Vec::new()));
        sent.extend(reply.map(|it| (call.from(), it)));
    }

    fn outcome(&self, before: &Local, after: After, sent: Sent) -> Outcome {
        let mut local = before.clone();
        let disk = &mut local.server.disk;
        (disk.current_term, disk.voted_for) = (self.stored.current_term, self.stored.voted_for);
        disk.snapshot.position = self.position();
        disk.entries = LogEntries::new(self.position());
        local.part = Some(Part::Witness(Box::new(self.clone())));
        Outcome {
            after,
            local,
            sent,
            crashed: None,
            verdict: self.dismissal.map_or(Ok(()), |it| it.check_exclusive()),
        }
    }
}
