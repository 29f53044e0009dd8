//! [`Row`]: the calls of a leader to one witness, and the state of its grant.
//!
//! A call to a witness is a *heartbeat* without a position (index zero), a *plain position*, or a *request* for a grant at a
//! position. Under a grant, the leader counts the witness for entries beyond the position that the witness has stored. In
//! return, the witness votes for no other server whose log ends in this term. So **a grant must never end at a position below
//! an entry that it has committed:** the witness could then elect a server that lacks the entry.
//!
//! # Why a late call cannot end a grant
//!
//! The network can delay, duplicate and reorder calls. The witness ignores positions below the one that it has stored, so
//! within a term, only a plain position at index `g` or higher ends a grant that was requested at `g`.
//!
//! | The call was sent | It carries | When it arrives under the grant |
//! |---|---|---|
//! | before the request | an index below `g`, because a request must exceed [`Row::highest_index`] | it is ignored |
//! | in [`Grant::Requested`] | the same request | it changes nothing |
//! | in [`Grant::Held`] | no position | it changes nothing |
//! | in [`Grant::Releasing`] | the leader's durable index | it ends the grant, as intended |
//!
//! The last call is safe however late it arrives. The grant counts only in `Held`, and only for durable entries, so the
//! position covers them all. For any later grant, that call was sent before the request. The row sends other positions
//! again only when a reply has shown that the witness has no grant.

use crate::{LogIndex, MessageSeqNo, Node, NodeId};

/// The maximum number of calls in flight for new entries under a grant. More would only queue up on a serial link.
const WINDOW: usize = 4;

/// One witness, as the leader of one term sees it. Its match index is in the node, like that of any follower.
///
/// Safety depends on these invariants:
///
/// - Once `positions_sent` is positive, no call of this term has had an index above `highest_index`.
/// - In [`Grant::Requested`], `repeated_index` equals `highest_index`, and no plain position has been that high.
/// - In [`Grant::Held`], `repeated_index` is zero.
/// - The index of each mark in `window` was durable at the leader when it sent the call of that mark.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Row {
    pub(super) id: NodeId,
    pub(super) needs_heartbeat: bool,
    pub(super) grant: Grant,
    /// Heartbeats repeat this call until the witness has answered it or a later one. Zero before the first call.
    awaited_seqno: MessageSeqNo,
    /// The index that those heartbeats repeat, or zero for no position.
    repeated_index: LogIndex,
    /// The high-water mark that a request must exceed. Zero before the first position.
    pub(super) highest_index: LogIndex,
    /// How often a call has raised `highest_index`. Saturates.
    positions_sent: u8,
    /// The latest calls that covered new entries under a request or a grant, oldest first.
    window: [Mark; WINDOW],
}

/// A call of the leader, and an index that was durable when the mark was taken.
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

    /// The node's latest call, and its durable index.
    pub(super) fn of(node: &Node) -> Self {
        Self {
            seqno: node.seqno(),
            index: node.durable_index(),
        }
    }
}

/// The leader's view of the grant. Each row starts at `None`.
///
/// | From | To | When |
/// |---|---|---|
/// | `None` | `Requested` | the leader is alone, has sent `patience` positions, and needs one above [`Row::highest_index`] |
/// | `Requested` | `Held` | a current reply grants |
/// | `Requested`, `Held` | `Releasing` | the leader is no longer alone |
/// | `None` | `Releasing` | a current reply grants unasked: the grant is older than this row |
/// | any | `None` | a current reply does not grant |
///
/// A reply is *current* if it answers [`Row::awaited_seqno`] or a later call, and is neither a duplicate nor overtaken.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Grant {
    /// The witness counts for the positions that it acknowledges.
    None,
    /// The witness may have stored the grant, but the leader cannot rely on that yet.
    Requested,
    /// The witness counts for the entries that were durable at each call that it answers.
    Held,
    /// The leader no longer relies on the grant, but the witness may still have it.
    Releasing,
}

impl Grant {
    fn is_requested_or_held(self) -> bool {
        matches!(self, Self::Requested | Self::Held)
    }
}

/// What a leader needs from its witnesses now. Both indexes are durable at the leader.
#[derive(Debug, Clone, Copy)]
pub(super) struct Need {
    /// The index that a witness without a grant must store, or zero.
    pub(super) index: LogIndex,
    /// The last entry for which a grant may count.
    pub(super) end: LogIndex,
    /// Whether the leader may use a grant, because no other server keeps up.
    pub(super) is_alone: bool,
}

impl Row {
    pub(super) fn new(id: NodeId) -> Self {
        Self {
            id,
            needs_heartbeat: true,
            grant: Grant::None,
            awaited_seqno: MessageSeqNo::ZERO,
            repeated_index: LogIndex::ZERO,
            highest_index: LogIndex::ZERO,
            positions_sent: 0,
            window: [Mark::ZERO; WINDOW],
        }
    }

    /// Returns whether the witness must store or confirm something that no call has asked for yet.
    pub(super) fn needs_call(&self, node: &Node, need: Need) -> bool {
        match self.grant {
            Grant::None => {
                self.may_advance(node) && self.unmatched(node, need.index) > self.repeated_index
            }
            Grant::Requested => !need.is_alone,
            Grant::Held => !need.is_alone || self.can_extend_window(node, need),
            Grant::Releasing => self.may_advance(node),
        }
    }

