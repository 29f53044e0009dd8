//! Outputs of a replica, as owned values.

use alloc::vec::Vec;

use raftbare::replica::{ChangeOutcome, ChunkToSend, Output, ReadTicket, Snapshot, Ticket};
use raftbare::{LogIndex, LogPosition, Message, NodeId};

use super::Command;
use crate::state::State;

/// An [`Output`] that borrows nothing.
#[derive(Debug)]
pub(super) enum OwnedOutput {
    SetTimer,
    /// The bytes of an envelope, and its message if it has one.
    Send(NodeId, Vec<u8>, Option<Message>),
    SendChunk(NodeId, ChunkToSend),
    Load(Snapshot),
    /// The state that a snapshot contains.
    Loaded(State),
    /// The command is `None` if the payload is not a valid command.
    Apply(LogPosition, Option<u64>, Option<Ticket>),
    Config(LogPosition, Option<Ticket>),
    Rejected(Ticket),
    Unknown(Ticket),
    ReadReady(ReadTicket),
    ReadLost(ReadTicket),
    /// All outputs up to this index were returned.
    AppliedThrough(LogIndex),
}

impl OwnedOutput {
    pub(super) fn from_output<P: Command>(output: Output<'_, P>) -> Self {
        match output {
            Output::SetTimer(_) => Self::SetTimer,
            Output::Send(to, envelope) => {
                let mut bytes = Vec::new();
                envelope.encode(&mut bytes).expect("a vector has room");
                Self::Send(to, bytes, envelope.message().cloned())
            }
            Output::SendChunk(to, chunk) => Self::SendChunk(to, chunk),
            Output::LoadSnapshot(snapshot) => Self::Load(snapshot),
            Output::Apply {
                position,
                payload,
                ticket,
            } => Self::Apply(position, P::read(payload.as_ref()), ticket),
            Output::ConfigCommitted {
                position, outcome, ..
            } => Self::Config(position, outcome.map(ChangeOutcome::ticket)),
            Output::Rejected(ticket) => Self::Rejected(ticket),
            Output::Unknown(ticket) => Self::Unknown(ticket),
            Output::ReadReady(ticket) => Self::ReadReady(ticket),
            Output::ReadLost(ticket) => Self::ReadLost(ticket),
        }
    }
}
