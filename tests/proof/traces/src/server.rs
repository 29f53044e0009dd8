//! [`Server`]: the simulator's servers around a `Node` and around a `Replica`, with witnesses among their peers.

use std::collections::VecDeque;

use raftbare::codec::encode_message;
use raftbare::witness::Witnesses;
use raftbare::{LogEntry, LogIndex, Message, NodeId};
use raftbare_sim::async_storage::AsyncStorageServer;
use raftbare_sim::integration::{Effect, Integration};
use raftbare_sim::replica::ReplicaServer;
use raftbare_sim::server::Payload;

/// The packet of a server's integration.
pub(crate) type PacketOf<S> = <<S as Server>::Inner as Integration>::Packet;

/// An integration of the simulator, with the inputs and outputs that differ in a cluster with witnesses.
pub(crate) trait Server {
    type Inner: Integration;

    fn inner(&self) -> &Self::Inner;

    fn inner_mut(&mut self) -> &mut Self::Inner;

    /// What the running node knows of the witnesses.
    fn witnesses(&self) -> Option<&Witnesses>;

    /// Call this after each start.
    fn set_witnesses(&mut self, ids: &[NodeId], patience: u8);

    /// Drops the witnesses and sets them again, so that a leader forgets their grants.
    fn renew_witnesses(&mut self, ids: &[NodeId]);

    fn set_witness_limit(&mut self, limit: Option<LogIndex>);

    /// Lets the witnesses store a position that no commit needs, if this kind of server can.
    fn probe_witnesses(&mut self) {}

    fn receive_from_witness(&mut self, reply: Message);

    /// Returns how many entries of this call the server would pass to its node, if it drops some.
    fn room_for(&self, _call: &Message) -> Option<usize> {
        None
    }

    fn handle_timeout(&mut self) {
        self.inner_mut().handle_timeout();
    }

    fn next_effect(&mut self) -> Option<Effect<PacketOf<Self>>> {
        self.inner_mut().next_effect()
    }
}

/// A bare `Node` with [`Witnesses`] beside it, used as their documentation says.
#[derive(Debug)]
pub(crate) struct NodeServer {
    inner: AsyncStorageServer,
    witnesses: Witnesses,
    /// The rest of a broadcast.
    sends: VecDeque<Effect<Box<Payload>>>,
}

impl NodeServer {
    pub(crate) fn new(inner: AsyncStorageServer) -> Self {
        Self {
            inner,
            witnesses: Witnesses::default(),
            sends: VecDeque::new(),
        }
    }

    fn is_sent_to(&self, to: NodeId, payload: &Payload) -> bool {
        !self.witnesses.contains(to)
            || matches!(payload, Payload::Raft(message, _) if Witnesses::is_passed_on(message))
    }
}

impl Server for NodeServer {
    type Inner = AsyncStorageServer;

    fn inner(&self) -> &AsyncStorageServer {
        &self.inner
    }

    fn inner_mut(&mut self) -> &mut AsyncStorageServer {
        &mut self.inner
    }

    fn witnesses(&self) -> Option<&Witnesses> {
        Some(&self.witnesses)
    }

    fn set_witnesses(&mut self, ids: &[NodeId], patience: u8) {
        self.witnesses = Witnesses::with_patience(patience);
        self.witnesses.set(ids.iter().copied());
        self.sends.clear();
    }

    fn renew_witnesses(&mut self, ids: &[NodeId]) {
        self.witnesses.set([]);
        self.witnesses.set(ids.iter().copied());
    }

    fn set_witness_limit(&mut self, limit: Option<LogIndex>) {
        self.witnesses.set_limit(limit);
    }

    fn receive_from_witness(&mut self, reply: Message) {
        if let Some(node) = self.inner.node_mut() {
            self.witnesses.handle_reply(node, reply);
        }
    }

    fn handle_timeout(&mut self) {
        self.inner.handle_timeout();
        if let Some(node) = self.inner.node() {
            self.witnesses.note_timeout(node);
        }
    }

    fn next_effect(&mut self) -> Option<Effect<Box<Payload>>> {
        if let Some(send) = self.sends.pop_front() {
            return Some(send);
        }
        match self.inner.next_effect() {
            Some(Effect::Send(to, payload)) if !self.is_sent_to(to, &payload) => Some(Effect::Done),
            Some(Effect::Broadcast(payload)) => {
                let peers = self.inner.node()?.peers();
                let receivers = peers.filter(|&to| self.is_sent_to(to, &payload));
                self.sends = receivers
                    .map(|to| Effect::Send(to, payload.clone()))
                    .collect();
                self.sends.pop_front().or(Some(Effect::Done))
            }
            Some(effect) => Some(effect),
            None => {
                let (to, call) = self.witnesses.next_call(self.inner.node_mut()?)?;
                Some(Effect::Send(to, Box::new(Payload::Raft(call, Vec::new()))))
            }
        }
    }
}

impl Server for ReplicaServer<Vec<u8>> {
    type Inner = Self;

    fn inner(&self) -> &Self {
        self
    }

    fn inner_mut(&mut self) -> &mut Self {
        self
    }

    fn witnesses(&self) -> Option<&Witnesses> {
        Some(self.replica()?.witnesses())
    }

    fn set_witnesses(&mut self, ids: &[NodeId], patience: u8) {
        if let Some(replica) = self.replica_mut() {
            replica.set_witnesses(ids.iter().copied());
            replica.set_witness_patience(patience);
        }
    }

    fn renew_witnesses(&mut self, ids: &[NodeId]) {
        if let Some(replica) = self.replica_mut() {
            replica.set_witnesses([]);
            replica.set_witnesses(ids.iter().copied());
        }
    }

    fn set_witness_limit(&mut self, limit: Option<LogIndex>) {
        if let Some(replica) = self.replica_mut() {
            replica.set_witness_limit(limit);
        }
    }

    fn probe_witnesses(&mut self) {
        if let Some(replica) = self.replica_mut() {
            replica.begin_quorum_check();
        }
    }

    fn receive_from_witness(&mut self, reply: Message) {
        let mut envelope = Vec::new();
        encode_message(&reply, &mut envelope).expect("a vector has room");
        self.receive(envelope);
    }

    /// A replica takes no more commands than `max_log` allows.
    fn room_for(&self, call: &Message) -> Option<usize> {
        let Message::AppendEntriesCall { entries, .. } = call else {
            return None;
        };
        let replica = self.replica()?;
        let log = replica.node().log().entries().iter_with_positions();
        let before = log.filter(|(at, _)| at.index <= entries.prev_position().index);
        let used = before.filter(|(_, it)| *it == LogEntry::Command).count();
        let room = (replica.options().max_log as usize).saturating_sub(used);
        let numbered = entries.iter().enumerate();
        let mut commands = numbered.filter(|(_, it)| *it == LogEntry::Command);
        commands.nth(room).map(|(place, _)| place)
    }
}
