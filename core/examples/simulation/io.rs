//! All that a recipe needs from its runtime. Replace it with your own clock and transport.

use fastrand::Rng;
use raftbare::{NodeId, Role};

use super::Result;

/// The event loop of a node.
pub(crate) trait Process {
    type Message: Clone;

    /// Runs one iteration, every few milliseconds. After an error, the node must restart from its disk.
    fn turn(&mut self, io: &mut Io<Self::Message>) -> Result<()>;
}

#[derive(Clone)]
pub(crate) struct Packet<M> {
    pub(crate) from: NodeId,
    pub(crate) to: NodeId,
    pub(crate) message: M,
}

/// The clock and the network of one node, during one turn.
pub(crate) struct Io<M> {
    /// A monotonic clock, in milliseconds.
    pub(crate) now: u64,
    id: NodeId,
    random: Rng,
    inbox: Vec<Packet<M>>,
    outbox: Vec<Packet<M>>,
}

impl<M> Io<M> {
    pub(crate) fn new(now: u64, id: NodeId, random: Rng, inbox: Vec<Packet<M>>) -> Self {
        Self {
            now,
            id,
            random,
            inbox,
            outbox: Vec::new(),
        }
    }

    /// Ends the turn. Returns the packets to transmit.
    pub(crate) fn finish(self) -> Vec<Packet<M>> {
        self.outbox
    }

    /// Takes the packets that have arrived since the last turn.
    pub(crate) fn receive(&mut self) -> Vec<Packet<M>> {
        std::mem::take(&mut self.inbox)
    }

    /// Sends a message, possibly to this node itself. It can be lost, duplicated, delayed and reordered.
    pub(crate) fn send(&mut self, to: NodeId, message: M) {
        let from = self.id;
        self.outbox.push(Packet { from, to, message });
    }

    /// Returns when a Raft timer fires that starts now.
    pub(crate) fn deadline(&mut self, role: Role) -> u64 {
        match role.is_leader() {
            true => self.now + 50,
            false => self.now + self.random.u64(300..600),
        }
    }
}
