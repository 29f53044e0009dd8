//! [`WitnessMachine`]: a witness that stores its record, and then replies.

use std::borrow::Cow;
use std::collections::VecDeque;

use raftbare::witness::{Record, Witness};
use raftbare::{ClusterConfig, LogEntries, Message, NodeId};
use raftbare_sim::integration::{Durable, Effect};

#[derive(Debug)]
pub(crate) struct WitnessMachine {
    id: NodeId,
    /// `None` while the machine is down.
    pub(crate) witness: Option<Witness>,
    stored: Record,
    effects: VecDeque<Effect<Message>>,
}

impl WitnessMachine {
    pub(crate) fn new(id: NodeId) -> Self {
        Self {
            id,
            witness: Some(Witness::restart(id, Record::NEW)),
            stored: Record::NEW,
            effects: VecDeque::new(),
        }
    }

    /// Handles a message. Returns the reply, which the caller must [queue](Self::send).
    pub(crate) fn receive(&mut self, message: Message) -> Option<Message> {
        let answer = self.witness.as_mut()?.handle_message(message);
        self.stored = answer.record.unwrap_or(self.stored);
        if answer.resets_timer {
            self.effects.push_back(Effect::SetTimer);
        }
        answer.reply
    }

    pub(crate) fn send(&mut self, to: NodeId, reply: Message) {
        self.effects.push_back(Effect::Send(to, reply));
    }

    pub(crate) fn next_effect(&mut self) -> Option<Effect<Message>> {
        self.effects.pop_front()
    }

    pub(crate) fn lose_power(&mut self) {
        self.witness = None;
        self.effects.clear();
    }

    pub(crate) fn restart(&mut self) {
        self.witness = Some(Witness::restart(self.id, self.stored));
    }

    pub(crate) fn durable(&self) -> Durable<'_> {
        Durable {
            current_term: self.stored.current_term,
            voted_for: self.stored.voted_for,
            snapshot_config: Cow::Owned(ClusterConfig::new()),
            entries: Cow::Owned(LogEntries::new(self.stored.last_position)),
        }
    }
}
