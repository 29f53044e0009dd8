//! Data directories of the key-value server, and a recording of three nodes.

use std::fs;
use std::path::Path;

use anyhow::Result;
use raftbare_kit::wait::{TIMEOUT, until_some};
use raftbare_kit::{Processes, kv};
use raftbare_kv::pairs::{Pairs, Write};
use raftbare_released::files;
use raftbare_server::Client;

use crate::programs::Programs;

/// Enough for a snapshot, and a log after it.
const WRITES: u64 = 30;

/// A single node and a cluster of three, all killed. Each acknowledged write N has set `key-N` to `value-N`.
pub(crate) async fn write(programs: &Programs, directory: &Path) -> Result<()> {
    for (name, count) in [("alone", 1), ("three-nodes", 3)] {
        let (mut nodes, client) = start(programs, count, "--snapshot-after=20").await?;
        for number in 1..=WRITES {
            let (key, value) = (format!("key-{number}"), format!("value-{number}"));
            client.write(put(&key, &value)).await?;
        }
        (1..=count).for_each(|id| nodes[id].kill());
        let to = directory.join(format!("server/{name}.store"));
        for id in 1..=count {
            let [from, to] = [nodes.dir(), &to].map(|dir| kv::data_dir(dir, id).join("store"));
            files::pack_directory(&from, &to)?;
        }
        let text = format!("acknowledged writes: {WRITES}\n");
        fs::write(to.with_extension("txt"), text)?;
    }
    Ok(())
}

/// Three nodes elect a leader and commit a write. Then the leader is killed, and the others elect a new leader.
pub(crate) async fn record(programs: &Programs, directory: &Path) -> Result<()> {
    let (mut nodes, client) = start(programs, 3, "--record").await?;
    client.write(put("color", "red")).await?;
    let leader = until_some("a node leads", async || leader(&nodes).await).await;
    nodes[leader].kill();
    client.write(put("color", "blue")).await?;
    for id in nodes.running() {
        nodes[id].shut_down();
    }
    let mut recording = Vec::new();
    for id in 1..=3 {
        let part = kv::data_dir(nodes.dir(), id).join("recording.jsonl");
        recording.extend(fs::read(part)?);
    }
    let file = directory.join("recordings/server.jsonl");
    Ok(fs::write(file, recording)?)
}

/// Starts a new cluster, and waits until each node has a store.
async fn start(programs: &Programs, count: u64, flag: &str) -> Result<(Processes, Client<Pairs>)> {
    let mut nodes = Processes::new(count);
    for id in 1..=count {
        let mut serve = kv::serve(&programs.kv, id, &nodes.addresses, nodes.dir());
        nodes.start(id, serve.arg(flag));
    }
    for address in nodes.addresses.values() {
        let started = async || kv::status(address).await.filter(|it| it.applied > 0);
        until_some("the node has joined", started).await;
    }
    let client = kv::connect(&nodes.addresses, TIMEOUT).await?;
    Ok((nodes, client))
}

async fn leader(nodes: &Processes) -> Option<u64> {
    for (&id, address) in &nodes.addresses {
        if kv::status(address).await?.role == "leader" {
            return Some(id);
        }
    }
    None
}

fn put(key: &str, value: &str) -> Option<Write> {
    let (key, value) = (key.into(), value.into());
    Some(Write::Put { key, value })
}
