//! [`Recorded`]: one line of a recording.

use alloc::format;
use alloc::string::{String, ToString};
use core::fmt::{Display, Formatter, Result as FmtResult};

use raftbare::NodeId;

use super::mail::Flying;
use crate::server::Payload;

/// The kinds of recorded events.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Did {
    /// It begins to run, for the first time or after a crash.
    Start,
    /// It stops, and forgets what is not on its disk.
    Crash,
    /// Its timer fires.
    Timeout,
    /// A client or an operator asks it for something.
    Propose,
    /// It sends a message.
    Send,
    /// A message arrives.
    Receive,
    /// A message is lost.
    Drop,
    /// Something else.
    Note,
}

impl Display for Did {
    fn fmt(&self, f: &mut Formatter<'_>) -> FmtResult {
        f.write_str(match self {
            Self::Start => "start",
            Self::Crash => "crash",
            Self::Timeout => "timeout",
            Self::Propose => "propose",
            Self::Send => "send",
            Self::Receive => "receive",
            Self::Drop => "drop",
            Self::Note => "note",
        })
    }
}

/// Something that a node did. Of a message that is lost on its way, `node` is the sender.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recorded {
    /// The node.
    pub node: NodeId,
    /// The kind of event.
    pub did: Did,
    /// Whom a message is for, where that is not `node`.
    pub to: Option<NodeId>,
    /// The message, or a description of another event.
    pub text: String,
}

impl Recorded {
    /// A message goes from its sender: it is sent, or it is lost.
    pub(super) fn on_the_way(did: Did, from: NodeId, to: NodeId, payload: &Payload) -> Self {
        Self {
            node: from,
            did,
            to: Some(to),
            text: message(payload),
        }
    }

    /// A message comes to its receiver: it arrives, or it is lost because no node runs there.
    pub(super) fn at_the_end(did: Did, flying: &Flying) -> Self {
        Self {
            node: flying.to,
            did,
            to: None,
            text: message(&flying.payload),
        }
    }

    /// A line of a recording at this time: a JSON object, with the fields that show the node after this event.
    pub(super) fn line(&self, at_us: u64, state: Option<&str>) -> String {
        let Self { node, did, .. } = self;
        let mut line = format!(r#"{{"at":{at_us},"node":{node},"did":"{did}""#);
        if let Some(to) = self.to {
            line += &format!(r#","to":{to}"#);
        }
        let key = match did {
            Did::Send | Did::Receive | Did::Drop => "message",
            _ => "text",
        };
        // Neither the notation nor the verbs have characters that JSON escapes.
        if !self.text.is_empty() {
            line += &format!(r#","{key}":"{}""#, self.text);
        }
        line + state.unwrap_or_default() + "}\n"
    }
}

/// A message in the notation, or a snapshot as `inject` has it.
fn message(payload: &Payload) -> String {
    match payload {
        Payload::Raft(message, _) => message.to_string(),
        Payload::Snapshot(snapshot) => {
            format!("snapshot {} {}", snapshot.position, snapshot.config)
        }
    }
}
