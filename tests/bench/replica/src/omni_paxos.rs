//! A cluster of OmniPaxos, with its own in-memory storage and postcard.

use std::hint::black_box;
use std::mem::take;
use std::sync::Arc;

use omnipaxos::messages::Message;
use omnipaxos::messages::sequence_paxos::PaxosMsg;
use omnipaxos::storage::{Entry, NoSnapshot};
use omnipaxos::util::LogEntry;
use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig};
use omnipaxos_storage::memory_storage::MemoryStorage;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::cluster::{Cluster, Commands, Counts, LOG_LEN, MESSAGE_BYTES, Machine, NODES};
use crate::workload::{Request, Workload};

const IDS: [u64; NODES] = [1, 2, 3];

/// A command, or `None` for linearizable reads: the library has no read index.
///
/// The library clones its entries, so `Arc<[u8]>` is cheaper than `Vec<u8>`, and it allocates less than `Bytes`.
#[derive(Debug, Clone)]
struct Command(Option<Arc<[u8]>>);

impl Entry for Command {
    type Snapshot = NoSnapshot;
}

impl Serialize for Command {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(self.0.as_deref().unwrap_or_default())
    }
}

impl<'de> Deserialize<'de> for Command {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let bytes = <&[u8]>::deserialize(deserializer)?;
        Ok(Self((!bytes.is_empty()).then(|| bytes.into())))
    }
}

struct Node {
    paxos: OmniPaxos<Command, MemoryStorage<Command>>,
    machine: Machine,
    has_input: bool,
    applied: usize,
}

struct Nodes {
    nodes: [Node; NODES],
    leader: usize,
    in_flight: Vec<Message<Command>>,
    buffer: Vec<u8>,
    /// One entry serves all of these reads.
    waiting_reads: u64,
    counts: Counts,
}

pub(crate) fn start(workload: &Workload) -> Box<dyn Cluster> {
    let mut batch_sizes = [1; NODES];
    if let Request::Write { .. } = workload.request {
        // Only the leader needs to batch. Elections are deterministic, so a trial shows which node will lead.
        batch_sizes[Nodes::elect(batch_sizes).leader] = workload.batch as usize;
    }
    Box::new(Nodes::elect(batch_sizes))
}

fn encode<'a>(value: &impl Serialize, buffer: &'a mut [u8]) -> &'a [u8] {
    postcard::to_slice(value, buffer).expect("room for a batch")
}

impl Nodes {
    fn elect(batch_sizes: [usize; NODES]) -> Self {
        let node = |index: usize| {
            let cluster = ClusterConfig {
                configuration_id: 1,
                nodes: IDS.into(),
                flexible_quorum: None,
            };
            let server = ServerConfig {
                pid: IDS[index],
                batch_size: batch_sizes[index],
                election_tick_timeout: 1,
                buffer_size: 1024,
                ..ServerConfig::default()
            };
            let paxos = cluster.build_for_server(server, MemoryStorage::default());
            Node {
                paxos: paxos.expect("a valid configuration"),
                machine: Machine::default(),
                has_input: true,
                applied: 0,
            }
        };
        let mut cluster = Self {
            nodes: std::array::from_fn(node),
            leader: 0,
            in_flight: Vec::new(),
            buffer: vec![0; MESSAGE_BYTES],
            waiting_reads: 0,
            counts: Counts::default(),
        };
        cluster.settle();
        for _ in 0..6 {
            cluster.heartbeat();
        }
        let (leader, _) = cluster.nodes[0]
            .paxos
            .get_current_leader()
            .expect("a leader");
        cluster.leader = leader as usize - 1;
        cluster
    }

    fn turn(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        node.paxos.take_outgoing_messages(&mut self.in_flight);
        if node.paxos.get_decided_idx() == node.applied {
            return;
        }
        let entries = node
            .paxos
            .read_decided_suffix(node.applied)
            .expect("decided entries");
        node.applied += entries.len();
        for entry in &entries {
            match entry {
                LogEntry::Decided(Command(Some(command))) => {
                    node.machine.apply(command);
                    self.counts.responses += u64::from(index == self.leader);
                }
                // The leader is the first to decide.
                LogEntry::Decided(Command(None)) => {
                    self.counts.responses += take(&mut self.waiting_reads);
                }
                _ => panic!("an entry that no steady state has"),
            }
        }
    }

    fn deliver(&mut self) {
        self.counts.messages += self.in_flight.len();
        for sent in &self.in_flight {
            let received: Message<Command> =
                postcard::from_bytes(encode(sent, &mut self.buffer)).expect("a valid encoding");
            // The in-memory storage encodes nothing, so this stands in for the follower's disk.
            if let Message::SequencePaxos(message) = &received
                && let PaxosMsg::AcceptDecide(accept) = &message.msg
            {
                for entry in &accept.entries {
                    self.counts.stored_bytes += black_box(encode(entry, &mut self.buffer)).len();
                }
            }
            let node = &mut self.nodes[received.get_receiver() as usize - 1];
            node.paxos.handle_incoming(received);
            node.has_input = true;
        }
        self.in_flight.clear();
    }

    fn settle(&mut self) {
        loop {
            for index in 0..NODES {
                if take(&mut self.nodes[index].has_input) {
                    self.turn(index);
                }
            }
            if self.in_flight.is_empty() {
                return;
            }
            self.deliver();
        }
    }

    fn commit(&mut self, entries: impl IntoIterator<Item = Command>) {
        let leader = &mut self.nodes[self.leader];
        if leader.applied >= leader.paxos.get_compacted_idx() + LOG_LEN as usize {
            leader.paxos.trim(None).expect("all nodes have the entries");
        }
        for entry in entries {
            self.counts.stored_bytes += black_box(encode(&entry, &mut self.buffer)).len();
            leader.paxos.append(entry).expect("no reconfiguration");
        }
        leader.has_input = true;
        self.settle();
    }
}

impl Cluster for Nodes {
    fn write(&mut self, commands: &mut Commands, count: u64) {
        self.commit((0..count).map(|_| Command(Some(commands.next().into()))));
    }

    fn read(&mut self, count: u64) {
        self.waiting_reads = count;
        self.commit([Command(None)]);
    }

    fn heartbeat(&mut self) {
        for node in &mut self.nodes {
            node.paxos.tick();
            node.has_input = true;
        }
        self.settle();
    }

    fn machine(&self, node: usize) -> &Machine {
        &self.nodes[node].machine
    }

    fn counts(&self) -> Counts {
        self.counts
    }
}
