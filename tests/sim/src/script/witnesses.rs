//! The witnesses of a script, and what the servers send to them.

use alloc::format;
use alloc::vec::Vec;

use raftbare::witness::{Record, Witness, Witnesses};
use raftbare::{Action, LogEntries, Message, NodeId};

use super::event::Event;
use super::world::{World, refuse};
use crate::integration::Integration;
use crate::server::Payload;
use crate::violation::{Verdict, Violation};

impl World {
    /// Returns whether this node was started as a witness. Its log has no entries, and ends at its one position.
    #[must_use]
    pub fn is_witness(&self, id: NodeId) -> bool {
        self.witness_state.witnesses.contains_key(&id)
    }

    /// Returns the leader that has the grant of this witness.
    #[must_use]
    pub fn alone(&self, witness: NodeId) -> Option<NodeId> {
        self.witness_state
            .grant_holders
            .get(&witness)
            .copied()
            .flatten()
    }

    pub(super) fn start_witness(&mut self, id: NodeId) -> Verdict {
        self.start(id)?;
        self.witness_state.add(id);
        self.restart_witness(id)
    }

    pub(super) fn restart_witness(&mut self, id: NodeId) -> Verdict {
        let alone = self.alone(id);
        let disk = &self.server(id)?.disk;
        let record = Record {
            current_term: disk.current_term,
            voted_for: disk.voted_for,
            last_position: disk.entries.last_position(),
            alone,
        };
        let witness = Witness::restart(id, record);
        self.witness_state.witnesses.insert(id, Some(witness));
        self.drive_witness(id, |_| ())?;
        self.drain_and_print(id, 0)
    }

    /// Gives a running witness an input, and checks its node.
    fn drive_witness<T>(
        &mut self,
        id: NodeId,
        input: impl FnOnce(&mut Witness) -> T,
    ) -> Result<T, Violation> {
        let witness = self.witness_state.witnesses.get_mut(&id);
        let (Some(Some(witness)), Some(server)) = (witness, self.servers.get_mut(&id)) else {
            return refuse(format!("node {id} is down"));
        };
        let result = input(witness);
        server.node = Some(witness.node().clone());
        self.checker.check_server(server)?;
        Ok(result)
    }

    /// Fires the timer of a server or witness.
    pub(super) fn fire_timer(&mut self, id: NodeId) -> Verdict {
        if self.is_witness(id) {
            return self.drive_witness(id, Witness::handle_timeout);
        }
        self.node(id)?.handle_election_timeout();
        if let Some(node) = self.servers.get(&id).and_then(|it| it.node.as_ref()) {
            self.witness_state.view(id).note_timeout(node);
        }
        self.after_input(id)
    }

    /// A witness stores its record, and then replies. Both take no time.
    pub(super) fn arrive_at_witness(&mut self, id: NodeId, payload: Payload) -> Verdict {
        let Payload::Raft(message, _) = payload else {
            return Ok(());
        };
        let sender = message.from();
        let answer = self.drive_witness(id, |it| it.handle_message(message))?;
        if let (Some(record), Some(server)) = (answer.record, self.servers.get_mut(&id)) {
            let disk = &mut server.disk;
            disk.current_term = record.current_term;
            disk.voted_for = record.voted_for;
            disk.snapshot.position = record.last_position;
            disk.entries = LogEntries::new(record.last_position);
            self.witness_state.grant_holders.insert(id, record.alone);
            self.events.push(Event::WitnessStored(id, record));
            self.checker.check_disk(id, &server.durable())?;
        }
        let mut executed =
            Vec::from_iter(answer.resets_timer.then_some(Action::SetElectionTimeout));
        if let Some(reply) = answer.reply {
            executed.push(Action::SendMessage(sender, reply.clone()));
            self.send(id, sender, Payload::Raft(reply, Vec::new()))?;
        }
        if !executed.is_empty() {
            self.events.push(Event::Executed(id, executed));
        }
        self.drain_and_print(id, 0)
    }

    /// The message of a witness arrives at a server.
    pub(super) fn arrive_from_witness(&mut self, id: NodeId, reply: Message) -> Verdict {
        if let Some(node) = self.servers.get_mut(&id).and_then(|it| it.node.as_mut()) {
            self.witness_state.view(id).handle_reply(node, reply);
        }
        self.after_input(id)
    }

    /// A witness that has stored a grant replies with the highest index. Returns that reply with the stored index instead.
    pub(super) fn stored_part_of_grant(&self, id: NodeId, reply: &Message) -> Option<Message> {
        let mut reply = self.alone(id).map(|_| reply.clone())?;
        if let Message::AppendEntriesReply { last_position, .. } = &mut reply
            && last_position.index.get() == u64::MAX
        {
            last_position.index = self.servers.get(&id)?.disk.entries.last_position().index;
        }
        Some(reply)
    }

    /// Returns whether a message of a node's actions is sent to this receiver.
    pub(super) fn is_sent_to(&self, to: NodeId, payload: &Payload) -> bool {
        !self.is_witness(to)
            || matches!(payload, Payload::Raft(message, _) if Witnesses::is_passed_on(message))
    }

    /// Sends the calls of a leader to its witnesses, once its actions are executed and its term is stored.
    pub(super) fn call_witnesses(&mut self, id: NodeId, executed: &mut Vec<Action>) -> Verdict {
        while let Some(server) = self.servers.get_mut(&id)
            && let Some(node) = &mut server.node
            && node.actions().is_empty()
            && node.current_term() == server.disk.current_term
            && let Some((to, call)) = self.witness_state.view(id).next_call(node)
        {
            executed.push(Action::SendMessage(to, call.clone()));
            self.send(id, to, Payload::Raft(call, Vec::new()))?;
        }
        Ok(())
    }
}