    /// Records a call with the node's latest sequence number. Returns the index of its position, or zero for none. The call is
    /// a request if the grant is [`Grant::Requested`] afterwards.
    pub(super) fn plan_call(&mut self, node: &Node, need: Need, patience: u8) -> LogIndex {
        self.advance_grant(node, need, patience);
        self.raise_highest_index(node);
        self.record_in_flight(node, need);
        self.needs_heartbeat = false;
        self.repeated_index
    }

    /// Takes the transitions of [`Grant`] that the leader initiates, and chooses the index for the new state.
    fn advance_grant(&mut self, node: &Node, need: Need, patience: u8) {
        let needed = self.unmatched(node, need.index);
        // A release waits for no reply, because the grant keeps the other server from taking over.
        let must_release = self.grant.is_requested_or_held() && !need.is_alone;
        if must_release || self.may_advance(node) {
            // The first position is never a request: until then, `highest_index` does not bound the earlier calls.
            let may_request = needed > self.highest_index && self.positions_sent >= patience.max(1);
            self.grant = match self.grant {
                _ if must_release => Grant::Releasing,
                Grant::Held | Grant::Releasing => self.grant,
                _ if need.is_alone && may_request => Grant::Requested,
                _ => Grant::None,
            };
            self.repeated_index = match self.grant {
                Grant::None | Grant::Requested => needed,
                Grant::Held => LogIndex::ZERO,
                Grant::Releasing => node.durable_index(),
            };
            self.awaited_seqno = node.seqno();
        } else if self.grant == Grant::None {
            // Repeat the position in flight as far as it is still needed. New positions would queue up at a slow store.
            self.repeated_index = self.repeated_index.min(needed);
        }
    }

    fn raise_highest_index(&mut self, node: &Node) {
        if self.repeated_index > self.highest_index {
            // Before this row existed, any position of the log can have been sent to the witness: by an earlier row, or in a
            // heartbeat, while the leader took the witness for a server.
            self.highest_index = if self.positions_sent == 0 {
                node.log().last_position().index
            } else {
                self.repeated_index
            };
            self.positions_sent = self.positions_sent.saturating_add(1);
        }
    }

    /// Records the entries for which the witness will count if it answers this call with a grant.
    fn record_in_flight(&mut self, node: &Node, need: Need) {
        if self.grant.is_requested_or_held() && self.can_extend_window(node, need) {
            let [_, second, third, fourth] = self.window;
            let newest = Mark {
                seqno: node.seqno(),
                index: need.end,
            };
            self.window = [second, third, fourth, newest];
        }
    }

    /// Takes the transitions of [`Grant`] for the reply to the call `seqno`. Call this before the node gets the reply, which
    /// would look like a duplicate afterwards.
    pub(super) fn record_reply(&mut self, node: &Node, seqno: MessageSeqNo, grants: bool) {
        let is_new = Some(seqno) > node.last_answer(self.id);
        if is_new && (self.awaited_seqno..=node.seqno()).contains(&seqno) {
            self.grant = match self.grant {
                _ if !grants => Grant::None,
                Grant::Requested | Grant::Held => Grant::Held,
                Grant::None | Grant::Releasing => Grant::Releasing,
            };
            // This cannot wait for `advance_grant`. If the witness is removed and added again, the node forgets this reply,
            // and a heartbeat would repeat the index as a plain position.
            if self.grant == Grant::Held {
                self.repeated_index = LogIndex::ZERO;
            }
        }
    }

    /// Returns the match index of the witness, if it answers the call `seqno` with a grant.
    ///
    /// A reply proves only that the witness was still a member after that call was sent. So it counts for no entry that
    /// the leader has stored later.
    pub(super) fn granted_index(&self, node: &Node, seqno: MessageSeqNo) -> LogIndex {
        let known = node.match_index(self.id).unwrap_or(LogIndex::ZERO);
        match self.window.iter().rfind(|mark| mark.seqno <= seqno) {
            Some(mark) if self.grant == Grant::Held => known.max(mark.index),
            _ => known,
        }
    }

    /// Returns whether no call is in flight, except for repetitions.
    pub(super) fn is_idle(&self, node: &Node) -> bool {
        let [.., newest] = self.window;
        self.is_answered(node, self.awaited_seqno.max(newest.seqno))
    }

    /// Returns whether the next call may carry a new position.
    fn may_advance(&self, node: &Node) -> bool {
        self.is_answered(node, self.awaited_seqno)
    }

    /// Returns whether there are entries that no call in the window covers, and the oldest call can leave the window.
    fn can_extend_window(&self, node: &Node, need: Need) -> bool {
        let [oldest, .., newest] = self.window;
        need.end > newest.index && self.is_answered(node, oldest.seqno)
    }

    fn is_answered(&self, node: &Node, seqno: MessageSeqNo) -> bool {
        seqno == MessageSeqNo::ZERO || node.last_answer(self.id) >= Some(seqno)
    }

    /// Returns `index`, or zero if the witness already counts for it. The witness can have a grant that is older than this
    /// row, which such a position could end below a committed entry.
    fn unmatched(&self, node: &Node, index: LogIndex) -> LogIndex {
        if Some(index) > node.match_index(self.id) {
            index
        } else {
            LogIndex::ZERO
        }
    }
}
