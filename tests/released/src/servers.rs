//! Describes the stores of three servers: bootstrapped from a peer list, or marked `diverged`, `copied`, `removed` or `last-copy`.

use std::path::Path;

use anyhow::{Context as _, Result};
use raftbare_kit::ports;
use raftbare_kit::wait::{TIMEOUT, until, until_some};
use raftbare_server::{Builder, Context, Error, Service, StateMachine};
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use crate::files::unpack_directory;

/// The addresses in the stores. They are below the ports that tests choose.
pub const ADDRESSES: [&str; 3] = ["127.0.0.1:7301", "127.0.0.1:7302", "127.0.0.1:7303"];

/// Three nodes with their data directories.
pub type Cluster = raftbare_kit::Cluster<Faulty>;

/// All numbers that were written.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Faulty(Vec<u64>);

/// A number to append, and the faults to inject when it is applied.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Command {
    pub number: u64,
    /// The node that appends the number twice.
    pub doubles_at: Option<u64>,
    pub panics_at: Option<u64>,
}

impl From<u64> for Command {
    fn from(number: u64) -> Self {
        Self {
            number,
            ..Self::default()
        }
    }
}

impl StateMachine for Faulty {
    type Command = Command;
    type Answer = ();

    fn apply(&mut self, command: Command, _: &Context) {
        // The names of a node's threads end with its node ID.
        let thread = std::thread::current();
        let is_here = |id: u64| {
            thread
                .name()
                .is_some_and(|it| it.ends_with(&id.to_string()))
        };
        assert!(!command.panics_at.is_some_and(is_here), "a planted panic");
        self.0.push(command.number);
        if command.doubles_at.is_some_and(is_here) {
            self.0.push(command.number);
        }
    }
}

/// Returns a stopped cluster with new addresses, and with the stores in `from`.
pub fn unpack(from: &Path) -> Result<Cluster> {
    let cluster = Cluster::new(3);
    for id in 1..=3 {
        unpack_directory(&from.join(id.to_string()), &cluster.path(id).join("store"))?;
    }
    Ok(cluster)
}

/// The settings of a node that has the addresses of the cluster as its peer list.
pub fn with_peers(cluster: &Cluster, host: u64) -> Builder<Faulty> {
    let peers = (1..=3).map(|it| cluster.address(it));
    let builder = Service::with_peers(cluster.path(host), peers);
    builder.address(cluster.address(host)).timeout(TIMEOUT)
}

/// Returns the node IDs in the findings of this kind that `node` reports.
pub fn named(node: &Service<Faulty>, kind: &str) -> Vec<u64> {
    let findings = node.status().findings().into_iter();
    let findings = findings.filter(|it| it.kind == kind);
    findings.filter_map(|it| it.node).collect()
}

/// Restarts a cluster that a peer list has bootstrapped, and moves it to new addresses.
pub async fn describe_peers(mut cluster: Cluster) -> Result<String> {
    // All listed peers are on this machine, so only the file `address` tells which of them the node is.
    let list = [&ports::address(), ADDRESSES[1]];
    let builder = Service::with_peers(cluster.path(2), list).listen(cluster.address(2));
    cluster.start_with(2, builder).await;
    let mut text = format!(
        "the node at {} is node {}\n",
        list[1],
        cluster[2].status().id
    );
    cluster.stop(2).await;
    for host in 1..=3 {
        let builder = with_peers(&cluster, host).allow_bootstrap(false);
        cluster.start_with(host, builder).await;
    }
    text += &states("stored", &cluster).await?;
    Ok(text + &after_a_write(&cluster).await?)
}

/// Restarts a cluster in which node 1 has diverged, and repairs that node.
pub async fn describe_diverged(mut cluster: Cluster) -> Result<String> {
    // No peer is running, so the node can learn of its divergence only from the file `diverged`.
    cluster.start(1).await;
    let mut text = format!("diverged: {:?}\n", named(&cluster[1], "diverged"));
    cluster.start(2).await;
    cluster.start(3).await;
    text += &states("stored", &cluster).await?;
    resync_first(&cluster).await;
    Ok(text + &after_a_write(&cluster).await?)
}

/// Restarts a cluster in which node 2 has copied the wrong state of node 1, while node 3 was down. Repairs both nodes.
pub async fn describe_copied(mut cluster: Cluster) -> Result<String> {
    cluster.start(1).await;
    cluster.start(2).await;
    // Only node 1 has the whole log for node 3.
    let transfer = async || cluster[2].transfer_leadership(1).await.ok();
    until_some("node 1 leads", transfer).await;
    cluster.start(3).await;
    let mut text = states("stored", &cluster).await?;
    let differs = || named(&cluster[3], "states_differ") == [1, 2];
    until("node 3 has both checksums", differs).await;
    // Without the file `copied`, nodes 1 and 2 are a majority against node 3.
    for kind in ["diverged", "divergence_undecided"] {
        text += &format!("{kind}: {:?}\n", named(&cluster[3], kind));
    }
    cluster[1].resync_from(2, 3).await?;
    resync_first(&cluster).await;
    Ok(text + &after_a_write(&cluster).await?)
}

/// Restarts a cluster whose node 3 has learned of a removal that its log lacks.
pub async fn describe_removed(mut cluster: Cluster) -> Result<String> {
    // No peer is running, so the node can learn of its removal only from the file `removed`.
    let removed = cluster.builder(3).start().await?;
    let stop = timeout(TIMEOUT, removed.stopped()).await;
    let mut text = format!(
        "node 3: {:?}\n",
        stop.context("node 3 keeps running")?.kind()
    );
    cluster.start(1).await;
    cluster.start(2).await;
    text += &states("stored", &cluster).await?;
    Ok(text + &after_a_write(&cluster).await?)
}

/// Restarts node 1, which has stopped with the last copy of some writes, and recovers that node.
pub async fn describe_last_copy(mut cluster: Cluster) -> Result<String> {
    let stop = cluster.builder(1).start().await.err();
    let text = format!("node 1: {:?}\n", stop.context("node 1 starts")?.kind());
    raftbare_server::recover(1, cluster.path(1), &[2, 3])?;
    cluster.resume(1).await;
    cluster[1].write(100.into()).await?;
    Ok(text + &states("after the recovery and another write", &cluster).await?)
}

async fn resync_first(cluster: &Cluster) {
    let resync = async || cluster[1].resync(1).await.ok();
    until_some("a majority gives node 1 its state", resync).await;
}

async fn after_a_write(cluster: &Cluster) -> Result<String> {
    cluster[2].write(100.into()).await?;
    states("after another write", cluster).await
}

async fn states(title: &str, cluster: &Cluster) -> Result<String> {
    let mut text = format!("{title}\n");
    for node in cluster.nodes.values() {
        let numbers = match node.read(|faulty| faulty.0.clone()).await {
            // A quarantined node serves only stale reads.
            Err(Error::Excluded(_)) => node.peek(|faulty| faulty.0.clone()).await?,
            numbers => numbers?,
        };
        text += &format!("  node {}: {numbers:?}\n", node.status().id);
    }
    Ok(text)
}
