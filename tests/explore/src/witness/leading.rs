//! [`Leading`]: the real `Witnesses` beside a server's node, and a record of whether the other server keeps up.

use raftbare::witness::Witnesses;
use raftbare::{LogEntries, LogIndex, LogPosition, Message, MessageSeqNo, Node, NodeId};
use raftbare_sim::checker::Violation;
use raftbare_sim::disk::Disk;
use raftbare_sim::server::Payload;

use super::{WITNESS, WitnessFlaw};
use crate::properties::violation;

/// The state that a server keeps for its witness. The other fields are the explorer's.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Leading {
    witnesses: Witnesses,
    flaw: Option<WitnessFlaw>,
    /// The newest call to the other server, until that server has answered it with the end of the log.
    unanswered: Option<MessageSeqNo>,
    is_late: bool,
    /// The position of the newest request to go on alone, if a flaw needs it.
    request: Option<LogPosition>,
    /// The first call with each new end of the disk, from the first request for a grant in this term.
    calls: Vec<(MessageSeqNo, LogIndex)>,
    /// The highest index for which the replies of the witness may count in this term.
    answered: LogIndex,
    /// The newest end of the log while the other server was late. It outlasts crashes.
    pub(crate) excused: LogPosition,
}

impl Leading {
    pub(super) fn new(flaw: Option<WitnessFlaw>) -> Self {
        // The least patience, so that the witness steps in within the bounds.
        let mut witnesses = Witnesses::with_patience(1);
        witnesses.set([WITNESS]);
        Self {
            witnesses,
            flaw,
            unanswered: None,
            is_late: false,
            request: None,
            calls: Vec::new(),
            answered: LogIndex::ZERO,
            excused: LogPosition::ZERO,
        }
    }

    /// The state after a crash.
    pub(crate) fn restarted(&self) -> Self {
        Self {
            excused: self.excused,
            ..Self::new(self.flaw)
        }
    }

    pub(crate) fn handle_timeout(&mut self, node: &mut Node) {
        self.is_late |= self.unanswered.is_some() || !node.actions().is_empty();
        node.handle_election_timeout();
        self.witnesses.note_timeout(node);
    }

    /// Takes a message of the witness, or looks at one of the other server. Returns whether it has taken the message.
    pub(crate) fn takes(&mut self, node: &mut Node, message: &Message) -> bool {
        if message.from() == WITNESS {
            let reply = self.note_reply(node, message.clone());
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
        message.from() == WITNESS
    }

    /// Notes what a reply of the witness proves. Returns the reply as a faulty leader sees it.
    fn note_reply(&mut self, node: &Node, mut reply: Message) -> Message {
        if let Message::AppendEntriesReply {
            header,
            last_position,
        } = &mut reply
            && header.term == node.current_term()
            && last_position.term == header.term
        {
            let mut index = last_position.index;
            if index.get() == u64::MAX {
                let call = self.calls.iter().rfind(|it| it.0 <= header.seqno);
                index = call.map_or(LogIndex::ZERO, |it| it.1);
                if self.flaw == Some(WitnessFlaw::CountsOldReply) {
                    header.seqno = self.calls.last().map_or(header.seqno, |it| it.0);
                }
            }
            self.answered = self.answered.max(index);
        }
        reply
    }

    /// Looks at a message of the node. Returns whether it is sent.
    pub(crate) fn sends(&mut self, to: NodeId, payload: &Payload) -> bool {
        match payload {
            Payload::Raft(message, _) if to == WITNESS => return Witnesses::is_passed_on(message),
            Payload::Raft(call @ Message::AppendEntriesCall { .. }, _) => {
                self.unanswered = Some(call.seqno());
            }
            _ => {}
        }
        true
    }

    /// Ends a step in which all actions were executed. Returns the call to the witness.
    pub(crate) fn next_call(
        &mut self,
        node: &mut Node,
        disk: &Disk,
    ) -> Result<Option<Message>, Violation> {
        if !node.role().is_leader() {
            (self.unanswered, self.is_late) = (None, false);
            (self.calls, self.answered) = (Vec::new(), LogIndex::ZERO);
        } else if self.is_late {
            self.excused = node.log().last_position();
        }
        if let Some(counted) = node.match_index(WITNESS).filter(|it| *it > self.answered) {
            let (id, answered) = (node.id(), self.answered);
            let detail = format!("{id} counts the witness up to {counted}, not {answered}");
            violation("Answered before counted", detail)?;
        }
        let mut call = self.witnesses.next_call(node).map(|(_, call)| call);
        if let Some(Message::AppendEntriesCall {
            header,
            entries,
            commit_index,
        }) = &mut call
        {
            let right = entries.prev_position();
            let asks = *commit_index > right.index;
            let stored = disk.entries.last_position().index;
            if self.calls.last().map_or(asks, |it| it.1 < stored) {
                self.calls.push((header.seqno, stored));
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
        Ok(call)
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
