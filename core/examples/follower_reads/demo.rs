//! The recipe in the loop of a counter.

use std::collections::BTreeMap;

use raftbare::NodeId;
use raftbare::replica::{ReplicaOptions, Start};

use super::recipe::{FollowerReads, Outgoing, ReadMessage};
use crate::simulation::Result;
use crate::simulation::cluster::{Cluster, Faults, VOTERS};
use crate::simulation::counter::Counter;
use crate::simulation::io::{Io, Process};

#[derive(Clone)]
pub(super) enum Message {
    Raft(Vec<u8>),
    Read(ReadMessage),
}

pub(super) struct Query {
    /// The highest value that any client had seen when the read began.
    pub(super) at_least: u64,
}

pub(super) struct Server {
    pub(super) counter: Counter,
    pub(super) reads: FollowerReads<Query>,
    pub(super) answers: Vec<u64>,
}

impl Server {
    pub(super) fn start(
        id: NodeId,
        boot: u64,
        table: BTreeMap<u64, Vec<u8>>,
        start: Start,
    ) -> Result<Self> {
        Ok(Self {
            counter: Counter::start(id, ReplicaOptions::default(), table, start)?,
            reads: FollowerReads::new(boot),
            answers: Vec::new(),
        })
    }
}

impl Process for Server {
    type Message = Message;

    fn turn(&mut self, io: &mut Io<Message>) -> Result<()> {
        let Self { counter, reads, .. } = self;
        for packet in io.receive() {
            match packet.message {
                Message::Raft(envelope) => counter.replica.receive(&envelope)?,
                Message::Read(message) => reads.receive(&mut counter.replica, packet.from, message),
            }
        }
        counter.advance(io, Message::Raft)?;
        for ticket in counter.ready_reads.drain(..) {
            if let Some(Outgoing { to, message }) = reads.on_read_ready(ticket) {
                io.send(to, Message::Read(message));
            }
        }
        for ticket in counter.lost_reads.drain(..) {
            reads.on_read_lost(ticket);
        }
        if let Some(Outgoing { to, message }) = reads.next_request(&counter.replica, io.now) {
            io.send(to, Message::Read(message));
        }
        while let Some(query) = reads.next_ready(counter.replica.state_index()) {
            assert!(counter.value >= query.at_least, "a stale read");
            self.answers.push(counter.value);
        }
        Ok(())
    }
}

pub(crate) fn run() -> Result<()> {
    let [leader, _, follower] = VOTERS;
    let mut cluster = Cluster::new(1, |id| Server::start(id, 0, BTreeMap::new(), Start::First))?;
    cluster.run(200)?;

    cluster.faults = Faults::isolating(follower);
    cluster.node(leader).counter.replica.propose([])?;
    cluster.run_until(|cluster| cluster.node(leader).counter.acknowledged == 1)?;
    let stale = cluster.node(follower).counter.value;
    println!("The leader has counted to 1. Node {follower} is partitioned, and still has {stale}.");

    let queued = cluster.node(follower).reads.read(Query { at_least: 1 });
    assert!(queued.is_ok());
    cluster.run(1_000)?;
    assert!(cluster.node(follower).answers.is_empty());
    println!("A read at node {follower} waits.");

    cluster.faults = Faults::default();
    let ms = cluster.run_until(|cluster| cluster.node(follower).answers == [1])?;
    println!("{ms} ms after the partition has healed, the read returns 1.");
    Ok(())
}
