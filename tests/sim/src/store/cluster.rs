//! [`Cluster`]: three replicas that a scenario drives step by step. One of them has the user's store.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Display;
use core::mem::take;

use raftbare::replica::{Output, Payload, Refusal, Replica, ReplicaOptions};
use raftbare::{NodeId, NodeOptions};

use super::model::snapshot_bytes;
use super::subject::StoreUnderTest;
use crate::random::Random;

/// The node with the user's store. The other two never restart, so they need no store.
pub(super) const TESTED: NodeId = NodeId::new(1);
pub(super) const SECOND: NodeId = NodeId::new(2);
pub(super) const THIRD: NodeId = NodeId::new(3);
pub(super) const NODES: [NodeId; 3] = [TESTED, SECOND, THIRD];

/// The most entries that one message carries.
pub(super) const CALL_ENTRIES: usize = 4;

/// A snapshot has 30 to 50 bytes, so each has a first, a middle and a last chunk.
pub(super) const CHUNK_BYTES: usize = 12;

/// An error is a sentence about the user's store.
pub(super) type Outcome = Result<(), String>;

/// When the tested node restarts, besides at the end.
pub(super) enum Restarts {
    /// Once, after the write with this number.
    AfterWrite(usize),
    /// After about every fifth write.
    AtRandom(Random),
}

/// The tested node can restart at any write. So a step such as an election can miss its goal, which is not an error: the
/// runs with a later restart reach it.
pub(super) struct Cluster<'c, 'a, 'f, S, P, E> {
    subject: &'c mut StoreUnderTest<'a, 'f, S, P, E>,
    restarts: Restarts,
    replicas: [Replica<P>; 3],
    in_flight: Vec<Packet>,
    /// The node that no packet leaves or reaches.
    pub(super) isolated: Option<NodeId>,
    /// While this is set, the tested node takes no batch. Its inputs then add up to one batch with several parts.
    pub(super) is_store_busy: bool,
    proposed: u64,
}

struct Packet {
    from: NodeId,
    to: NodeId,
    bytes: Vec<u8>,
}

fn options(id: NodeId) -> ReplicaOptions {
    let mut options = ReplicaOptions::default();
    // Without stable leadership, a scenario can start an election at any time.
    options.node = NodeOptions::default();
    options.max_call_entries = CALL_ENTRIES;
    options.max_calls_in_flight = 1;
    // The user's commands can have any length.
    options.max_call_bytes = 1 << 30;
    // A node that lags needs the snapshot, and stores each chunk in a batch of its own.
    options.keep_bytes = 0;
    options.chunk_bytes = CHUNK_BYTES;
    options.max_snapshot_bytes_in_flight = CHUNK_BYTES;
    if id == TESTED {
        // The store may be a small flash memory.
        options.max_log = 24;
    }
    options
}

fn slot(id: NodeId) -> usize {
    id.get() as usize - 1
}

impl<'c, 'a, 'f, S, P: Payload, E: Display> Cluster<'c, 'a, 'f, S, P, E> {
    /// Plays a scenario on a new store, with these restarts, and another at the end.
    pub(super) fn run(
        subject: &'c mut StoreUnderTest<'a, 'f, S, P, E>,
        restarts: Restarts,
        play: impl FnOnce(&mut Self) -> Outcome,
    ) -> Outcome {
        let mut cluster = Self {
            subject,
            restarts,
            is_store_busy: false,
            replicas: NODES.map(|id| Replica::start(id, options(id))),
            in_flight: Vec::new(),
            isolated: None,
            proposed: 0,
        };
        cluster.restart()?;
        play(&mut cluster)?;
        cluster.restart()
    }

    pub(super) fn replica(&mut self, id: NodeId) -> &mut Replica<P> {
        &mut self.replicas[slot(id)]
    }

    pub(super) fn bootstrap(&mut self, leader: NodeId) -> Outcome {
        // A restart can lose the first attempt. Otherwise the second attempt does nothing.
        for _ in 0..2 {
            self.replica(leader).create_cluster(&NODES);
            self.settle()?;
        }
        self.elect(leader)
    }

    pub(super) fn elect(&mut self, id: NodeId) -> Outcome {
        // A node whose term is behind needs several attempts.
        for _ in 0..3 {
            if !self.replica(id).node().role().is_leader() {
                self.time_out(id)?;
            }
        }
        Ok(())
    }

    pub(super) fn time_out(&mut self, id: NodeId) -> Outcome {
        self.replica(id).handle_timeout();
        self.settle()
    }

    /// Lets the leader send enough heartbeats to repeat a lost message or chunk.
    pub(super) fn catch_up(&mut self, leader: NodeId) -> Outcome {
        for _ in 0..20 {
            if self.replica(leader).node().role().is_leader() {
                self.time_out(leader)?;
            }
        }
        Ok(())
    }

