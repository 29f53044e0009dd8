//! Replicas in memory, with a network that the test steps by hand. All outputs are checked.

use std::collections::{BTreeMap, BTreeSet};

use raftbare::replica::{Batch, Payload, Replica, ReplicaOptions, Ticket};
use raftbare::{ClusterConfig, LogIndex, LogPosition, Message, NodeOptions};
use raftbare_tests::values::{id, ids};

use crate::checks::encode_state;
use crate::store::Store;

/// An envelope in flight.
#[derive(Clone, Debug)]
pub(crate) struct Packet {
    pub(crate) from: u64,
    pub(crate) to: u64,
    pub(crate) bytes: Vec<u8>,
    /// The message, or a description of a snapshot chunk or its reply.
    pub(crate) text: String,
    pub(crate) message: Option<Message>,
}

/// A replica with its store and its state machine.
pub(crate) struct Member<P> {
    pub(crate) replica: Replica<P>,
    pub(crate) store: Store,
    /// The batch that was taken from the replica and is not persisted yet.
    pub(crate) pending_batch: Option<Batch<P>>,
    /// The state machine: a list of the applied payloads.
    pub(crate) state: Vec<Vec<u8>>,
    pub(crate) applied: LogIndex,
    /// The outputs other than messages and timers, as text, since the last `take_events`.
    pub(crate) events: Vec<String>,
    /// The proposals that have no outcome yet.
    pub(crate) waiting: BTreeSet<LogPosition>,
}

pub(crate) struct Cluster<P = Vec<u8>> {
    pub(crate) members: BTreeMap<u64, Member<P>>,
    pub(crate) in_flight: Vec<Packet>,
    /// Nodes whose packets are dropped in both directions, and which `settle` does not run.
    pub(crate) isolated: BTreeSet<u64>,
    pub(crate) options: ReplicaOptions,
    /// The proposals by position, also from before restarts.
    pub(crate) proposed: BTreeMap<LogPosition, Vec<u8>>,
    /// The position that was applied at each index, by any node.
    pub(crate) committed: BTreeMap<LogIndex, LogPosition>,
}

impl<P: Payload + std::fmt::Debug> Cluster<P> {
    /// Nodes 1 to `n`, just started.
    pub(crate) fn new(n: u64, options: &ReplicaOptions) -> Self {
        let mut cluster = Self {
            members: BTreeMap::new(),
            in_flight: Vec::new(),
            isolated: BTreeSet::new(),
            options: options.clone(),
            proposed: BTreeMap::new(),
            committed: BTreeMap::new(),
        };
        (1..=n).for_each(|id| cluster.add(id));
        cluster
    }

    /// An idle cluster of nodes 1 to `n`, led by node 1.
    pub(crate) fn bootstrapped(n: u64, options: &ReplicaOptions) -> Self {
        let mut cluster = Self::new(n, options);
        let voters: Vec<_> = (1..=n).collect();
        assert!(cluster.replica(1).create_cluster(&ids(&voters)));
        cluster.settle();
        cluster.fire_timer(1);
        for member in cluster.members.values_mut() {
            member.events.clear();
        }
        cluster
    }

    pub(crate) fn add(&mut self, node: u64) {
        let member = Member {
            replica: Replica::start(id(node), self.options.clone()),
            store: Store::default(),
            pending_batch: None,
            state: Vec::new(),
            applied: LogIndex::ZERO,
            events: Vec::new(),
            waiting: BTreeSet::new(),
        };
        self.members.insert(node, member);
    }

    pub(crate) fn member(&mut self, node: u64) -> &mut Member<P> {
        self.members.get_mut(&node).expect("a member")
    }

    pub(crate) fn replica(&mut self, node: u64) -> &mut Replica<P> {
        &mut self.member(node).replica
    }

    /// Proposes a command at this node. Panics if the node refuses.
    #[track_caller]
    pub(crate) fn propose(&mut self, node: u64, bytes: &[u8]) -> Ticket {
        let Ok(payload) = P::try_from(bytes) else {
            panic!("no payload: {bytes:?}");
        };
        let ticket = self
            .replica(node)
            .propose(payload)
            .map_err(|refused| refused.reason);
        let ticket = ticket.expect("the leader accepts proposals");
        self.record_proposal(node, ticket, bytes);
        ticket
    }

    /// Records an accepted proposal, so that the harness can check its payload and its outcome.
    pub(crate) fn record_proposal(&mut self, node: u64, ticket: Ticket, bytes: &[u8]) {
        let before = self.proposed.insert(ticket.position(), bytes.to_vec());
        assert_eq!(before, None, "a position is used once");
        self.member(node).waiting.insert(ticket.position());
        self.check_payloads(node);
    }

    /// Proposes a configuration at this node. Panics if the node refuses.
    #[track_caller]
    pub(crate) fn propose_config(&mut self, node: u64, config: ClusterConfig) -> Ticket {
        let ticket = self.replica(node).propose_config(config);
        let ticket = ticket.expect("the leader accepts configurations");
        self.member(node).waiting.insert(ticket.position());
        ticket
    }

