//! A cluster of raft-rs, with its own in-memory storage and protobuf.

use std::hint::black_box;
use std::mem::take;

use bytes::Bytes;
use protobuf::{CodedOutputStream, Message as _};
use raft::prelude::{Entry, Message, MessageType};
use raft::storage::MemStorage;
use raft::{Config, RawNode};

use crate::cluster::{Cluster, Commands, Counts, LOG_LEN, MESSAGE_BYTES, Machine, NODES};

const IDS: [u64; NODES] = [1, 2, 3];
const LEADER: usize = 0;

/// How a follower gets the commands of a message.
#[derive(PartialEq, Eq)]
pub(crate) enum Decoding {
    /// It copies them from a buffer that is reused.
    Copy,
    /// They point into a buffer that is allocated for the message.
    ZeroCopy,
}

struct Node {
    raw: RawNode<MemStorage>,
    machine: Machine,
    has_input: bool,
    compacted: u64,
}

struct Nodes {
    nodes: [Node; NODES],
    decoding: Decoding,
    in_flight: Vec<Message>,
    buffer: Vec<u8>,
    /// One read index serves all of these reads.
    waiting_reads: u64,
    counts: Counts,
}

pub(crate) fn start(decoding: Decoding) -> Box<dyn Cluster> {
    let logger = slog::Logger::root(slog::Discard, slog::o!());
    let node = |id| {
        let config = Config {
            id,
            // The commit index travels with the next message, as in `Replica`.
            skip_bcast_commit: true,
            max_size_per_msg: u64::MAX,
            ..Config::default()
        };
        let storage = MemStorage::new_with_conf_state((IDS, []));
        Node {
            raw: RawNode::new(&config, storage, &logger).expect("a valid configuration"),
            machine: Machine::default(),
            has_input: false,
            compacted: 0,
        }
    };
    let mut cluster = Nodes {
        nodes: IDS.map(node),
        decoding,
        in_flight: Vec::new(),
        buffer: vec![0; MESSAGE_BYTES],
        waiting_reads: 0,
        counts: Counts::default(),
    };
    cluster.nodes[LEADER].raw.campaign().expect("a voter");
    cluster.settle();
    Box::new(cluster)
}

/// Encodes without an allocation, which is the cheapest way in this version of protobuf.
fn encode<'a>(value: &impl protobuf::Message, buffer: &'a mut [u8]) -> &'a [u8] {
    let bytes = &mut buffer[..value.compute_size() as usize];
    value
        .write_to_with_cached_sizes(&mut CodedOutputStream::bytes(bytes))
        .expect("the computed size");
    bytes
}

impl Nodes {
    fn turn(&mut self, index: usize) {
        let Node {
            raw,
            machine,
            compacted,
            ..
        } = &mut self.nodes[index];
        while raw.has_ready() {
            let mut ready = raw.ready();
            if !ready.read_states().is_empty() {
                self.counts.responses += take(&mut self.waiting_reads);
            }
            let mut apply = |entries: &[Entry]| {
                // A leader begins with an empty entry.
                for entry in entries.iter().filter(|it| !it.data.is_empty()) {
                    machine.apply(&entry.data);
                    self.counts.responses += u64::from(index == LEADER);
                }
            };
            self.in_flight.extend(ready.take_messages());
            apply(ready.committed_entries());
            if !ready.entries().is_empty() {
                raw.store().wl().append(ready.entries()).expect("no gap");
            }
            for entry in ready.entries() {
                self.counts.stored_bytes += black_box(encode(entry, &mut self.buffer)).len();
            }
            if let Some(state) = ready.hs() {
                raw.store().wl().set_hardstate(state.clone());
            }
            self.in_flight.extend(ready.take_persisted_messages());
            let mut light = raw.advance_append(ready);
            self.in_flight.extend(light.take_messages());
            apply(light.committed_entries());
            raw.advance_apply();
        }
        if raw.raft.raft_log.applied >= *compacted + LOG_LEN {
            *compacted = raw.raft.raft_log.applied;
            raw.store()
                .wl()
                .compact(*compacted)
                .expect("applied entries");
        }
    }

    fn deliver(&mut self) {
        self.counts.messages += self.in_flight.len();
        for sent in &self.in_flight {
            let received = if self.decoding == Decoding::ZeroCopy && !sent.entries.is_empty() {
                let bytes = sent.write_to_bytes().expect("a vector grows");
                Message::parse_from_carllerche_bytes(&bytes.into())
            } else {
                Message::parse_from_bytes(encode(sent, &mut self.buffer))
            };
            let node = &mut self.nodes[sent.to as usize - 1];
            node.raw
                .step(received.expect("a valid encoding"))
                .expect("a valid message");
            node.has_input = true;
        }
        self.in_flight.clear();
    }

    fn settle(&mut self) {
        self.turn(LEADER);
        while !self.in_flight.is_empty() {
            self.deliver();
            for index in 0..NODES {
                if take(&mut self.nodes[index].has_input) {
                    self.turn(index);
                }
            }
        }
    }
}

impl Cluster for Nodes {
    fn write(&mut self, commands: &mut Commands, count: u64) {
        let entry = |_| Entry {
            data: Bytes::copy_from_slice(commands.next()),
            ..Entry::default()
        };
        // One proposal with all entries is much cheaper than `propose` for each.
        let proposal = Message {
            msg_type: MessageType::MsgPropose,
            from: IDS[LEADER],
            entries: (0..count).map(entry).collect(),
            ..Message::default()
        };
        self.nodes[LEADER].raw.step(proposal).expect("a leader");
        self.settle();
    }

    fn read(&mut self, count: u64) {
        self.waiting_reads = count;
        let unique = self.counts.responses.to_le_bytes();
        self.nodes[LEADER].raw.read_index(unique.into());
        self.settle();
    }

    fn heartbeat(&mut self) {
        self.nodes[LEADER].raw.ping();
        self.settle();
    }

    fn machine(&self, node: usize) -> &Machine {
        &self.nodes[node].machine
    }

    fn counts(&self) -> Counts {
        self.counts
    }
}
