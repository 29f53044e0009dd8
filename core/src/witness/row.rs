//! [`Row`]: the calls of a leader to one witness.

use crate::{LogIndex, MessageSeqNo, Node, NodeId};

/// The most calls that await an answer for new entries under a grant. More would only queue up on a serial link.
const WINDOW: usize = 4;

/// One witness, as the leader of one term sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Row {
    pub(super) id: NodeId,
    pub(super) needs_heartbeat: bool,
    pub(super) alone: Alone,
    /// The number of the newest call that was sent when the one before had its answer, or 0.
    sent: MessageSeqNo,
    /// The index in the newest call, or 0.
    index: LogIndex,
    /// No call of this term has had a higher index. 0 before the first position.
    pub(super) highest: LogIndex,
    /// Number of different positions so far, up to 255.
    positions: u8,
    /// The latest calls that were the first to follow an append, since the request for a grant. Oldest first.
    window: [Mark; WINDOW],
}

/// How far the leader was at some moment: its newest call, and the end of its disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Mark {
    pub(super) seqno: MessageSeqNo,
    pub(super) index: LogIndex,
}

impl Mark {
    pub(super) const ZERO: Self = Self {
        seqno: MessageSeqNo::ZERO,
        index: LogIndex::ZERO,
    };

    pub(super) fn of(node: &Node) -> Self {
        Self {
            seqno: node.seqno(),
            index: node.durable_index(),
        }
    }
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
    /// The last entry for which they may count. It is on the leader's disk.
    pub(super) end: LogIndex,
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
            window: [Mark::ZERO; WINDOW],
        }
    }

    fn is_answered(&self, node: &Node, seqno: MessageSeqNo) -> bool {
        seqno == MessageSeqNo::ZERO || node.last_answer(self.id) >= Some(seqno)
    }

    /// Returns whether the next call may differ from the one before.
    fn is_free(&self, node: &Node) -> bool {
        self.is_answered(node, self.sent)
    }

    /// Returns whether no call is in flight, except for heartbeats.
    pub(super) fn is_idle(&self, node: &Node) -> bool {
        let [.., newest] = self.window;
        self.is_answered(node, self.sent.max(newest.seqno))
    }

    /// Returns whether the witness may count for more entries than at the newest call in the window, and the window has room.
    fn can_extend_window(&self, node: &Node, need: Need) -> bool {
        let [oldest, .., newest] = self.window;
        need.end > newest.index && self.is_answered(node, oldest.seqno)
    }

    /// Returns this index, or 0 if the witness already counts for it. Such a position could end a grant below a commit.
    fn unconfirmed(&self, node: &Node, index: LogIndex) -> LogIndex {
        match Some(index) > node.match_index(self.id) {
            true => index,
            false => LogIndex::ZERO,
        }
    }

    /// Returns whether the witness must store or confirm something that no call has asked for yet.
    pub(super) fn has_news(&self, node: &Node, need: Need) -> bool {
        match self.alone {
            Alone::No => self.is_free(node) && self.unconfirmed(node, need.index) > self.index,
            Alone::Asked => !need.is_alone,
            Alone::Granted => !need.is_alone || self.can_extend_window(node, need),
            Alone::Ending => self.is_free(node),
        }
    }

    /// Plans the call with the node's newest number, and returns its index. After `patience` positions, a leader that is alone
    /// asks to go on without further ones.
    pub(super) fn next_index(&mut self, node: &Node, mut need: Need, patience: u8) -> LogIndex {
        need.index = self.unconfirmed(node, need.index);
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
            // Before this row was made, the witness can have got any position of the log: from an earlier row, or in a
            // heartbeat, while it was taken for a server.
            self.highest = if self.positions == 0 {
                node.log().last_position().index
            } else {
                self.index
            };
            self.positions = self.positions.saturating_add(1);
        }
        if matches!(self.alone, Alone::Asked | Alone::Granted) && self.can_extend_window(node, need)
        {
            let [_, second, third, fourth] = self.window;
            let (seqno, index) = (node.seqno(), need.end);
            self.window = [second, third, fourth, Mark { seqno, index }];
        }
        self.needs_heartbeat = false;
        self.index
    }

    /// Records the answer to the call `seqno`, before the node gets it. Answers to earlier calls say nothing about the newest.
    pub(super) fn record_answer(&mut self, node: &Node, seqno: MessageSeqNo, grants: bool) {
        let is_new = Some(seqno) > node.last_answer(self.id);
        if is_new && (self.sent..=node.seqno()).contains(&seqno) {
            self.alone = match self.alone {
                _ if !grants => Alone::No,
                Alone::Asked | Alone::Granted => Alone::Granted,
                Alone::No | Alone::Ending => Alone::Ending,
            };
            // A heartbeat repeats the index if the witness is removed and added again. It would end the grant below a commit.
            if self.alone == Alone::Granted {
                self.index = LogIndex::ZERO;
            }
        }
    }

    /// Returns the index for which the witness counts, if it answers the call `seqno` with a grant.
    ///
    /// An answer proves only that the witness was still a member after that call was sent. So it counts for no entry that
    /// the leader has stored later.
    pub(super) fn granted_index(&self, node: &Node, seqno: MessageSeqNo) -> LogIndex {
        let known = node.match_index(self.id).unwrap_or(LogIndex::ZERO);
        match self.window.iter().rfind(|it| it.seqno <= seqno) {
            Some(mark) if self.alone == Alone::Granted => known.max(mark.index),
            _ => known,
        }
    }
}