    /// Proposes commands, and sends nothing yet.
    pub(super) fn propose(&mut self, leader: NodeId, count: usize) -> Outcome {
        for _ in 0..count {
            self.proposed += 1;
            let command = self.subject.command(self.proposed);
            match self
                .replica(leader)
                .propose(command)
                .map_err(|refused| refused.reason)
            {
                Ok(_) | Err(Refusal::NotLeader(_) | Refusal::LogFull) => {}
                Err(reason) => return Err(format!("a command was refused: {reason}")),
            }
        }
        Ok(())
    }

    pub(super) fn replicate(&mut self, leader: NodeId, count: usize) -> Outcome {
        self.propose(leader, count)?;
        self.settle()
    }

    pub(super) fn compact(&mut self, id: NodeId) -> Outcome {
        self.take_snapshot(id)?;
        self.settle()
    }

    /// Takes a snapshot or sets a marker, and does not store the batch that names it yet.
    pub(super) fn take_snapshot(&mut self, id: NodeId) -> Outcome {
        if id == TESTED && self.subject.is_on_disk() {
            self.set_marker()
        } else {
            self.copy_state(id)
        }
    }

    fn set_marker(&mut self) -> Outcome {
        let replica = self.replica(TESTED);
        let applied = replica.applied();
        if applied == replica.node().log().snapshot_position().index {
            return Ok(());
        }
        self.subject.sync_state(applied)?;
        if self.is_restart_due() {
            return self.restart();
        }
        self.replica(TESTED).compact_log(applied);
        Ok(())
    }

    fn copy_state(&mut self, id: NodeId) -> Outcome {
        let Some(mut snapshot) = self.replica(id).begin_snapshot() else {
            return Ok(());
        };
        let bytes = snapshot_bytes(snapshot.position().index);
        snapshot.write(&bytes);
        if id == TESTED {
            self.subject.write_snapshot(snapshot.position(), &bytes)?;
            if self.is_restart_due() {
                return self.restart();
            }
        }
        self.replica(id).finish_snapshot(snapshot);
        Ok(())
    }

    /// Runs all nodes until no packet is left.
    pub(super) fn settle(&mut self) -> Outcome {
        while self.exchange()? {}
        Ok(())
    }

    /// Lets each node store and send, and delivers the packets. Returns whether there were any.
    pub(super) fn exchange(&mut self) -> Result<bool, String> {
        for id in NODES {
            if id != TESTED || !self.is_store_busy {
                self.store_and_send(id)?;
            }
        }
        let packets = take(&mut self.in_flight);
        for packet in &packets {
            if self.isolated != Some(packet.from) && self.isolated != Some(packet.to) {
                let received = self.replica(packet.to).receive(&packet.bytes);
                received.expect("all nodes have the same limits");
            }
        }
        Ok(!packets.is_empty())
    }

    fn store_and_send(&mut self, id: NodeId) -> Outcome {
        while let Some(batch) = self.replica(id).next_batch() {
            let current_snapshot = batch.snapshot().cloned();
            if id == TESTED {
                self.subject.save(&batch)?;
                // A runtime loads or sends the snapshot without a restart, too.
                if let Some(snapshot) = &current_snapshot {
                    self.subject.check_snapshot(snapshot)?;
                }
                if !batch.is_empty() && self.is_restart_due() {
                    self.restart()?;
                    continue;
                }
            }
            let outputs = self.replicas[slot(id)].persisted(batch);
            self.in_flight
                .extend(outputs.filter_map(|output| packet(id, output)));
            if self.replica(id).wants_copy() {
                self.copy_state(id)?;
            }
        }
        Ok(())
    }

    /// Call this once after each write.
    fn is_restart_due(&mut self) -> bool {
        match &mut self.restarts {
            Restarts::AfterWrite(number) => *number == self.subject.history().writes(),
            Restarts::AtRandom(random) => random.chance(200),
        }
    }

    fn restart(&mut self) -> Outcome {
        let stored = self.subject.restart()?;
        let start = stored.fitting_start();
        let replica = Replica::restart(TESTED, options(TESTED), stored, start);
        *self.replica(TESTED) =
            replica.expect("the comparison has restarted a replica from the same data");
        Ok(())
    }
}

/// Returns the packet that an output sends. The other outputs do not concern a store.
fn packet<P: Payload>(from: NodeId, output: Output<'_, P>) -> Option<Packet> {
    let mut bytes = Vec::new();
    let to = match output {
        Output::Send(to, envelope) => {
            envelope.encode(&mut bytes).expect("a Vec grows");
            to
        }
        Output::SendChunk(to, chunk) => {
            let snapshot = snapshot_bytes(chunk.snapshot().position().index);
            let part = &snapshot[chunk.offset() as usize..][..chunk.len()];
            chunk.encode(part, &mut bytes).expect("a Vec grows");
            to
        }
        _ => return None,
    };
    Some(Packet { from, to, bytes })
}
