//! With the limits of the firmware, every message of a replica fits into a frame.

use std::collections::VecDeque;

use raftbare::codec::encode_envelope;
use raftbare::replica::{Output, Replica};
use raftbare::{
    ClusterConfig, LogEntries, LogEntry, LogIndex, LogPosition, Message, MessageHeader,
    MessageSeqNo, NodeId, Term,
};
use raftbare_embedded::app::{MAX_COMMAND, MAX_SNAPSHOT, Payload};
use raftbare_embedded::link::frame::MAX_WIRE;
use raftbare_embedded::link::{Frame, Kind, MAX_PAYLOAD};
use raftbare_embedded::node::OPTIONS;

/// Seven voters, the most that a cluster is founded with, under the highest addresses and generations.
const IDS: [u64; 7] = [249, 250, 251, 252, 253, 254, 255];

/// The bytes before each message: the cluster ID, and the generations of both ends.
const STAMP: [u8; 6] = [0x5f, 0xff, 0xff, 0xff, 0xff, 0x1f];

/// A write of a service: a tag, four numbers, and the longest command with its length.
const LONGEST_ENTRY: usize = 1 + 4 * 10 + 1 + 64;

struct World {
    replicas: Vec<Replica<Payload>>,
    mail: VecDeque<(u64, Vec<u8>)>,
    longest: usize,
    /// Bytes of all frames, if each goes by one wire.
    on_the_wire: usize,
    chunks: usize,
    snapshot: Vec<u8>,
}

/// How long a frame with this payload is on the wire.
fn wire_len(payload: &[u8]) -> usize {
    let frame = Frame {
        to: 1,
        from: 2,
        hops_left: 6,
        kind: Kind::Raft,
        number: 0x0101,
        payload: heapless::Vec::from_slice(&[&STAMP, payload].concat()).expect("it fits"),
    };
    assert_eq!(frame.message(), payload);
    frame.encode(&mut [0; MAX_WIRE])
}

impl World {
    fn new(ids: &[u64]) -> Self {
        let ids = ids.iter().map(|&id| NodeId::new(id));
        Self {
            replicas: ids.map(|id| Replica::start(id, OPTIONS)).collect(),
            mail: VecDeque::new(),
            longest: 0,
            on_the_wire: 0,
            chunks: 0,
            snapshot: vec![1; MAX_SNAPSHOT],
        }
    }

    fn replica(&mut self, id: u64) -> &mut Replica<Payload> {
        let mut replicas = self.replicas.iter_mut();
        let found = replicas.find(|it| it.node().id().get() == id);
        found.expect("a member")
    }

    /// Stores, sends and delivers until nothing is left to do; what is for `lost` gets lost.
    fn settle(&mut self, lost: Option<u64>) {
        loop {
            for replica in &mut self.replicas {
                while let Some(batch) = replica.next_batch() {
                    for output in replica.persisted(batch) {
                        let mut buffer = [0; MAX_PAYLOAD];
                        let mut rest = buffer.as_mut_slice();
                        let (to, len) = match output {
                            Output::Send(to, envelope) => {
                                (to, envelope.encode(&mut rest).expect("it fits"))
                            }
                            Output::SendChunk(to, chunk) => {
                                let start = chunk.offset() as usize;
                                let bytes = &self.snapshot[start..start + chunk.len()];
                                self.chunks += 1;
                                (to, chunk.encode(bytes, &mut rest).expect("it fits"))
                            }
                            _ => continue,
                        };
                        self.longest = self.longest.max(len);
                        self.on_the_wire += wire_len(&buffer[..len]);
                        self.mail.push_back((to.get(), buffer[..len].to_vec()));
                    }
                }
            }
            let Some((to, bytes)) = self.mail.pop_front() else {
                return;
            };
            if Some(to) != lost {
                self.replica(to).receive(&bytes).expect("within the limits");
            }
        }
    }
}

