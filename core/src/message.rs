//! [`Message`]: the calls and replies of RequestVote and AppendEntries (figure 2).

use crate::{Log, LogEntries, LogIndex, LogPosition, MessageSeqNo, NodeId, Term};

/// A call or a reply of one of Raft's two RPCs (figure 2).
///
/// Messages may be lost, duplicated, delayed and reordered in transit. They must not be altered, except that the
/// entries of a call may be [truncated](LogEntries::truncate). Always transmit all 64 bits of every field.
///
/// ```
/// use raftbare::{LogPosition, Message, MessageHeader, MessageSeqNo, NodeId, Term};
///
/// let header = MessageHeader { from: NodeId::new(1), term: Term::new(2), seqno: MessageSeqNo::new(3) };
/// let call = Message::RequestVoteCall { header, last_position: LogPosition::ZERO };
/// assert_eq!((call.from(), call.term(), call.seqno()), (header.from, header.term, header.seqno));
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[repr(usize)] // Messages are moved often, so let them be copied in whole words.
pub enum Message {
    /// A candidate asks for a vote (§5.2).
    RequestVoteCall {
        /// The candidate, its term, the sequence number of the call.
        header: MessageHeader,
        /// The last position in the candidate's log (§5.4.1).
        last_position: LogPosition,
    },
    /// The answer to a [`Message::RequestVoteCall`].
    ///
    /// A voter refuses a vote by not answering, except to a candidate of an older term, which must learn the new term.
    RequestVoteReply {
        /// The voter, its term, the sequence number of the call.
        header: MessageHeader,
        /// Whether the vote was granted.
        vote_granted: bool,
    },
    /// The leader replicates log entries. A call without entries is a heartbeat (§5.3).
    AppendEntriesCall {
        /// The leader, its term, the sequence number of the call.
        header: MessageHeader,
        /// The leader's commit index.
        commit_index: LogIndex,
        /// The entries, and the position before them for the consistency check.
        entries: LogEntries,
    },
    /// The answer to a [`Message::AppendEntriesCall`].
    ///
    /// Instead of the paper's `success`, it contains a position in the follower's log. So the leader finds the last
    /// common position in one round trip per term.
    AppendEntriesReply {
        /// The follower, its term, the sequence number of the call (0 if that was of an older term).
        header: MessageHeader,
        /// If the leader's log contains this position, the follower has everything up to it. Otherwise the leader
        /// continues its search for the last common position from here.
        last_position: LogPosition,
    },
}

impl Message {
    /// The sender.
    ///
    /// ```
    /// # use raftbare::{Message, MessageHeader, MessageSeqNo, NodeId, Term};
    /// # let header = MessageHeader { from: NodeId::new(1), term: Term::new(2), seqno: MessageSeqNo::new(3) };
    /// let reply = Message::RequestVoteReply { header, vote_granted: true };
    /// assert_eq!(reply.from(), header.from);
    /// ```
    #[must_use]
    pub fn from(&self) -> NodeId {
        self.header().from
    }

    /// The sender's term.
    ///
    /// ```
    /// # use raftbare::{Message, MessageHeader, MessageSeqNo, NodeId, Term};
    /// # let header = MessageHeader { from: NodeId::new(1), term: Term::new(2), seqno: MessageSeqNo::new(3) };
    /// let reply = Message::RequestVoteReply { header, vote_granted: true };
    /// assert_eq!(reply.term(), header.term);
    /// ```
    #[must_use]
    pub fn term(&self) -> Term {
        self.header().term
    }

    /// The sequence number of the call; in a reply, of the call that it answers.
    ///
    /// ```
    /// # use raftbare::{Message, MessageHeader, MessageSeqNo, NodeId, Term};
    /// # let header = MessageHeader { from: NodeId::new(1), term: Term::new(2), seqno: MessageSeqNo::new(3) };
    /// let reply = Message::RequestVoteReply { header, vote_granted: true };
    /// assert_eq!(reply.seqno(), header.seqno);
    /// ```
    #[must_use]
    pub fn seqno(&self) -> MessageSeqNo {
        self.header().seqno
    }

    /// The header of any message.
    pub(crate) fn header(&self) -> MessageHeader {
        match self {
            Self::RequestVoteCall { header, .. }
            | Self::RequestVoteReply { header, .. }
            | Self::AppendEntriesCall { header, .. }
            | Self::AppendEntriesReply { header, .. } => *header,
        }
    }

    /// The kind of this message. A vote request and its reply can belong to a pre-vote or a transfer.
    ///
    /// ```
    /// # use raftbare::{Message, MessageHeader, MessageKind, MessageSeqNo, NodeId, Term};
    /// # let header = MessageHeader { from: NodeId::new(1), term: Term::new(2), seqno: MessageSeqNo::new(3) };
    /// let reply = Message::RequestVoteReply { header, vote_granted: true };
    /// assert_eq!(reply.kind(), MessageKind::Ordinary);
    /// ```
    #[must_use]
    pub fn kind(&self) -> MessageKind {
        match self {
            Self::RequestVoteCall { header, .. } | Self::RequestVoteReply { header, .. } => {
                MessageKind::of(header.seqno)
            }
            Self::AppendEntriesCall { .. } | Self::AppendEntriesReply { .. } => {
                MessageKind::Ordinary
            }
        }
    }

