//! Runs the [`PreferredLeader`] policy in the event loop of a replicated counter.

use std::collections::BTreeMap;

use raftbare::NodeId;
use raftbare::replica::{ReplicaOptions, Start};

use super::recipe::PreferredLeader;
use crate::simulation::Result;
use crate::simulation::cluster::{Cluster, VOTERS};
use crate::simulation::counter::Counter;
use crate::simulation::io::{Io, Process};

pub(super) const PREFERRED: NodeId = VOTERS[2];

pub(super) struct Server {
    pub(super) counter: Counter,
    policy: PreferredLeader,
    transfers: u32,
}

impl Server {
    pub(super) fn start(id: NodeId, disk: BTreeMap<u64, Vec<u8>>, start: Start) -> Result<Self> {
        Ok(Self {
            counter: Counter::start(id, ReplicaOptions::default(), disk, start)?,
            policy: PreferredLeader::new(PREFERRED),
            transfers: 0,
        })
    }
}

impl Process for Server {
    type Message = Vec<u8>;

    fn turn(&mut self, io: &mut Io<Vec<u8>>) -> Result<()> {
        let replica = &mut self.counter.replica;
        for packet in io.receive() {
            replica.receive(&packet.message)?;
            if self.policy.on_envelope(replica, packet.from) {
                self.transfers += 1;
            }
        }
        self.policy.check(replica, io.now);
        self.counter.advance(io, |envelope| envelope)
    }
}

/// Proposes a write, and returns the node that has accepted it.
pub(super) fn write(cluster: &mut Cluster<Server>) -> Option<NodeId> {
    let mut nodes = cluster.nodes.iter_mut();
    nodes.find_map(|(&id, server)| server.counter.replica.propose([]).is_ok().then_some(id))
}

/// Number of transfers that the running nodes have begun.
pub(super) fn transfers(cluster: &Cluster<Server>) -> u32 {
    cluster.nodes.values().map(|server| server.transfers).sum()
}

pub(crate) fn run() -> Result<()> {
    let mut cluster = Cluster::new(1, |id| Server::start(id, BTreeMap::new(), Start::First))?;
    let ms = cluster.run_until(|cluster| write(cluster) == Some(PREFERRED))?;
    println!("Node 1 creates the cluster. Node {PREFERRED} is preferred, and leads after {ms} ms.");
    cluster.run(120_000)?;

    let disk = cluster.crash(PREFERRED).counter.table;
    let ms = cluster.run_until(|cluster| write(cluster).is_some())?;
    println!("Node {PREFERRED} crashes. Another node leads after {ms} ms.");
    cluster.run(10_000)?;

    cluster
        .nodes
        .insert(PREFERRED, Server::start(PREFERRED, disk, Start::Later)?);
    let ms = cluster.run_until(|cluster| write(cluster) == Some(PREFERRED))?;
    println!("Node {PREFERRED} restarts, and leads again after {ms} ms.");
    println!("That took {} transfers in all.", transfers(&cluster));
    Ok(())
}
