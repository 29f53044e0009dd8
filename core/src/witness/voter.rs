//! [`Witness`]: a voter that keeps one position instead of a log.

use crate::{
    Action, ClusterConfig, Log, LogEntries, LogIndex, LogPosition, Message, MessageHeader, Node,
    NodeId, NodeOptions, StableLeadership, Term,
};

/// Everything that a witness stores (figure 2, "persistent state").
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Record {
    /// The latest term that the witness has seen.
    pub current_term: Term,
    /// Its vote in this term.
    pub voted_for: Option<NodeId>,
    /// The newest position that the witness has acknowledged.
    pub last_position: LogPosition,
    /// The leader of `last_position`'s term, if it holds a grant. That leader may have committed later entries of the term.
    pub alone: Option<NodeId>,
}

impl Record {
    /// The record of a witness that was never started. Never use it for a witness that has lost its record: it may have voted.
    pub const NEW: Self = Self {
        current_term: Term::ZERO,
        voted_for: None,
        last_position: LogPosition::ZERO,
        alone: None,
    };

    /// §5.4.1: the position that the log of this candidate must reach for a vote. If another server holds a grant, only an
    /// entry of a later term will do.
    #[must_use]
    pub fn position_for(&self, candidate: NodeId) -> LogPosition {
        match self.alone {
            Some(leader) if leader != candidate => end_of(self.last_position.term),
            _ => self.last_position,
        }
    }
}

/// A position after all entries of this term.
pub(super) fn end_of(term: Term) -> LogPosition {
    let index = LogIndex::new(u64::MAX);
    LogPosition { term, index }
}

/// The things to do after a message, in this order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[must_use = "store the record, then send the reply"]
pub struct Answer {
    /// Store this durably, before you send any further reply.
    pub record: Option<Record>,
    /// Send this to the sender of the message.
    pub reply: Option<Message>,
    /// Restart the timer for [`Witness::handle_timeout`]. It should be shorter than the election timeout of the servers.
    pub resets_timer: bool,
}

/// A voter that stores no commands and never leads. It only answers, so it needs no addresses and no configuration.
///
/// See the [module](super) for an example.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Witness {
    /// Invariant: its log is one position, which never decreases from one message to the next.
    node: Node,
    /// The holder of the grant: see [`Record::alone`].
    alone: Option<NodeId>,
}

impl Witness {
    /// Creates a witness from its stored record.
    #[must_use]
    pub fn restart(id: NodeId, record: Record) -> Self {
        let log = Log::new(ClusterConfig::new(), LogEntries::new(record.last_position));
        let mut node = Node::restart(id, record.current_term, record.voted_for, log);
        node.keep_only(record.last_position);
        node.set_options(NodeOptions {
            stable_leadership: Some(StableLeadership::default()),
            never_leads: true,
            ..NodeOptions::DEFAULT
        });
        node.actions_mut().for_each(drop);
        let alone = record.alone;
        Self { node, alone }
    }

    /// Call this for each message that arrives; see [`Node::handle_message`] for the precondition.
    ///
    /// Replies and calls with entries are dropped: the sender takes this witness for a server.
    pub fn handle_message(&mut self, message: Message) -> Answer {
        let before = self.record();
        match message {
            Message::RequestVoteCall { header, .. } => {
                self.node.keep_only(before.position_for(header.from));
                self.node.handle_message(message);
                self.node.keep_only(before.last_position);
            }
            Message::AppendEntriesCall {
                header,
                commit_index,
                entries,
            } if entries.is_empty() => {
                let position = entries.prev_position();
                self.follow(header, position, commit_index > position.index);
            }
            _ => {}
        }
        let mut answer = Answer {
            record: Some(self.record()).filter(|record| *record != before),
            ..Answer::default()
        };
        for action in self.node.actions_mut() {
            match action {
                Action::SendMessage(_, reply) => answer.reply = Some(reply),
                Action::SetElectionTimeout => answer.resets_timer = true,
                _ => {}
            }
        }
        if let Some(Message::AppendEntriesReply { last_position, .. }) = &mut answer.reply
            && self.alone.is_some()
            && *last_position == self.node.log().last_position()
        {
            *last_position = end_of(last_position.term);
        }
        answer
    }

    /// §5.3: follows a leader, and adopts a position of the leader's term as the end of the log. `goes_on` requests a
    /// grant, which lasts until a plain call names the same position or a higher one.
    fn follow(&mut self, header: MessageHeader, position: LogPosition, goes_on: bool) {
        let is_leader = header.term >= self.node.current_term() && header.from != self.node.id();
        let is_its_entry = position.term == header.term && position.index > LogIndex::ZERO;
        let last = self.node.log().last_position();
        // At the same position, a plain call outranks a request. So a late request cannot renew a grant that has ended.
        if is_leader && is_its_entry && (position, !goes_on) > (last, self.alone.is_none()) {
            self.node.keep_only(position);
            self.alone = goes_on.then_some(header.from);
        }
        self.node.handle_message(Message::AppendEntriesCall {
            header,
            commit_index: LogIndex::ZERO,
            entries: LogEntries::new(LogPosition::ZERO),
        });
    }

    /// Call this when the timer fires. From now on, the witness votes for other servers than its leader (thesis §9.6).
    pub fn handle_timeout(&mut self) {
        self.node.handle_election_timeout();
        self.node.actions_mut().for_each(drop);
    }

    /// The current record.
    #[must_use]
    pub fn record(&self) -> Record {
        Record {
            current_term: self.node.current_term(),
            voted_for: self.node.voted_for(),
            last_position: self.node.log().last_position(),
            alone: self.alone,
        }
    }

    /// The node that votes, for reading its state. Its log has no entries, and it knows of no commit.
    #[must_use]
    pub fn node(&self) -> &Node {
        &self.node
    }
}
