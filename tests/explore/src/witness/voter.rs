//! [`Voter`]: the real `Witness` with its store.

use raftbare::witness::{Record, Witness};
use raftbare::{LogEntries, LogPosition, Message, MessageHeader, MessageSeqNo, NodeId, Term};
use raftbare_sim::server::Payload;

use super::{Part, WITNESS, WitnessFlaw};
use crate::bounds::Crash;
use crate::step::{After, Input, Local, Outcome, Sent};

/// The witness, in memory and in its store.
///
/// Its timer fires after each message, and takes nothing from the bounds. That hides no state: while the timer runs, the
/// witness only ignores vote requests, which is the same as their loss.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Voter {
    witness: Witness,
    stored: Record,
    /// The record that it finds after a crash.
    readable: Record,
    flaw: Option<WitnessFlaw>,
}

impl Voter {
    pub(super) fn new(flaw: Option<WitnessFlaw>) -> Self {
        Self::restart(Record::NEW, flaw)
    }

    fn restart(record: Record, flaw: Option<WitnessFlaw>) -> Self {
        Self {
            witness: Witness::restart(WITNESS, record),
            stored: record,
            readable: record,
            flaw,
        }
    }

    /// The position that it has stored.
    #[must_use]
    pub fn position(&self) -> LogPosition {
        self.stored.last_position
    }

    /// The leader that it lets go on alone.
    #[must_use]
    pub fn alone(&self) -> Option<NodeId> {
        self.stored.alone
    }

    /// Asks a copy of the witness for its vote in the next term.
    pub(super) fn would_vote_for(&self, from: NodeId, last_position: LogPosition) -> bool {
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
        let reply = self.witness.clone().handle_message(call).reply;
        matches!(reply, Some(Message::RequestVoteReply { vote_granted, .. }) if vote_granted)
    }

    /// All possible results of an input: it stores and replies, or it crashes before, between or after these.
    pub(crate) fn outcomes(&self, local: &Local, input: &Input, crash: Crash) -> Vec<Outcome> {
        let (mut next, mut sent) = (self.clone(), Sent::new());
        match input {
            Input::Receive(Payload::Raft(call, _), _) => next.receive(call, &mut sent),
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
            let restarted = Self::restart(voter.readable, self.flaw);
            // A crash that loses nothing but a message is a loss of that message, which needs no step.
            if restarted != *voter || (count == 1 && replies_first) {
                outcomes.push(restarted.outcome(local, After::Crashed(count), sent));
            }
        }
        outcomes
    }

    fn receive(&mut self, call: &Message, sent: &mut Sent) {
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
            verdict: Ok(()),
        }
    }
}
