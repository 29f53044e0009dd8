//! [`Recorded`]: one line of a recording.

use alloc::format;
use alloc::string::{String, ToString};
use core::fmt::{Display, Formatter, Result as FmtResult};

use raftbare::NodeId;

use super::network::Flying;
use crate::server::Payload;

/// The kinds of recorded events.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Did {
    /// The node starts, for the first time or after a crash.
    Start,
    /// The node crashes, and loses all data that is not durable.
    Crash,
    /// Its timer fires.
    Timeout,
    /// The node gets a request from a client or an operator.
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

/// An event at a node. For a message that is lost in flight, `node` is the sender.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recorded {
    /// The node.
    pub node: NodeId,
    /// The kind of event.
    pub did: Did,
    /// The receiver of a message, unless that is `node`.
    pub to: Option<NodeId>,
    /// The message, or a description of another event.
    pub text: String,
}

impl Recorded {
    /// An event at the sender: the message is sent, or lost in flight.
    pub(super) fn at_sender(did: Did, from: NodeId, to: NodeId, payload: &Payload) -> Self {
        Self {
            node: from,
            did,
            to: Some(to),
            text: message(payload),
        }
    }

    /// An event at the receiver: the message arrives, or is lost because the node is down.
    pub(super) fn at_receiver(did: Did, packet: &Flying) -> Self {
        Self {
            node: packet.to,
            did,
            to: None,
            text: message(&packet.payload),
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