    /// Takes and persists one batch. Returns the outputs, or `None` if there is no batch.
    #[track_caller]
    pub(crate) fn step(&mut self, node: u64) -> Option<Vec<String>> {
        self.take_batch(node).then(|| self.persist(node))
    }

    /// Persists batches until the node has none left. Returns the outputs.
    #[track_caller]
    pub(crate) fn run(&mut self, node: u64) -> Vec<String> {
        let mut all = Vec::new();
        for _ in 0..1_000 {
            match self.step(node) {
                Some(outputs) => all.extend(outputs),
                None => return all,
            }
        }
        panic!("batches without end from node {node}: {all:?}");
    }

    /// Delivers one envelope to this node.
    pub(crate) fn receive(&mut self, node: u64, bytes: &[u8]) {
        self.replica(node).receive(bytes).expect("an envelope");
        self.check_payloads(node);
    }

    /// Delivers all packets in flight, except those from or to an isolated node.
    pub(crate) fn deliver(&mut self) {
        for packet in std::mem::take(&mut self.in_flight) {
            let is_lost =
                self.isolated.contains(&packet.from) || self.isolated.contains(&packet.to);
            if !is_lost && self.members.contains_key(&packet.to) {
                self.receive(packet.to, &packet.bytes);
            }
        }
    }

    /// Runs all nodes and the network until the cluster is idle.
    #[track_caller]
    pub(crate) fn settle(&mut self) {
        for _ in 0..10_000 {
            let nodes: Vec<_> = self.members.keys().copied().collect();
            for node in nodes {
                if !self.isolated.contains(&node) {
                    self.run(node);
                }
            }
            if self.in_flight.is_empty() {
                return;
            }
            self.deliver();
        }
        panic!("messages without end: {:?}", self.in_flight);
    }

    /// Fires this node's timer and settles: a leader sends a heartbeat, a follower campaigns.
    #[track_caller]
    pub(crate) fn fire_timer(&mut self, node: u64) {
        self.replica(node).handle_timeout();
        self.settle();
    }

    /// Fires the leader's timer until it retransmits an unacknowledged chunk.
    pub(crate) fn wait_for_resend(&mut self, node: u64) {
        (0..9).for_each(|_| self.fire_timer(node));
    }

    /// Makes this node campaign, asserts that it wins, and sends its first heartbeat.
    #[track_caller]
    pub(crate) fn elect(&mut self, node: u64) {
        self.fire_timer(node);
        assert!(
            self.replica(node).node().role().is_leader(),
            "node {node} is not elected"
        );
        self.fire_timer(node);
    }

    /// Takes a snapshot of the current state. Returns the result of `finish_snapshot`.
    pub(crate) fn snapshot(&mut self, node: u64) -> bool {
        let member = self.member(node);
        let mut new = member
            .replica
            .begin_snapshot()
            .expect("there is something new");
        let bytes = encode_state(&member.state);
        new.write(&bytes);
        member.store.local_snapshots.insert(new.position(), bytes);
        let is_newest = member.replica.finish_snapshot(new);
        self.check_payloads(node);
        self.run(node);
        is_newest
    }

    /// Restarts the node from its store, with an empty state machine.
    pub(crate) fn crash(&mut self, node: u64) {
        let member = self.member(node);
        member.state.clear();
        member.applied = LogIndex::ZERO;
        self.restart(node);
    }

    /// Restarts the node from its store, and keeps its state machine, as if that were durable.
    pub(crate) fn restart(&mut self, node: u64) {
        let options = self.options.clone();
        let member = self.member(node);
        let stored = member.store.stored(member.applied);
        let start = stored.fitting_start();
        let restarted = Replica::restart(id(node), options, stored, start);
        member.replica = restarted.expect("the store is consistent");
        member.pending_batch = None;
        member.waiting.clear();
        self.check_payloads(node);
    }

    /// Returns the node's outputs since the last call, without messages and timers.
    pub(crate) fn take_events(&mut self, node: u64) -> Vec<String> {
        std::mem::take(&mut self.member(node).events)
    }
}

/// Options with short chunks, one in flight at a time, and with no entries kept before a snapshot, so that followers
/// need it.
pub(crate) fn options() -> ReplicaOptions {
    let mut options = ReplicaOptions::default();
    // Stable leadership is off, so that a test can elect any node. `stable.rs` tests the default.
    options.node = NodeOptions::default();
    options.chunk_bytes = 8;
    options.max_snapshot_bytes_in_flight = 8;
    options.keep_bytes = 0;
    options
}

/// The bytes of a message with these payloads.
pub(crate) fn envelope(message: &Message, payloads: &[&[u8]]) -> Vec<u8> {
    let mut bytes = Vec::new();
    raftbare::codec::encode_envelope(message, payloads, &mut bytes).expect("a Vec grows");
    bytes
}
