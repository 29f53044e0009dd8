//! The stores of three servers.

use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};
use raftbare_kit::Link;
use raftbare_kit::wait::until;
use raftbare_released::files::{pack_directory, unpack_directory};
use raftbare_released::servers::{
    ADDRESSES, Cluster, Command, describe_copied, describe_diverged, describe_last_copy,
    describe_peers, describe_removed, named, unpack, with_peers,
};

pub(crate) async fn write(directory: &Path) -> Result<()> {
    let to = |name| directory.join("servers").join(name);
    keep(peers().await?, &to("peers"), describe_peers).await?;
    keep(diverged().await?, &to("diverged"), describe_diverged).await?;
    keep(copied().await?, &to("copied"), describe_copied).await?;
    keep(removed().await?, &to("removed"), describe_removed).await
}

pub(crate) async fn write_last_copy(directory: &Path) -> Result<()> {
    let to = directory.join("servers/last-copy");
    keep(last_copy().await?, &to, describe_last_copy).await
}

/// Kills the nodes, and saves their stores as fixtures, with a description.
async fn keep(
    mut cluster: Cluster,
    to: &Path,
    describe: impl AsyncFn(Cluster) -> Result<String>,
) -> Result<()> {
    cluster.kill_all().await;
    let stores = to.with_extension("store");
    for id in 1..=3 {
        pack_directory(
            &cluster.path(id).join("store"),
            &stores.join(id.to_string()),
        )?;
    }
    let text = describe(unpack(&stores)?).await?;
    Ok(fs::write(to.with_extension("txt"), text)?)
}

fn stopped() -> Cluster {
    let mut cluster = Cluster::new(3);
    for (host, address) in cluster.hosts.values_mut().zip(ADDRESSES) {
        host.address = address.into();
        host.listen = address.into();
    }
    cluster
}

/// Three nodes that have all applied the number 1.
async fn running() -> Result<Cluster> {
    let mut cluster = stopped();
    cluster.start_all().await;
    cluster[1].write(1.into()).await?;
    for node in cluster.nodes.values() {
        node.read(|_| ()).await?;
    }
    Ok(cluster)
}

async fn peers() -> Result<Cluster> {
    let mut cluster = stopped();
    let start = |host| with_peers(&cluster, host).start();
    let nodes: [_; 3] = tokio::try_join!(start(1), start(2), start(3))?.into();
    cluster
        .nodes
        .extend(nodes.map(|node| (node.status().id, node)));
    for id in 1..=3 {
        cluster[id].write(id.into()).await?;
    }
    Ok(cluster)
}

async fn diverged() -> Result<Cluster> {
    let cluster = running().await?;
    let command = Command {
        doubles_at: Some(1),
        ..2.into()
    };
    cluster[1].write(command).await?;
    let is_named = || named(&cluster[1], "diverged") == [1];
    until("node 1 has its verdict", is_named).await;
    Ok(cluster)
}

async fn copied() -> Result<Cluster> {
    let mut cluster = running().await?;
    cluster.kill(3).await;
    // No checksum comes between the divergence and the panic.
    let command = Command {
        number: 2,
        doubles_at: Some(1),
        panics_at: Some(2),
    };
    cluster[1].write(command).await?;
    cluster[1].write(3.into()).await?;
    cluster[2].read(|_| ()).await?;
    let store = cluster.path(2).join("store");
    let names = || store.read_dir().into_iter().flatten().flatten();
    let is_stored =
        || names().any(|entry| entry.file_name().to_string_lossy().starts_with("snapshot-"));
    until("the copy is stored", is_stored).await;
    cluster.stop(2).await;
    ensure!(store.join("copied").exists());
    Ok(cluster)
}

async fn removed() -> Result<Cluster> {
    let mut cluster = running().await?;
    cluster.kill(3).await;
    cluster[1].write(2.into()).await?;
    cluster[1].remove_node(3).await?;
    cluster.start(3).await;
    cluster[3].stopped().await;
    Ok(cluster)
}

/// Node 2 is rolled back while node 3 is down, so that only node 1 has the numbers 1 to 10.
async fn last_copy() -> Result<Cluster> {
    let mut cluster = Cluster::new(3).with_proxies();
    cluster.start_all().await;
    cluster[2].read(|_| ()).await?;
    cluster[3].read(|_| ()).await?;
    cluster.kill(3).await;
    cluster.kill(2).await;
    let (store, older) = (cluster.path(2).join("store"), cluster.path("older"));
    pack_directory(&store, &older)?;
    cluster.start(2).await;
    for number in 1..=10 {
        cluster[1].write(number.into()).await?;
    }
    cluster[1].read(|_| ()).await?;
    cluster.proxy(1).set(Link::Cut);
    cluster.kill(2).await;
    fs::remove_dir_all(&store)?;
    unpack_directory(&older, &store)?;
    // Each restart raises the term. In the term of node 1, the entries of both sides would count as equal.
    while cluster
        .nodes
        .get(&2)
        .is_none_or(|node| node.status().term <= cluster[1].status().term + 1)
    {
        for id in [2, 3] {
            if cluster.nodes.contains_key(&id) {
                cluster.kill(id).await;
            }
        }
        cluster.start(2).await;
        cluster.start(3).await;
        cluster[2].write(50.into()).await?;
    }
    cluster.proxy(1).set(Link::Open);
    cluster[1].stopped().await;
    ensure!(cluster.path(1).join("store/last-copy").exists());
    Ok(cluster)
}
