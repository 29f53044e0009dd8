//! Nodes on a network that can lose, duplicate and delay their messages.

use std::collections::BTreeMap;

use fastrand::Rng;
use raftbare::NodeId;

use super::io::{Io, Packet, Process};
use super::{Result, work};

pub(crate) const VOTERS: [NodeId; 3] = [NodeId::new(1), NodeId::new(2), NodeId::new(3)];
const TURN_MS: u64 = 10;

#[derive(Default)]
pub(crate) struct Faults {
    /// Loses and duplicates 5 % of the messages each, reorders them, and delays 1 % for up to two seconds.
    pub(crate) is_lossy: bool,
    /// Drops all messages to this node.
    pub(crate) drop_to: Option<NodeId>,
    /// Drops all messages from this node.
    pub(crate) drop_from: Option<NodeId>,
}

impl Faults {
    pub(crate) fn isolating(id: NodeId) -> Self {
        Self {
            is_lossy: false,
            drop_to: Some(id),
            drop_from: Some(id),
        }
    }
}

pub(crate) struct Cluster<P: Process> {
    /// The running nodes. Remove a node to crash it.
    pub(crate) nodes: BTreeMap<NodeId, P>,
    pub(crate) faults: Faults,
    pub(crate) random: Rng,
    pub(crate) now: u64,
    /// The packets of the last step, including the lost ones.
    pub(crate) sent: Vec<Packet<P::Message>>,
    pub(crate) longest_turn_ms: u64,
    /// The last step that the latest turn of each node occupies.
    busy_until: BTreeMap<NodeId, u64>,
    /// By time of arrival.
    in_flight: BTreeMap<u64, Vec<Packet<P::Message>>>,
}

impl<P: Process> Cluster<P> {
    /// Starts the [`VOTERS`].
    pub(crate) fn new(seed: u64, mut start: impl FnMut(NodeId) -> Result<P>) -> Result<Self> {
        let nodes = VOTERS.into_iter().map(|id| Ok((id, start(id)?)));
        Ok(Self {
            nodes: nodes.collect::<Result<_>>()?,
            faults: Faults::default(),
            random: Rng::with_seed(seed),
            now: 0,
            sent: Vec::new(),
            longest_turn_ms: 0,
            busy_until: BTreeMap::new(),
            in_flight: BTreeMap::new(),
        })
    }

    pub(crate) fn node(&mut self, id: NodeId) -> &mut P {
        self.nodes.get_mut(&id).expect("a running node")
    }

    pub(crate) fn crash(&mut self, id: NodeId) -> P {
        self.nodes.remove(&id).expect("a running node")
    }

    pub(crate) fn random_node(&mut self) -> NodeId {
        *self
            .random
            .choice(self.nodes.keys())
            .expect("a running node")
    }

    /// Makes the network lossy. Half of the time, it also partitions a node in one or both directions.
    pub(crate) fn randomize_faults(&mut self) {
        let victim = self.random_node();
        let kind = self.random.u8(0..8);
        self.faults = Faults {
            is_lossy: true,
            drop_to: (0..3).contains(&kind).then_some(victim),
            drop_from: (1..4).contains(&kind).then_some(victim),
        };
    }

    /// Advances the clock, and gives a turn to each node that has finished its last one. A node whose turn fails is removed.
    pub(crate) fn step(&mut self) -> Result<()> {
        self.now += TURN_MS;
        self.sent.clear();
        let mut arrived = self.in_flight.remove(&self.now).unwrap_or_default();
        let mut result = Ok(());
        for id in Vec::from_iter(self.nodes.keys().copied()) {
            let inbox = Vec::from_iter(arrived.extract_if(.., |packet| packet.to == id));
            if self.busy_until.get(&id) >= Some(&self.now) {
                let next = self.in_flight.entry(self.now + TURN_MS).or_default();
                next.splice(..0, inbox);
            } else if let Err(error) = self.turn(id, inbox) {
                self.crash(id);
                result = Err(format!("node {id} has stopped: {error}").into());
            }
        }
        result
    }

    /// Runs one turn of a node, whose packets leave when its work is done.
    fn turn(&mut self, id: NodeId, inbox: Vec<Packet<P::Message>>) -> Result<()> {
        let packets = inbox.len() as u64;
        let mut io = Io::new(self.now, id, self.random.fork(), inbox);
        let (result, ms) = work::measure(|| {
            work::charge(packets * work::PACKET_NS);
            self.node(id).turn(&mut io)
        });
        self.longest_turn_ms = self.longest_turn_ms.max(ms);
        let end = self.now + ms / TURN_MS * TURN_MS;
        self.busy_until.insert(id, end);
        for packet in io.finish() {
            self.transmit(&packet, end);
            self.sent.push(packet);
        }
        result
    }

    pub(crate) fn run(&mut self, ms: u64) -> Result<()> {
        self.run_with(ms, |_| {})
    }

    /// Like [`run`](Self::run), with a call before each step.
    pub(crate) fn run_with(&mut self, ms: u64, mut each: impl FnMut(&mut Self)) -> Result<()> {
        for _ in 0..ms / TURN_MS {
            each(self);
            self.step()?;
        }
        Ok(())
    }

    /// Runs until the condition holds, and returns how long that took. Fails after two minutes.
    #[track_caller]
    pub(crate) fn run_until(&mut self, mut is_done: impl FnMut(&mut Self) -> bool) -> Result<u64> {
        let start = self.now;
        while !is_done(self) {
            assert!(self.now - start < 120_000, "the cluster makes no progress");
            self.step()?;
        }
        Ok(self.now - start)
    }

    fn transmit(&mut self, packet: &Packet<P::Message>, departure: u64) {
        let Faults {
            is_lossy,
            drop_to,
            drop_from,
        } = self.faults;
        let is_partitioned = drop_to == Some(packet.to) || drop_from == Some(packet.from);
        if is_partitioned && packet.from != packet.to {
            return;
        }
        let copies = match self.random.u8(0..20) {
            0 if is_lossy => 0,
            1 if is_lossy => 2,
            _ => 1,
        };
        for _ in 0..copies {
            let max_turns = match self.random.u8(0..100) {
                0 if is_lossy => 200,
                _ if is_lossy => 3,
                _ => 1,
            };
            let arrival = departure + TURN_MS * self.random.u64(1..=max_turns);
            self.in_flight
                .entry(arrival)
                .or_default()
                .push(packet.clone());
        }
    }
}