    /// The entries of a call to append entries.
    pub(crate) fn entries(&self) -> Option<&LogEntries> {
        match self {
            Self::AppendEntriesCall { entries, .. } => Some(entries),
            _ => None,
        }
    }

    /// Returns whether the terms in the message are consistent, as in every message of a real node: no position has a
    /// later term than the sender, and the terms of entries never decrease.
    pub(crate) fn has_sane_terms(&self) -> bool {
        let header = self.header();
        match self {
            Self::RequestVoteReply { .. } => true,
            Self::AppendEntriesCall { entries, .. } => entries.has_rising_terms_up_to(header.term),
            Self::RequestVoteCall { last_position, .. }
            | Self::AppendEntriesReply { last_position, .. } => last_position.term <= header.term,
        }
    }

    /// Returns whether this is a call of a candidate or leader, not a reply.
    pub(crate) fn is_call(&self) -> bool {
        matches!(
            self,
            Self::RequestVoteCall { .. } | Self::AppendEntriesCall { .. }
        )
    }

    /// Returns whether this is a refused vote.
    pub(crate) fn is_refusal(&self) -> bool {
        matches!(
            self,
            Self::RequestVoteReply {
                vote_granted: false,
                ..
            }
        )
    }

    /// Replaces this message by `newer`, when both are pending for the same node.
    ///
    /// Acknowledgements are combined: the highest sequence number, and the newest position. (They have the same term, because
    /// those of a past term are withdrawn.) A late call does not undo the acknowledgement of a later one, if that
    /// position is still in the log. Otherwise the newer message contains everything that still matters, and the older
    /// one counts as lost.
    pub(crate) fn replace_by(&mut self, mut newer: Self, log: &Log) {
        if let (
            Self::AppendEntriesReply {
                header: old,
                last_position: said,
            },
            Self::AppendEntriesReply {
                header: new,
                last_position,
            },
        ) = (&*self, &mut newer)
        {
            let is_late = new.seqno < old.seqno;
            if is_late && last_position.index < said.index && log.entries().contains(*said) {
                *last_position = *said;
            }
            new.seqno = new.seqno.max(old.seqno);
        }
        *self = newer;
    }
}

/// The kind of a message within its variant.
///
/// The kind is a part of the sequence number, above its lower 50 bits, and so replies have it too. A node that does not
/// know these kinds may take such a message for a vote request. That can cost it a vote, but is always safe.
///
/// ```
/// use raftbare::{Message, MessageHeader, MessageKind, MessageSeqNo, NodeId, Term};
///
/// let seqno = MessageSeqNo::new(1 << 50 | 7);
/// let header = MessageHeader { from: NodeId::new(1), term: Term::new(2), seqno };
/// let reply = Message::RequestVoteReply { header, vote_granted: true };
/// assert_eq!(reply.kind(), MessageKind::PreVote);
/// assert_eq!(reply.to_string(), "1 t2 #7 PreVoteReply granted");
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum MessageKind {
    /// The usual kind for its variant.
    Ordinary,
    /// A pre-vote request, which changes no state, or its reply (thesis §9.6). The header carries the term of the
    /// prospective election.
    PreVote,
    /// A vote request in an election that the leader has ordered (thesis §3.10). A voter must not refuse it because
    /// there is a leader.
    TransferVote,
    /// The leader asks a voter to start an election (thesis §3.10). This is a call without a reply.
    CampaignNow,
}

impl MessageKind {
    /// The kind of the vote call with this sequence number.
    const fn of(seqno: MessageSeqNo) -> Self {
        match seqno.kind() {
            1 => Self::PreVote,
            2 => Self::TransferVote,
            3 => Self::CampaignNow,
            _ => Self::Ordinary,
        }
    }

    /// The sequence number of a vote call of this kind.
    pub(crate) const fn number(self, counter: MessageSeqNo) -> MessageSeqNo {
        counter.of_kind(match self {
            Self::Ordinary => 0,
            Self::PreVote => 1,
            Self::TransferVote => 2,
            Self::CampaignNow => 3,
        })
    }

    /// Returns whether this is [`MessageKind::PreVote`].
    ///
    /// ```
    /// assert!(raftbare::MessageKind::PreVote.is_pre_vote());
    /// ```
    #[must_use]
    pub const fn is_pre_vote(self) -> bool {
        matches!(self, Self::PreVote)
    }
}

/// The fields that all messages have.
///
/// ```
/// use raftbare::{Message, Node, NodeId};
///
/// let mut node = Node::start(NodeId::new(1));
/// node.create_cluster(&[NodeId::new(1), NodeId::new(2)]);
/// let Some(Message::RequestVoteCall { header, .. }) = &node.actions().broadcast_message else {
///     panic!("the node campaigns");
/// };
/// assert_eq!((header.from, header.term), (node.id(), node.current_term()));
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct MessageHeader {
    /// The sender.
    pub from: NodeId,
    /// The sender's term.
    pub term: Term,
    /// The sequence number of the call; in a reply, of the call that it answers.
    pub seqno: MessageSeqNo,
}
