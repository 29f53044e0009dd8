//! [`Leading`]: the real `Witnesses` beside a server's node, and a record of whether the other server keeps up.

use raftbare::witness::Witnesses;
use raftbare::{
    LogEntries, LogIndex, LogPosition, Message, MessageHeader, MessageSeqNo, Node, NodeId,
};
use raftbare_sim::checker::{Verdict, Violation};
use raftbare_sim::disk::Disk;
use raftbare_sim::server::Payload;

use super::{WITNESSES, WitnessFlaw};
use crate::bounds::Bounds;
use crate::properties::violation;
use crate::step::Sent;

/// The state that a server keeps for its witness. The other fields are the explorer's.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Leading {
    witnesses: Witnesses,
    flaw: Option<WitnessFlaw>,
    /// Whether the witnesses can be set once more.
    pub(crate) may_reset: bool,
    /// How often the limit can still change.
    pub(crate) limits: u8,
    /// Whether the search needs `unanswered`, `is_late` and `excused`, which multiply its states.
    checks_takeover: bool,
    /// The newest call to the other server, until that server has answered it with the end of the log.
    unanswered: Option<MessageSeqNo>,
    is_late: bool,
    /// The position of the newest request for a grant, if a flaw needs it.
    request: Option<LogPosition>,
    /// One for each of [`WITNESSES`].
    evidence: [Evidence; 2],
    /// The newest end of the log while the other server was late. It survives crashes.
    pub(crate) excused: LogPosition,
}

/// The facts that the messages between a leader and one witness prove in this term.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Evidence {
    /// The first call with each new end of the disk, from the first request for a grant.
    calls: Vec<(MessageSeqNo, LogIndex)>,
    /// The highest index for which the replies may count.
    answered: LogIndex,
    /// The highest index in a call that would end a grant.
    plain: LogIndex,
    /// The position of the newest reply, if it is a grant and a flaw needs it.
    grant: Option<LogPosition>,
}

impl Evidence {
    const NONE: Self = Self {
        calls: Vec::new(),
        answered: LogIndex::ZERO,
        plain: LogIndex::ZERO,
        grant: None,
    };
}

fn place_of(witness: NodeId) -> usize {
    usize::from(witness != WITNESSES[0])
}

fn new_witnesses() -> Witnesses {
    // The minimum patience, so that the leader uses the witness within the bounds.
    let mut witnesses = Witnesses::with_patience(1);
    witnesses.set(WITNESSES);
    witnesses
}

impl Leading {
    pub(super) fn new(bounds: &Bounds) -> Self {
        Self {
            witnesses: new_witnesses(),
            flaw: bounds.witness_flaw,
            may_reset: bounds.resets_witnesses,
            limits: bounds.limits,
            checks_takeover: bounds.checks_takeover(),
            unanswered: None,
            is_late: false,
            request: None,
            evidence: [Evidence::NONE; 2],
            excused: LogPosition::ZERO,
        }
    }

    /// See [`Witnesses::may_be_ahead`].
    pub(crate) fn witness_may_be_ahead(&self, node: &Node) -> bool {
        self.witnesses.may_be_ahead(node)
    }

    /// The state after a crash.
    pub(crate) fn restarted(&self) -> Self {
        Self {
            witnesses: new_witnesses(),
            unanswered: None,
            is_late: false,
            request: None,
            evidence: [Evidence::NONE; 2],
            ..*self
        }
    }

    pub(crate) fn set_limit(&mut self, limit: Option<LogIndex>) {
        let before = self.witnesses.clone();
        self.witnesses.set_limit(limit);
        self.limits -= u8::from(self.witnesses != before);
    }

    pub(crate) fn reset(&mut self) {
        self.witnesses.set([]);
        self.witnesses.set(WITNESSES);
        self.may_reset = false;
    }

    pub(crate) fn handle_timeout(&mut self, node: &mut Node) {
        self.is_late |=
            self.checks_takeover && (self.unanswered.is_some() || !node.actions().is_empty());
        node.handle_election_timeout();
        self.witnesses.note_timeout(node);
    }

    /// Consumes a message of the witness, or inspects a message of the other server. Returns whether it has consumed the
    /// message.
    pub(crate) fn takes(&mut self, node: &mut Node, message: &Message) -> bool {
        if WITNESSES.contains(&message.from()) {
            let reply = self.record_reply(node, message.clone());
            self.witnesses.handle_reply(node, reply);
        } else if let Message::AppendEntriesReply {
            header,
            last_position,
        } = message
            && header.term == node.current_term()
            && Some(header.seqno) >= self.unanswered
            && *last_position == node.log().last_position()
        {
            (self.unanswered, self.is_late) = (None, false);
        }
        WITNESSES.contains(&message.from())
    }

