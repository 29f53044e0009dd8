//! [`Pair`]: replicas 1 and 2, and witness 3. The harness reuses its buffers, so it allocates nothing.

use raftbare::codec::{Limits, decode_message, encode_message};
use raftbare::replica::{Batch, Output, Outputs, Replica, ReplicaOptions};
use raftbare::witness::{Record, Witness};
use raftbare::{LogPosition, Message};
use raftbare_tests::values::{id, ids};

type Command = [u8; 8];
/// The receiver, and how many bytes of the buffer are used.
type Packet = (u64, usize, [u8; 256]);

/// Far more batches or round trips than any input needs, so that an endless exchange fails its test.
const MAX_ROUNDS: u32 = 1_000;

pub(crate) struct Pair {
    replicas: [Replica<Command>; 2],
    pub(crate) witness: Witness,
    /// Nodes that receive no packets.
    pub(crate) down: Vec<u64>,
    pub(crate) seen: Seen,
    spare: Vec<Packet>,
}

/// The outputs of both replicas.
#[derive(Default)]
pub(crate) struct Seen {
    in_flight: Vec<Packet>,
    /// The position in each call to the witness.
    pub(crate) positions: Vec<LogPosition>,
    /// Number of commands that were applied for their clients.
    pub(crate) writes: u64,
    pub(crate) reads: u64,
}

impl Seen {
    /// Checks that the witness gets no commands, no entries and no snapshots.
    fn execute(&mut self, outputs: Outputs<'_, Command>) {
        for output in outputs {
            match output {
                Output::Send(to, envelope) => {
                    let mut buffer = [0; 256];
                    let len = envelope
                        .encode(&mut buffer.as_mut_slice())
                        .expect("it fits");
                    self.in_flight.push((to.get(), len, buffer));
                    if to == id(3) {
                        self.record_call(&buffer[..len]);
                    }
                }
                Output::SendChunk(to, _) => assert_ne!(to, id(3), "a snapshot"),
                Output::Apply { ticket, .. } => self.writes += u64::from(ticket.is_some()),
                Output::ReadReady(_) => self.reads += 1,
                _ => {}
            }
        }
    }

    fn record_call(&mut self, bytes: &[u8]) {
        match decode_message(bytes, &Limits::default()).expect("a plain message") {
            Message::AppendEntriesCall { entries, .. } if entries.is_empty() => {
                self.positions.push(entries.prev_position());
            }
            Message::RequestVoteCall { .. } => {}
            other => panic!("the witness gets {other}"),
        }
    }
}

impl Pair {
    /// A cluster with synchronous storage and one with asynchronous storage, each with these voters and led by node 1.
    pub(crate) fn both(voters: &[u64]) -> [Self; 2] {
        [false, true].map(|is_asynchronous| {
            let mut options = ReplicaOptions::default();
            options.node.asynchronous_storage = is_asynchronous;
            options.keep_bytes = 0;
            let mut pair = Self {
                replicas: [1, 2].map(|node| Replica::start(id(node), options.clone())),
                witness: Witness::restart(id(3), Record::NEW),
                down: Vec::new(),
                seen: Seen::default(),
                spare: Vec::new(),
            };
            (1..=2).for_each(|node| pair.replica(node).set_witnesses([id(3)]));
            assert!(pair.replica(1).create_cluster(&ids(voters)));
            pair.settle();
            pair
        })
    }

    pub(crate) fn replica(&mut self, node: u64) -> &mut Replica<Command> {
        &mut self.replicas[node as usize - 1]
    }

    /// Takes the outputs of node 1 that need not wait for its store.
    pub(crate) fn take_outputs(&mut self) {
        self.seen.execute(self.replicas[0].outputs());
    }

    /// Reports a batch of node 1 as persisted, and executes the outputs.
    pub(crate) fn persist(&mut self, batch: Batch<Command>) {
        self.seen.execute(self.replicas[0].persisted(batch));
    }

    /// Stores all batches, and delivers nothing.
    pub(crate) fn store(&mut self) {
        for replica in &mut self.replicas {
            let mut rounds = 0;
            while let Some(batch) = replica.next_batch() {
                rounds += 1;
                assert!(rounds < MAX_ROUNDS, "the batches never end");
                self.seen.execute(replica.persisted(batch));
            }
        }
    }

    /// Runs all nodes and the network until nothing happens.
    pub(crate) fn settle(&mut self) {
        self.store();
        let mut rounds = 0;
        while !self.seen.in_flight.is_empty() {
            rounds += 1;
            assert!(rounds < MAX_ROUNDS, "the messages never end");
            std::mem::swap(&mut self.seen.in_flight, &mut self.spare);
            for (to, len, bytes) in self.spare.drain(..) {
                let bytes = &bytes[..len];
                match to {
                    _ if self.down.contains(&to) => {}
                    3 => self.seen.in_flight.extend(answer(&mut self.witness, bytes)),
                    _ => (self.replicas[to as usize - 1].receive(bytes)).expect("an envelope"),
                }
            }
            self.store();
        }
    }

    /// Fires the node's timer `count` times, and settles after each.
    pub(crate) fn fire_timer(&mut self, node: u64, count: u64) {
        for _ in 0..count {
            self.replica(node).handle_timeout();
            self.settle();
        }
    }

    pub(crate) fn propose(&mut self, node: u64) -> LogPosition {
        let ticket = self.replica(node).propose([7; 8]);
        ticket.expect("it leads").position()
    }

    /// Takes node 2 down, and waits until the leader uses the witness for its quorum.
    pub(crate) fn lose_follower(&mut self) {
        self.down.push(2);
        self.fire_timer(1, 12);
        self.seen.positions.clear();
    }
}

fn answer(witness: &mut Witness, bytes: &[u8]) -> Option<Packet> {
    let call = decode_message(bytes, &Limits::default()).expect("a plain message");
    let to = call.from().get();
    let mut buffer = [0; 256];
    let reply = witness.handle_message(call).reply?;
    let len = encode_message(&reply, &mut buffer.as_mut_slice()).expect("it fits");
    Some((to, len, buffer))
}
