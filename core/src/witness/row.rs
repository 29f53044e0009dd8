//! [`Row`]: the calls of a leader to one witness.

use crate::{LogIndex, MessageSeqNo, Node, NodeId};

/// One witness, as the leader of one term sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Row {
    pub(super) id: NodeId,
    pub(super) needs_heartbeat: bool,
    pub(super) alone: Alone,
    /// The number of the newest call that is not a repetition, or 0.
    sent: MessageSeqNo,
    /// The index in the newest call, or 0.
    index: LogIndex,
    /// The highest index in any call.
    highest: LogIndex,
    /// Number of different positions so far, up to 255.
    positions: u8,
}

/// Whether the witness lets the leader go on alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Alone {
    No,
    Asked,
    Granted,
    /// The leader no longer counts on it, but the witness may not know that yet.
    Ending,
}

/// The things that a leader needs from its witnesses now.
#[derive(Debug, Clone, Copy)]
pub(super) struct Need {
    /// The index that waits for them, or 0.
    pub(super) index: LogIndex,
    /// No other server keeps up.
    pub(super) is_alone: bool,
}

impl Row {
    pub(super) fn new(id: NodeId) -> Self {
        Self {
            id,
            needs_heartbeat: true,
            alone: Alone::No,
            sent: MessageSeqNo::ZERO,
            index: LogIndex::ZERO,
            highest: LogIndex::ZERO,
            positions: 0,
        }
    }

    /// Returns whether no call is in flight.
    pub(super) fn is_free(&self, node: &Node) -> bool {
        self.sent == MessageSeqNo::ZERO || node.last_answer(self.id) >= Some(self.sent)
    }

    /// Returns whether the witness must store something that no call has asked for yet.
    pub(super) fn has_news(&self, node: &Node, need: Need) -> bool {
        match self.alone {
            Alone::No => self.is_free(node) && need.index > self.index,
            Alone::Asked | Alone::Granted => !need.is_alone,
            Alone::Ending => self.is_free(node),
        }
    }

    /// Plans the call with the node's newest number, and returns its index. After `patience` positions, a leader that is alone
    /// asks to go on without further ones.
    pub(super) fn next_index(&mut self, node: &Node, need: Need, patience: u8) -> LogIndex {
        let ends = matches!(self.alone, Alone::Asked | Alone::Granted) && !need.is_alone;
        if ends || self.is_free(node) {
            // A late call with a position ends the grant, unless the grant has a higher one. So the first one is never asked for.
            let may_ask = need.index > self.highest && self.positions >= patience.max(1);
            (self.alone, self.index) = match self.alone {
                _ if ends => (Alone::Ending, node.durable_index()),
                Alone::Ending => (Alone::Ending, node.durable_index()),
                Alone::Granted => (Alone::Granted, LogIndex::ZERO),
                _ if need.is_alone && may_ask => (Alone::Asked, need.index),
                _ => (Alone::No, need.index),
            };
            self.sent = node.seqno();
        } else if self.alone == Alone::No {
            // A heartbeat repeats the call in flight. New positions would queue up before a store that is slower.
            self.index = self.index.min(need.index);
        }
        if self.index > self.highest {
            (self.highest, self.positions) = (self.index, self.positions.saturating_add(1));
        }
        self.needs_heartbeat = false;
        self.index
    }

    /// Notes the answer to the call `seqno`, before the node gets it. Answers to earlier calls say nothing about the newest.
    pub(super) fn note_answer(&mut self, node: &Node, seqno: MessageSeqNo, grants: bool) {
        let is_new = Some(seqno) > node.last_answer(self.id);
        if is_new && (self.sent..=node.seqno()).contains(&seqno) {
            self.alone = match self.alone {
                _ if !grants => Alone::No,
                Alone::Asked | Alone::Granted => Alone::Granted,
                Alone::No | Alone::Ending => Alone::Ending,
            };
        }
    }

    /// Returns whether the witness counts for everything on the leader's disk. One that was excluded or added again does not.
    pub(super) fn follows_disk(&self, node: &Node) -> bool {
        self.alone == Alone::Granted && node.match_index(self.id) >= Some(self.highest)
    }
}
