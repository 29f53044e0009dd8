//! Adds and removes single members, and checks the tickets of those changes, which end by other rules than those of proposals.

use alloc::format;

use raftbare::replica::Ticket;
use raftbare::{LogPosition, NodeId};

use super::VariedServer;
use crate::replica::Command;
use crate::replica::clients::ONE_OUTCOME;
use crate::replica::owned_output::OwnedOutput;

impl<P: Command> VariedServer<P> {
    /// Asks to add or remove any node, whether or not it is a member.
    pub(super) fn change_member(&mut self) {
        let (Some(last_id), Some(replica)) = (self.last_id, &mut self.server.replica) else {
            return;
        };
        let id = NodeId::new(self.random.between(1, last_id));
        let (method, result, removed) = if self.random.chance(650) {
            ("add_member", replica.add_member(id), None)
        } else {
            ("remove_member", replica.remove_member(id), Some(id))
        };
        if let Ok(ticket) = result {
            self.process.changes.insert(ticket, removed);
            self.count(method);
        }
    }

    /// Takes the tickets of pending changes out of the queued outputs. The server reports any other ticket that it does not know.
    pub(super) fn end_changes(&mut self) {
        if self.process.changes.is_empty() {
            return;
        }
        for output in core::mem::take(&mut self.server.apply_queue) {
            let is_pending = |ticket| self.process.changes.contains_key(&ticket);
            let rest = match output {
                OwnedOutput::Config(position, Some(ticket)) if is_pending(ticket) => {
                    self.end_committed(ticket, position);
                    Some(OwnedOutput::Config(position, None))
                }
                OwnedOutput::Unknown(ticket) if is_pending(ticket) && self.is_deposed(ticket) => {
                    self.process.changes.remove(&ticket);
                    None
                }
                other => Some(other),
            };
            self.server.apply_queue.extend(rest);
        }
    }

    /// Checks that the configuration at `position` is final, and lacks a removed node. An addition may have failed.
    fn end_committed(&mut self, ticket: Ticket, position: LogPosition) {
        let removed = self.process.changes.remove(&ticket).flatten();
        let log = self.server.replica().map(|replica| replica.node().log());
        let entry = log.and_then(|log| log.get_position_and_config(position.index));
        let is_complete = entry.is_some_and(|(_, config)| {
            !config.is_joint_consensus() && removed.is_none_or(|id| !config.contains(id))
        });
        if !is_complete || position < ticket.position() {
            let detail = format!("{ticket:?}, which removes {removed:?}, ends with {entry:?}");
            self.server.fail((ONE_OUTCOME, detail));
        }
    }

    /// Checks that no change waits at an idle replica that has lost its leadership.
    pub(super) fn check_idle(&mut self) {
        let mut tickets = self.process.changes.keys();
        if let Some(ticket) = tickets.find(|&&ticket| self.is_deposed(ticket)) {
            let detail = format!("{ticket:?} has no answer, but its leader has stepped down");
            self.server.fail((ONE_OUTCOME, detail));
        }
    }

    fn is_deposed(&self, ticket: Ticket) -> bool {
        self.server.leader_term() != Some(ticket.position().term)
    }
}
