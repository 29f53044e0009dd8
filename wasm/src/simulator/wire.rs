//! Encodes the data of the simulator's classes. The other side is `js/src/simulator/wire.ts`.

use super::codes::{PayloadKind, WriteKind};
use crate::codes::ActionKind;
use crate::results::{Put, role_code};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt::Display;
use raftbare::{Action, Node, NodeId};
use raftbare_sim::checker::Violation;
use raftbare_sim::disk::Disk;
use raftbare_sim::script::Flying;
use raftbare_sim::server::{Payload, Server};
use raftbare_sim::write::Write;

/// Appends the values that only the simulator has.
pub(super) trait PutSimulator: Put {
    /// A text, with its length before it.
    fn text(&mut self, text: &impl Display);
    /// A count, and then the values.
    fn list<T>(&mut self, values: impl IntoIterator<Item = T>, put: impl Fn(&mut Self, T));
    /// A property that does not hold, if there is one.
    fn violation(&mut self, violation: Option<&Violation>);
    /// The complete state of a node.
    fn node(&mut self, node: &Node);
    /// The followers that a leader has excluded for lost data.
    fn lost_tails(&mut self, node: &Node);
    /// The data that survives a crash.
    fn disk(&mut self, disk: &Disk);
    /// A server: its node if that is running, its disk, and its pending writes.
    fn server(&mut self, server: &Server);
    /// A pending write.
    fn write(&mut self, write: &Write);
    /// The content of a message in flight.
    fn payload(&mut self, payload: &Payload);
    /// The kind of an action, as in [`Put::action`], or the end of the actions.
    fn action_kind(&mut self, action: Option<&Action>);
}

impl PutSimulator for Vec<u8> {
    fn text(&mut self, text: &impl Display) {
        let text = text.to_string();
        self.number(text.len() as u64);
        self.extend_from_slice(text.as_bytes());
    }

    fn list<T>(&mut self, values: impl IntoIterator<Item = T>, put: impl Fn(&mut Self, T)) {
        let values: Vec<T> = values.into_iter().collect();
        self.number(values.len() as u64);
        values.into_iter().for_each(|value| put(self, value));
    }

    fn violation(&mut self, violation: Option<&Violation>) {
        self.byte(u8::from(violation.is_some()));
        if let Some(violation) = violation {
            self.text(&violation.property);
            self.text(&violation.detail);
        }
    }

    fn node(&mut self, node: &Node) {
        self.byte(role_code(node.role()));
        self.byte(u8::from(node.is_pre_candidate()));
        self.number(node.current_term().get());
        self.optional(node.voted_for().map(NodeId::get));
        self.optional(node.leader_id().map(NodeId::get));
        self.number(node.commit_index().get());
        self.number(node.durable_index().get());
        self.optional(node.transfer_target().map(NodeId::get));
        self.log(node.log());
        self.actions(node.actions());
        self.end_of_actions();
        let members = node.config().unique_nodes();
        let matching = members.filter_map(|id| Some((id, node.match_index(id)?)));
        self.list(matching, |result, (id, index)| {
            result.number(id.get());
            result.number(index.get());
        });
        self.lost_tails(node);
    }

    fn lost_tails(&mut self, node: &Node) {
        let members = node.config().unique_nodes();
        let excluded = members.filter(|&id| node.has_lost_tail(id));
        self.list(excluded, |result, id| result.number(id.get()));
    }

    fn disk(&mut self, disk: &Disk) {
        self.number(disk.current_term.get());
        self.optional(disk.voted_for.map(NodeId::get));
        self.log(&disk.log());
    }

    fn server(&mut self, server: &Server) {
        self.number(server.id.get());
        self.byte(u8::from(server.node.is_some()));
        if let Some(node) = &server.node {
            self.node(node);
        }
        self.disk(&server.disk);
        self.list(server.waiting_writes(), Self::write);
        self.number(server.state.applied.get());
        self.number(server.state.digest);
    }

    fn write(&mut self, write: &Write) {
        match write {
            Write::HardState(term, vote) => {
                self.byte(WriteKind::HardState as u8);
                self.number(term.get());
                self.optional(vote.map(NodeId::get));
            }
            Write::Append(entries, _) => {
                self.byte(WriteKind::Entries as u8);
                self.entries(entries);
            }
            Write::Snapshot(snapshot) => {
                self.byte(WriteKind::Snapshot as u8);
                self.position(snapshot.position);
                self.config(&snapshot.config);
            }
        }
    }

    fn payload(&mut self, payload: &Payload) {
        match payload {
            Payload::Raft(message, _) => {
                self.byte(PayloadKind::Message as u8);
                self.message(message);
            }
            Payload::Snapshot(snapshot) => {
                self.byte(PayloadKind::Snapshot as u8);
                self.position(snapshot.position);
                self.config(&snapshot.config);
            }
        }
    }

    fn action_kind(&mut self, action: Option<&Action>) {
        let kind = match action {
            Some(Action::SetElectionTimeout) => ActionKind::SetElectionTimeout,
            Some(Action::SaveCurrentTerm) => ActionKind::SaveCurrentTerm,
            Some(Action::SaveVotedFor) => ActionKind::SaveVotedFor,
            Some(Action::BroadcastMessage(_)) => ActionKind::BroadcastMessage,
            Some(Action::AppendLogEntries(_)) => ActionKind::AppendLogEntries,
            Some(Action::SendMessage(..)) => ActionKind::SendMessage,
            Some(Action::InstallSnapshot(_)) => ActionKind::InstallSnapshot,
            None => ActionKind::End,
        };
        self.byte(kind as u8);
    }
}

/// The text in an argument.
pub(super) fn text(argument: &[u8]) -> String {
    String::from_utf8_lossy(argument).into_owned()
}

/// The integers in an argument.
pub(super) fn numbers(argument: &[u8]) -> impl Iterator<Item = u64> {
    let (numbers, _) = argument.as_chunks::<8>();
    numbers.iter().copied().map(u64::from_le_bytes)
}

pub(super) fn put_packet(result: &mut Vec<u8>, packet: &Flying) {
    result.number(packet.number);
    result.number(packet.from.get());
    result.number(packet.to.get());
    result.text(packet);
    result.payload(&packet.payload);
}
