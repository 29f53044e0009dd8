//! Envelopes from other nodes.

use crate::codec::{DecodeError, Payloads};
use crate::replica::notices::Notice;
use crate::replica::outputs::envelope::Received;
use crate::replica::payloads::commands;
use crate::replica::{Payload, Replica};
use crate::{LogEntries, LogIndex, LogPosition, Message, NodeId};

impl<P: Payload> Replica<P> {
    /// Call this with each envelope that arrives: the bytes that [`Envelope::encode`](crate::replica::Envelope::encode)
    /// or [`ChunkToSend::encode`](crate::replica::ChunkToSend::encode) has written on another node.
    ///
    /// Precondition: the envelope was sent to this node, by a node of the same cluster; see
    /// [`Node::handle_message`](crate::Node::handle_message). So put the receiver into each frame, and drop frames for
    /// other nodes. Invalid bytes return an error and change nothing.
    ///
    /// ```
    /// # use raftbare::replica::{Output, Replica, ReplicaOptions};
    /// # use raftbare::NodeId;
    /// # let mut replica = Replica::<Vec<u8>>::start(NodeId::new(1), ReplicaOptions::default());
    /// assert!(replica.receive(b"what is this?").is_err());
    /// replica.receive(&[0x20, 2, 1, 1, 0, 1])?; // node 2 asks for a vote
    /// assert_eq!(replica.node().voted_for(), Some(NodeId::new(2)));
    /// # Ok::<(), raftbare::codec::DecodeError>(())
    /// ```
    pub fn receive(&mut self, envelope: &[u8]) -> Result<(), DecodeError> {
        match Received::decode(envelope, &self.output.options.envelope_limits())? {
            Received::Message(message, payloads) => self.receive_message(message, payloads),
            Received::Chunk(chunk) => self.receive_chunk(&chunk),
            Received::ChunkReply(reply) if reply.term != self.node.current_term() => {}
            Received::ChunkReply(reply) if reply.position == LogPosition::ZERO => {
                self.receive_notice(reply);
            }
            Received::ChunkReply(reply) => {
                let is_leader = self.node.role().is_leader();
                if let Some(snapshot) = self.output.snapshot.as_ref().filter(|_| is_leader) {
                    self.output
                        .sending
                        .note_reply(reply, snapshot, &self.output.options);
                }
            }
        }
        self.continue_change();
        Ok(())
    }

    /// Call this about once per heartbeat interval while bytes of an incomplete envelope keep arriving from this node.
    ///
    /// You need this only if one envelope can occupy a link for as long as an election timeout. Its bytes then count in
    /// place of the heartbeats or answers that wait behind it: a follower resets its timer and notifies its leader, and a
    /// leader does not step down. Do not call it if no new bytes have arrived, or a failed leader is never replaced.
    ///
    /// ```
    /// # use raftbare::replica::{Replica, ReplicaOptions};
    /// # use raftbare::NodeId;
    /// # let mut replica = Replica::<Vec<u8>>::start(NodeId::new(1), ReplicaOptions::default());
    /// replica.handle_partial_envelope(NodeId::new(2));
    /// assert!(replica.next_batch().is_none()); // node 2 is not its leader
    /// ```
    pub fn handle_partial_envelope(&mut self, from: NodeId) {
        match self.node.keep_following(from) {
            true => self.notify(from, Notice::RECEIVING),
            false => self.note_alive(from),
        }
    }

    /// Notes that a follower is up, although its answers are delayed.
    pub(crate) fn note_alive(&mut self, id: NodeId) {
        if !self.node.has_lost_tail(id) {
            self.contacts.note_alive(id);
            self.output.flows.note_alive(id);
        }
    }

    /// Gives a message to the node, and keeps the payloads of the entries that it takes into its log.
    pub(crate) fn receive_message(&mut self, mut message: Message, payloads: Payloads<'_>) {
        let mut given = core::mem::take(&mut self.spare_given);
        if let Message::AppendEntriesCall { entries, .. } = &mut message {
            given.extend(payloads.map_while(|bytes| P::try_from(bytes).ok()));
            let room = self.room_for_commands(entries.prev_position().index);
            cut_before_command(entries, given.len().min(room));
        }
        let reply = match &message {
            Message::AppendEntriesReply {
                header,
                last_position,
            } => Some((*header, *last_position)),
            _ => None,
        };
        let entries = message.entries().cloned();
        let log = self.node.log();
        let last = log.last_position();
        let common = entries
            .as_ref()
            .map(|it| log.entries().last_common_index(it));
        let is_leaving = self.node.is_leaving();
        self.node.handle_message(message);
        // §5.3: remove overwritten entries. Positions alone are not enough: a forged call may use the position of
        // another entry.
        if let Some(common) = common.filter(|_| !self.node.log().entries().contains(last)) {
            self.payloads.truncate_after(common);
        }
        // §7: an incoming snapshot is useless once the log has got there without it.
        let commit_index = self.node.commit_index();
        self.incoming
            .take_if(|it| it.snapshot().position().index <= commit_index);
        if let Some((header, position)) = reply {
            if is_leaving {
                self.node.hand_over_when_removed(header.from, position);
            }
            self.output
                .flows
                .note_reply(header.term, header.from, header.seqno);
            // §7: a follower that can go on with entries needs no snapshot.
            if !self.output.sending.is_empty() && self.node.has_position(position) {
                self.output.sending.retain(|id| id != header.from);
            }
        }
        let positions = entries.iter().flat_map(commands);
        let mut commands = positions.zip(given.drain(..));
        self.follow_log(|at| {
            let found = commands.find(|&(position, _)| position == at);
            found.map(|(_, payload)| payload)
        });
        drop(commands);
        self.spare_given = given;
    }

    /// Number of commands after `prev` for which the log has room. Further commands are not accepted or acknowledged
    /// until a snapshot has made room. Other entries are always accepted, because the commit of earlier entries may
    /// depend on them.
    fn room_for_commands(&self, prev: LogIndex) -> usize {
        let most = usize::try_from(self.output.options.max_log).unwrap_or(usize::MAX);
        let entries = self.node.log().entries();
        most.saturating_sub(entries.commands_up_to(prev))
    }
}

/// Cuts the entries before the command with this number, counted from 0.
fn cut_before_command(entries: &mut LogEntries, number: usize) {
    let Some(position) = commands(entries).nth(number) else {
        return;
    };
    let before = position.index.prev();
    let before = before.distance_from(entries.prev_position().index);
    entries.truncate(usize::try_from(before).unwrap_or(usize::MAX));
}