    /// Records what a reply of the witness proves. Returns the reply as a faulty leader sees it.
    fn record_reply(&mut self, node: &Node, mut reply: Message) -> Message {
        if let Message::AppendEntriesReply {
            header,
            last_position,
        } = &mut reply
            && header.term == node.current_term()
            && last_position.term == header.term
        {
            let evidence = &mut self.evidence[place_of(header.from)];
            let mut index = last_position.index;
            let grants = index.get() == u64::MAX;
            if grants {
                let call = evidence.calls.iter().rfind(|it| it.0 <= header.seqno);
                index = call.map_or(LogIndex::ZERO, |it| it.1);
                if self.flaw == Some(WitnessFlaw::CountsOldReply) {
                    header.seqno = evidence.calls.last().map_or(header.seqno, |it| it.0);
                }
            }
            if self.flaw == Some(WitnessFlaw::GrantOutlivesRecover) {
                evidence.grant = grants.then_some(*last_position);
            }
            evidence.answered = evidence.answered.max(index);
        }
        reply
    }

    /// Inspects a message of the node. Returns whether the message is sent.
    pub(crate) fn sends(&mut self, to: NodeId, payload: &Payload) -> bool {
        match payload {
            Payload::Raft(message, _) if WITNESSES.contains(&to) => {
                return Witnesses::is_passed_on(message);
            }
            Payload::Raft(call @ Message::AppendEntriesCall { .. }, _) if self.checks_takeover => {
                self.unanswered = Some(call.seqno());
            }
            _ => {}
        }
        true
    }

    /// Ends a step in which all actions were executed. Returns the calls to the witnesses.
    pub(crate) fn next_calls(&mut self, node: &mut Node, disk: &Disk) -> Result<Sent, Violation> {
        if !node.role().is_leader() {
            (self.unanswered, self.is_late) = (None, false);
            self.evidence = [Evidence::NONE; 2];
        } else if self.is_late {
            self.excused = node.log().last_position();
        }
        for (witness, &Evidence { answered, .. }) in WITNESSES.into_iter().zip(&self.evidence) {
            if let Some(counted) = node.match_index(witness).filter(|it| *it > answered) {
                let id = node.id();
                let detail =
                    format!("{id} counts witness {witness} up to {counted}, not {answered}");
                violation("Answered before counted", detail)?;
            }
        }
        let mut sent = Sent::new();
        while let Some((to, mut call)) = self.witnesses.next_call(node) {
            self.check_call(node, disk, to, &mut call)?;
            sent.push((to, Payload::Raft(call, Vec::new())));
        }
        Ok(sent)
    }

    /// Checks a call to a witness, after a faulty leader has changed it.
    fn check_call(
        &mut self,
        node: &mut Node,
        disk: &Disk,
        to: NodeId,
        call: &mut Message,
    ) -> Verdict {
        if let Message::AppendEntriesCall {
            header,
            entries,
            commit_index,
        } = call
        {
            let evidence = &mut self.evidence[place_of(to)];
            let right = entries.prev_position();
            let asks = *commit_index > right.index;
            let stored = disk.entries.last_position().index;
            if evidence.calls.last().map_or(asks, |it| it.1 < stored) {
                evidence.calls.push((header.seqno, stored));
            }
            if !asks {
                evidence.plain = evidence.plain.max(right.index);
            } else if right.index <= evidence.plain {
                let (id, plain) = (node.id(), evidence.plain);
                let detail =
                    format!("{id} asks for a grant at {right}, and has sent index {plain} before");
                violation("No late call ends a grant", detail)?;
            }
            if let Some(last_position) = evidence.grant.filter(|_| right == LogPosition::ZERO) {
                // The evidence is deceived too, so that only the harm of this flaw can reveal it.
                let header = MessageHeader {
                    from: to,
                    ..*header
                };
                self.takes(
                    node,
                    &Message::AppendEntriesReply {
                        header,
                        last_position,
                    },
                );
            }
            if asks && self.flaw == Some(WitnessFlaw::EndsGrantAtItsStart) {
                self.request = Some(right);
            }
            let position = self.planted(node, right).unwrap_or(right);
            if !asks {
                *commit_index = position.index.min(*commit_index);
            }
            *entries = LogEntries::new(position);
            if position != LogPosition::ZERO && !disk.entries.contains(position) {
                let (id, stored) = (node.id(), &disk.entries);
                let detail = format!("{id} sends {position} to the witness, and has {stored}");
                violation("Own disk first", detail)?;
            }
        }
        Ok(())
    }

    /// The position that a faulty leader sends in place of the right one.
    fn planted(&self, node: &Node, right: LogPosition) -> Option<LogPosition> {
        match self.flaw? {
            WitnessFlaw::PositionsAtOnce => {
                let stored = node.log().get_position_and_config(node.durable_index());
                stored.map(|(position, _)| position)
            }
            WitnessFlaw::PositionsBeforeOwnDisk => {
                let stands_in = self.witnesses.in_use(node);
                stands_in.map(|_| node.log().last_position())
            }
            WitnessFlaw::EndsGrantAtItsStart => self.request.map(|it| it.min(right)),
            _ => None,
        }
    }
}