#[test]
fn the_longest_calls_and_chunks_fit_into_frames() {
    let ids = IDS.map(NodeId::new);
    let mut world = World::new(&IDS);
    world.replica(249).create_cluster(&ids);
    world.settle(Some(255));
    let payload = Payload::from_slice(&[0xff; MAX_COMMAND]).expect("it fits");
    // As many as the log has room for.
    for round in 0..11 {
        let leader = world.replica(249);
        assert!(leader.node().role().is_leader());
        for _ in 0..3 {
            leader.propose(payload.clone()).expect("there is room");
            leader
                .propose(Payload::new())
                .expect("there is room for a short one");
        }
        let config: ClusterConfig = leader.node().config().clone();
        let next = match round % 2 {
            0 => config.to_joint_consensus(&[], &[NodeId::new(254)]),
            _ => config.to_joint_consensus(&[NodeId::new(254)], &[]),
        };
        leader.propose_config(next).expect("it follows");
        world.settle(Some(255));
    }
    // The last one has missed all, and gets first a snapshot, then the rest.
    let snapshot = world.snapshot.clone();
    let leader = world.replica(249);
    let mut new = leader.begin_snapshot().expect("there is something to take");
    new.write(&snapshot);
    assert!(leader.finish_snapshot(new));
    leader.propose(payload).expect("there is room");
    for _ in 0..100 {
        world.replica(249).handle_timeout();
        world.settle(None);
    }
    assert!(world.chunks >= MAX_SNAPSHOT / 160);
    let last = world.replica(249).node().log().last_position();
    assert_eq!(world.replica(255).node().log().last_position(), last);
    println!("{} of {MAX_PAYLOAD} bytes", world.longest);
    assert!(world.longest > 150, "{} bytes", world.longest);
}

/// No run reaches these numbers: each election and each entry takes a write to the flash.
#[test]
fn a_call_full_of_configurations_and_commands_leaves_room_for_the_stamp() {
    let term = Term::new(u32::MAX.into());
    let mut seven = ClusterConfig::new();
    seven.voters.extend(IDS.map(NodeId::new));
    let joint = seven.to_joint_consensus(&[NodeId::new(248)], &[]);
    seven.non_voters.insert(NodeId::new(248));
    for commands in 1..=OPTIONS.max_call_entries {
        // A joint configuration never follows another.
        let configs = [joint.clone(), seven.clone()].map(LogEntry::ClusterConfig);
        let entries = vec![LogEntry::Command; commands]
            .into_iter()
            .chain(configs.into_iter().cycle());
        let prev = LogPosition {
            term: Term::new(1),
            index: LogIndex::new(1 << 40),
        };
        let call = Message::AppendEntriesCall {
            header: MessageHeader {
                from: NodeId::new(255),
                term,
                seqno: MessageSeqNo::new(1 << 48),
            },
            commit_index: LogIndex::ZERO,
            entries: LogEntries::from_iter(prev, entries.take(OPTIONS.max_call_entries)),
        };
        let each = OPTIONS
            .max_call_bytes
            .div_ceil(commands)
            .min(LONGEST_ENTRY.max(MAX_COMMAND));
        let payloads = vec![vec![0xff; each]; commands];
        let len = encode_envelope(&call, payloads, &mut Vec::new()).unwrap();
        println!("{len} bytes with {commands} commands");
        assert!(STAMP.len() + len <= MAX_PAYLOAD, "{len} bytes");
    }
}

/// The numbers of bytes on the wires of three nodes, as in `docs/reference/performance.md`.
#[test]
fn heartbeats_and_commits_are_short() {
    let mut world = World::new(&[1, 2, 3]);
    world.replica(1).create_cluster(&[1, 2, 3].map(NodeId::new));
    world.settle(None);
    let mut count = |act: &dyn Fn(&mut Replica<Payload>)| {
        let before = world.on_the_wire;
        act(world.replica(1));
        world.settle(None);
        world.on_the_wire - before
    };
    let beat = |leader: &mut Replica<Payload>| leader.handle_timeout();
    count(&beat);
    let heartbeat = count(&beat);
    let command = Payload::from_slice(b"\x06colourgreen").expect("it fits");
    let commit = count(&|leader| {
        leader.propose(command.clone()).expect("there is room");
    });
    println!("{heartbeat} bytes for a heartbeat, {commit} for a commit of 12 bytes");
    assert!(heartbeat <= 110, "{heartbeat} bytes");
    assert!(commit <= 140, "{commit} bytes");
}
