//! The output of a script.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{Display, Formatter, Result};

use raftbare::witness::Record;
use raftbare::{Action, NodeId};

use super::network::{Flying, Sent};
use crate::violation::Violation;
use crate::write::{Report, Write};

/// One line of output.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// A message is delivered, or is lost, held, duplicated or truncated, as the verb says.
    Message(Flying),
    /// A message is dropped, because its receiver is down.
    Unheard(Flying),
    /// A node has executed these actions.
    Executed(NodeId, Vec<Action>),
    /// A node skips this action because of its flaw.
    Skipped(NodeId, Action),
    /// The pending actions of a node.
    Pending(NodeId, Vec<Action>),
    /// The pending writes of a node's disk.
    Waiting(NodeId, Vec<Write>),
    /// The disk of a node has made these writes.
    Wrote(NodeId, Vec<Write>),
    /// This is reported to a node as stored.
    Reported(NodeId, Vec<Report>),
    /// A witness has stored this record.
    WitnessStored(NodeId, Record),
    /// An event of a node.
    Told(NodeId, raftbare::Event),
    /// An injected bug has violated this obligation of a runtime, but no safety property yet. Reported once for each.
    Noted(Violation),
    /// The response of a node to a client.
    Answer(NodeId, String),
    /// The state of a node.
    State(String),
    /// Numbers of messages and entries that were sent over a link.
    Sent(NodeId, NodeId, Sent),
}

impl Display for Event {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self {
            Self::Message(packet) => packet.fmt(f),
            Self::Unheard(packet) => write!(f, "{packet} (down)"),
            Self::Executed(id, actions) => {
                write!(f, "{id}:")?;
                write_list(f, actions)
            }
            Self::Skipped(id, action) => write!(f, "{id} skips: {action}"),
            Self::Pending(id, actions) => {
                write!(f, "{id} pending:")?;
                write_list(f, actions)
            }
            Self::Waiting(id, writes) => {
                write!(f, "{id} to write:")?;
                write_list(f, writes)
            }
            Self::Wrote(id, writes) => {
                write!(f, "{id} wrote:")?;
                write_list(f, writes)
            }
            Self::Reported(id, reports) => {
                write!(f, "{id} is told:")?;
                write_list(f, reports)
            }
            Self::WitnessStored(id, record) => {
                let state = Report::HardState(record.current_term, record.voted_for);
                write!(f, "{id} stores: {state} last {}", record.last_position)?;
                record.alone.map_or(Ok(()), |it| write!(f, " alone {it}"))
            }
            Self::Told(id, event) => write!(f, "{id} tells: {event}"),
            Self::Noted(violation) => write!(f, "! {violation}"),
            Self::Answer(id, answer) => write!(f, "{id} = {answer}"),
            Self::State(state) => f.write_str(state),
            Self::Sent(from, to, sent) => write!(f, "{from}->{to} {sent}"),
        }
    }
}

fn write_list(f: &mut Formatter<'_>, items: &[impl Display]) -> Result {
    for (position, item) in items.iter().enumerate() {
        let separator = if position == 0 { "" } else { ";" };
        write!(f, "{separator} {item}")?;
    }
    Ok(())
}
