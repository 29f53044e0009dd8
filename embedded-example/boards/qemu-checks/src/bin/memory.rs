//! Measures the memory of a leader of three nodes, with simulated followers. Fails if the leader exceeds its limits.
#![no_std]
#![no_main]

use core::mem::size_of;

use qemu_checks::{Heap, start};
use raftbare::codec::{self, Limits, decode_envelope};
use raftbare::replica::{Output, Replica, ReplicaOptions};
use raftbare::{Action, Message, MessageHeader, Node, NodeId};
use semihosting::{println, process};

/// The limit for the peak heap use of a leader of three, in bytes.
const MAX_NODE_HEAP: usize = 1280;
/// The limit for the heap use of a leading replica with a full log, in bytes. Its payloads take 3 kB of that.
const MAX_REPLICA_HEAP: usize = 5070;
const TOO_MUCH: &str = "too much heap. This limit only catches accidents, so a fix may raise it";
const VOTERS: [NodeId; 3] = [NodeId::new(1), NodeId::new(2), NodeId::new(3)];

#[cortex_m_rt::entry]
fn main() -> ! {
    start();
    measure_node();
    measure_replica();
    process::exit(0)
}

fn measure_node() {
    println!("node: {} bytes, and on the heap:", size_of::<Node>());
    let before = Heap::begin();
    let mut node = Node::start(VOTERS[0]);
    node.create_cluster(&VOTERS);
    drain(&mut node);
    assert!(node.role().is_leader(), "it is elected");
    // The first heartbeat announces the commit index.
    node.heartbeat();
    drain(&mut node);
    let mut first = None;
    let mut done = 0;
    for commands in [0_u64, 100, 10_000] {
        let allocations = Heap::now().allocations;
        for _ in done..commands {
            assert!(!node.propose_command().is_invalid(), "it takes it");
            drain(&mut node);
        }
        done = commands;
        assert_eq!(node.commit_index(), node.log().last_position().index);
        let heap = Heap::since(before);
        let new = Heap::now().allocations - allocations;
        println!(
            "after {commands} commands: {} bytes, {} at most so far, {new} allocations for them",
            heap.live, heap.peak
        );
        assert_eq!(new, 0, "a command takes no memory");
        assert!(heap.peak <= MAX_NODE_HEAP, "{TOO_MUCH}");
        let sizes = (heap.live, heap.peak);
        assert_eq!(*first.get_or_insert(sizes), sizes, "it stays the same");
    }
}

/// Executes all actions. The two followers grant every vote and acknowledge every entry.
fn drain(node: &mut Node) {
    while let Some(action) = node.actions_mut().next() {
        match action {
            Action::BroadcastMessage(message) => {
                for &from in &VOTERS[1..] {
                    node.handle_message(reply(from, &message).expect("it is a call"));
                }
            }
            Action::SendMessage(from, message) => {
                node.handle_message(reply(from, &message).expect("it is a call"));
            }
            _ => {}
        }
    }
}

/// The reply of a node that agrees to everything.
fn reply(from: NodeId, call: &Message) -> Option<Message> {
    let header = MessageHeader {
        from,
        term: call.term(),
        seqno: call.seqno(),
    };
    match call {
        Message::RequestVoteCall { .. } => Some(Message::RequestVoteReply {
            header,
            vote_granted: true,
        }),
        Message::AppendEntriesCall { entries, .. } => Some(Message::AppendEntriesReply {
            header,
            last_position: entries.last_position(),
        }),
        _ => None,
    }
}

/// A command of 16 bytes, with room for 24.
type Payload = heapless::Vec<u8, 24>;

fn measure_replica() {
    let options = ReplicaOptions::small();
    println!(
        "replica with the small options and payloads of {} bytes: {} bytes, and on the heap:",
        size_of::<Payload>(),
        size_of::<Replica<Payload>>()
    );
    let limits = options.limits;
    let mut meter = Meter::default();
    let mut replica = meter.of(|| {
        let mut replica = Replica::<Payload>::start(VOTERS[0], options);
        replica.create_cluster(&VOTERS);
        replica
    });
    run(&mut replica, &mut meter, &limits);
    assert!(replica.node().role().is_leader(), "it is elected");
    let mut done = 0;
    for commands in [0_u64, 100, 1000, 10_000] {
        let mut for_commands = 0;
        let mut for_snapshots = 0;
        for _ in done..commands {
            let before = meter.allocations;
            meter.of(|| {
                let payload = Payload::from_slice(&[7; 16]).expect("it fits");
                replica.propose(payload).expect("it takes it");
            });
            let has_snapshot = run(&mut replica, &mut meter, &limits);
            match has_snapshot {
                true => for_snapshots += meter.allocations - before,
                false => for_commands += meter.allocations - before,
            }
        }
        done = commands;
        println!(
            "after {commands} commands: {} bytes, {} at most so far, {for_commands} allocations for them, \
             {for_snapshots} for snapshots",
            meter.live, meter.peak
        );
        // The log grows until the first snapshot.
        if commands > 100 {
            assert_eq!(for_commands, 0, "a command takes no memory");
        }
        assert!(meter.live <= MAX_REPLICA_HEAP, "{TOO_MUCH}");
    }
}

/// Processes all batches and their outputs, and takes a snapshot when one is due. Returns whether it took one.
fn run(replica: &mut Replica<Payload>, meter: &mut Meter, limits: &Limits) -> bool {
    let mut has_snapshot = false;
    let mut calls: heapless::Vec<(NodeId, heapless::Vec<u8, 256>), 8> = heapless::Vec::new();
    while let Some(batch) = meter.of(|| replica.next_batch()) {
        calls.clear();
        meter.of(|| {
            for output in replica.persisted(batch) {
                if let Output::Send(to, envelope) = output {
                    let mut bytes = [0; 256];
                    let mut rest = bytes.as_mut_slice();
                    let len = envelope.encode(&mut rest).expect("it fits");
                    let bytes = heapless::Vec::from_slice(&bytes[..len]);
                    calls
                        .push((to, bytes.expect("it fits")))
                        .expect("there are few");
                }
            }
        });
        for (from, call) in &calls {
            let (call, _) = decode_envelope(call, limits).expect("it is an envelope");
            let answer = reply(*from, &call).expect("it is a call");
            let mut bytes = [0; 64];
            let mut rest = bytes.as_mut_slice();
            let len = codec::encode_message(&answer, &mut rest).expect("it fits");
            meter
                .of(|| replica.receive(&bytes[..len]))
                .expect("it can be read");
        }
        meter.of(|| {
            if replica.wants_snapshot()
                && let Some(mut new) = replica.begin_snapshot()
            {
                new.write(b"the state");
                has_snapshot = replica.finish_snapshot(new);
            }
        });
    }
    has_snapshot
}

/// Measures the memory that is allocated within certain calls.
#[derive(Default)]
struct Meter {
    live: usize,
    peak: usize,
    allocations: usize,
}

impl Meter {
    fn of<T>(&mut self, act: impl FnOnce() -> T) -> T {
        let before = Heap::begin();
        let result = act();
        let after = Heap::now();
        self.peak = self.peak.max(self.live + after.peak - before.live);
        self.live = self.live + after.live - before.live;
        self.allocations += after.allocations - before.allocations;
        result
    }
}
