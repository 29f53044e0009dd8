//! Three nodes import the same rows into temporary files. A fourth node joins under writes.

use std::path::Path;

use raftbare::NodeId;
use raftbare::replica::{Replica, ReplicaOptions, Snapshot, Start};
use redb::Database;

use super::log::Log;
use super::recipe::{self, Server};
use super::state::{State, append};
use crate::simulation::Result;
use crate::simulation::cluster::{Cluster, VOTERS};

pub(super) const NEW_NODE: NodeId = NodeId::new(4);
pub(super) const ROWS: u64 = 2_000;
pub(super) const ROW_BYTES: usize = 3_900;

/// Compacts so often that a small state behaves like a large one.
pub(super) fn options() -> ReplicaOptions {
    let mut options = recipe::options();
    options.snapshot_after = 10;
    options.keep_bytes = 0;
    options.catch_up_bytes = 100_000;
    options.max_snapshot_bytes_in_flight = 128 << 10;
    options
}

/// The first start of a node.
pub(super) fn start(id: NodeId, log: Database, state: Database, rows: u64) -> Result<Server> {
    let state = State::new(state)?;
    if VOTERS.contains(&id) {
        state.import((0..rows).map(|key| append(key, &[key as u8; ROW_BYTES])))?;
    }
    Server::open(id, options(), &VOTERS, Log::open(log)?, state, Start::First)
}

pub(super) fn restart(id: NodeId, log: Database, state: Database) -> Result<Server> {
    Server::open(
        id,
        options(),
        &VOTERS,
        Log::open(log)?,
        State::new(state)?,
        Start::Later,
    )
}

fn file(directory: &Path, name: &str, id: NodeId) -> Result<Database> {
    let path = directory.join(format!("{name}-{id}.redb"));
    Ok(Database::builder().set_cache_size(128 << 10).create(path)?)
}

fn start_in(directory: &Path, id: NodeId) -> Result<Server> {
    start(
        id,
        file(directory, "log", id)?,
        file(directory, "state", id)?,
        ROWS,
    )
}

pub(super) fn leader(cluster: &mut Cluster<Server>) -> Option<&mut Replica<Vec<u8>>> {
    let mut replicas = cluster.nodes.values_mut().map(|server| &mut server.replica);
    replicas.find(|replica| replica.node().role().is_leader())
}

pub(super) fn has_joined(cluster: &mut Cluster<Server>) -> bool {
    let config = cluster.node(NEW_NODE).replica.node().config();
    config.voters.contains(&NEW_NODE)
}

pub(crate) fn run() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let mut cluster = Cluster::new(1, |id| start_in(directory.path(), id))?;
    println!("Three nodes begin with {ROWS} rows of {ROW_BYTES} bytes.");
    cluster.run_until(|cluster| leader(cluster).is_some())?;
    let id = leader(&mut cluster).ok_or("no leader")?.node().id();
    let mut writes = 0;
    let mut write = |cluster: &mut Cluster<Server>| {
        if cluster.now.is_multiple_of(40) {
            let proposal = cluster.node(id).replica.propose(append(ROWS, b"x"));
            proposal.expect("the leader accepts writes throughout");
            writes += 1;
        }
    };

    cluster.run_with(1_000, &mut write)?;
    let replica = &mut cluster.node(id).replica;
    assert!(replica.snapshot().is_some_and(Snapshot::is_marker));
    let index = replica.node().log_start().index;
    println!("The leader has compacted its log up to index {index}, without a copy of the state.");

    replica.add_member(NEW_NODE)?;
    cluster
        .nodes
        .insert(NEW_NODE, start_in(directory.path(), NEW_NODE)?);
    let ms = cluster.run_until(|cluster| {
        write(cluster);
        has_joined(cluster)
    })?;
    println!("Node {NEW_NODE} gets a copy under writes, and is a voter after {ms} ms.");

    cluster.run(200)?;
    cluster.run_until(|cluster| !cluster.nodes.values().any(Server::is_busy))?;
    drop(cluster.crash(NEW_NODE));
    let file = |name| file(directory.path(), name, NEW_NODE);
    let state = restart(NEW_NODE, file("log")?, file("state")?)?.state;
    for key in 0..ROWS {
        assert_eq!(state.get(key)?, [key as u8; ROW_BYTES]);
    }
    assert_eq!(state.get(ROWS)?.len(), writes);
    println!("After a restart, it has all imported rows, and all {writes} writes.");
    Ok(())
}
