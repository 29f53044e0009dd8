//! [`Step`]: one event of a recording.

use alloc::boxed::Box;
use core::fmt;

use raftbare::{LogIndex, LogPosition, Message, MessageKind, NodeId, Term};

use super::outline::Outline;
use crate::notation::NodeLine;

/// The state of a node in memory.
pub(super) type State = NodeLine<Outline>;

/// A line of a file.
#[derive(Debug, Clone, Copy)]
pub(super) struct Place<'a> {
    pub(super) file: &'a str,
    pub(super) line: usize,
}

impl fmt::Display for Place<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file, self.line)
    }
}

#[derive(Debug)]
pub(super) enum Did {
    /// The node starts or crashes. Its memory is lost.
    Restart,
    Send(NodeId, Message),
    Receive(Message),
    /// A snapshot at this position arrives.
    Install(LogPosition),
    Other,
}

#[derive(Debug)]
pub(super) struct Step<'a> {
    pub(super) place: Place<'a>,
    pub(super) text: &'a str,
    /// The time on the clock of this node.
    pub(super) at: Option<f64>,
    pub(super) node: NodeId,
    pub(super) did: Did,
    /// The state after this step. A state can also be written some steps late.
    pub(super) now: Option<Box<State>>,
    /// The leader that this witness lets go on alone.
    pub(super) alone: Option<NodeId>,
    /// Whether steps of this node can be missing before this step.
    pub(super) follows_gap: bool,
}

impl Step<'_> {
    pub(super) fn message(&self) -> Option<&Message> {
        match &self.did {
            Did::Send(_, message) | Did::Receive(message) => Some(message),
            _ => None,
        }
    }

    /// The latest term that this step names.
    pub(super) fn term(&self) -> Option<Term> {
        let of_state = self.now.as_ref().map(|now| now.term);
        of_state.max(self.message().map(Message::term))
    }
}

/// Returns the end of the candidate's log, if this message asks for a binding vote.
pub(super) fn candidacy(message: &Message) -> Option<LogPosition> {
    match *message {
        Message::RequestVoteCall { last_position, .. } if is_binding(message) => {
            Some(last_position)
        }
        _ => None,
    }
}

/// Returns whether this message grants a binding vote.
pub(super) fn is_vote(message: &Message) -> bool {
    matches!(
        message,
        Message::RequestVoteReply {
            vote_granted: true,
            ..
        }
    ) && is_binding(message)
}

/// Returns the position that a reply acknowledges, if only a later leader can overwrite it. A witness that lets a leader go on
/// alone names the highest index, which it does not store.
pub(super) fn acknowledged(message: &Message) -> Option<LogPosition> {
    match *message {
        Message::AppendEntriesReply {
            header,
            last_position,
        } => Some(last_position)
            .filter(|it| it.term == header.term && it.index < LogIndex::new(u64::MAX)),
        _ => None,
    }
}

fn is_binding(message: &Message) -> bool {
    !matches!(
        message.kind(),
        MessageKind::PreVote | MessageKind::CampaignNow
    )
}
