//! Stores of the key-value server, and a recording of three nodes.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use raftbare_kit::{Processes, kv};
use raftbare_kv::client::Client;
use raftbare_kv::pairs::{Pairs, Write};
use raftbare_released::{files, server};
use tempfile::TempDir;
use tokio::task::LocalSet;

use crate::programs::Programs;

pub(crate) async fn write(programs: &Programs, directory: &Path) -> Result<()> {
    let to = &directory.join("server");
    alone(programs, to).await?;
    alone_under_load(programs, to).await?;
    members(programs, to).await
}

/// The store of node 1 after `init`. A single voter gets the order to bootstrap, and one of several gets the first entry.
pub(crate) fn write_init(programs: &Programs, directory: &Path) -> Result<()> {
    for (name, voters) in [("only-voter", 1), ("two-voters", 2)] {
        let nodes = Processes::new(voters);
        kv::init(&programs.kv, 1, &nodes.addresses, nodes.dir());
        let to = directory.join(format!("init/{name}.store"));
        fs::create_dir_all(&to)?;
        files::pack_store(&nodes.dir().join("node-1.redb"), &to.join("node-1"))?;
        fs::write(to.with_extension("txt"), "acknowledged writes: 0\n")?;
    }
    Ok(())
}

/// A single voter with three clients, stopped by a signal.
async fn alone(programs: &Programs, to: &Path) -> Result<()> {
    let mut nodes = Nodes::new(programs, 1, &[]);
    nodes.bootstrap(&[1]);
    let [mut one, mut two, mut three] = [nodes.client(), nodes.client(), nodes.client()];
    one.write(put("color", "red")).await?;
    nodes.wait_for_membership().await?;
    one.write(put("size", "large")).await?;
    one.write(cas("color", Some("red"), "blue")).await?;
    two.write(cas("größe", None, "5 µm\n")).await?;
    two.write(cas("color", Some("red"), "green")).await?;
    three.write(put("", "")).await?;
    let key = "size".into();
    three.write(Write::Delete { key }).await?;
    nodes.processes[1].shut_down();
    nodes.save_fixture(1, to, "alone-stopped")
}

/// A single voter that was killed while eight clients were writing.
async fn alone_under_load(programs: &Programs, to: &Path) -> Result<()> {
    let mut nodes = Nodes::new(programs, 1, &["--snapshot-after", "60"]);
    nodes.bootstrap(&[1]);
    nodes.wait_for_membership().await?;
    nodes.kill_under_load(1).await?;
    nodes.save_fixture(1, to, "alone-killed")
}

/// A cluster of three voters, with membership changes and snapshots of more than one chunk.
async fn members(programs: &Programs, to: &Path) -> Result<()> {
    let mut nodes = Nodes::new(programs, 5, &["--snapshot-after", "40"]);
    nodes.bootstrap(&[1, 2, 3]);
    nodes.start(2);
    nodes.start(3);
    let mut client = nodes.client();
    for (number, letter) in ('a'..='l').enumerate() {
        let value = letter.to_string().repeat(1_500);
        client.write(put(&format!("long {number}"), &value)).await?;
    }
    nodes.wait_for_membership().await?;
    for number in 0..40 {
        client.write(put("count", &number.to_string())).await?;
    }
    // The leader has compacted its log, so node 4 gets the snapshot.
    nodes.start(4);
    client.add_node(4, &nodes.processes.addresses[&4]).await?;
    client.remove_node(2).await?;
    // Node 5 does not run, and so is not a voter in the end.
    let mut short_timeout_client = Client::new(
        nodes.processes.addresses.clone(),
        Duration::from_millis(200),
    );
    let added = short_timeout_client
        .add_node(5, &nodes.processes.addresses[&5])
        .await;
    ensure!(added.is_err(), "node 5 is there");
    for number in 0..5 {
        client.write(put("count", &number.to_string())).await?;
    }
    nodes.processes[4].shut_down();
    nodes.save_fixture(4, to, "joined-and-stopped")?;
    client.transfer_leadership(1).await?;
    nodes.start(4);
    nodes.kill_under_load(1).await?;
    nodes.save_fixture(1, to, "leader-killed")?;
    client.write(put("count", "last")).await?;
    nodes.processes[3].shut_down();
    nodes.save_fixture(3, to, "member-stopped")
}

/// Three nodes elect a leader and commit a write. Then the leader is killed, and the others elect a new leader.
pub(crate) async fn record(programs: &Programs, directory: &Path) -> Result<()> {
    let file = directory.join("recordings/server.jsonl");
    let mut nodes = Nodes::new(programs, 3, &["--record"]);
    for id in [3, 2] {
        nodes.start(id);
    }
    nodes.bootstrap(&[1, 2, 3]);
    let mut client = nodes.client();
    client.write(put("color", "red")).await?;
    nodes.processes[1].kill();
    client.write(put("color", "blue")).await?;
    nodes.processes[2].shut_down();
    nodes.processes[3].shut_down();
    let parts = (1..=3).map(|id| fs::read(nodes.processes.dir().join(format!("node-{id}.jsonl"))));
    Ok(fs::write(
        file,
        parts.collect::<std::io::Result<Vec<_>>>()?.concat(),
    )?)
}

/// Processes on this machine.
struct Nodes<'a> {
    programs: &'a Programs,
    processes: Processes,
    arguments: &'a [&'a str],
}

impl<'a> Nodes<'a> {
    fn new(programs: &'a Programs, count: u64, arguments: &'a [&'a str]) -> Self {
        Self {
            programs,
            processes: Processes::new(count),
            arguments,
        }
    }

    /// Starts node 1, with a new cluster of these voters.
    fn bootstrap(&mut self, voters: &[u64]) {
        let mut addresses = self.processes.addresses.clone();
        addresses.retain(|id, _| voters.contains(id));
        kv::init(&self.programs.kv, 1, &addresses, self.processes.dir());
        self.start(1);
    }

    fn start(&mut self, id: u64) {
        let addresses = &self.processes.addresses;
        let dir = self.processes.dir();
        let mut serve = kv::serve(&self.programs.kv, id, addresses, dir);
        serve.args(self.arguments);
        self.processes.start(id, &mut serve);
    }

    /// Waits until the membership is in the replicated state. A `raftbare_server::Client` cannot connect before that.
    async fn wait_for_membership(&self) -> Result<()> {
        Ok(
            raftbare_server::Client::<Pairs>::open(self.processes.addresses.values())
                .await
                .map(drop)?,
        )
    }

    fn client(&self) -> Client {
        Client::new(self.processes.addresses.clone(), Duration::from_secs(10))
    }

    /// Kills a node while eight clients are writing.
    async fn kill_under_load(&mut self, id: u64) -> Result<()> {
        let writers = LocalSet::new();
        for writer in 0..8 {
            let mut client = self.client();
            writers.spawn_local(async move {
                for number in 0.. {
                    let key = format!("{writer}.{}", number % 3);
                    if client.write(put(&key, &number.to_string())).await.is_err() {
                        break;
                    }
                }
            });
        }
        let mut watcher = self.client();
        let enough = async {
            loop {
                let written = watcher.get("7.0").await?;
                if written
                    .is_some_and(|number| number.parse::<u64>().is_ok_and(|number| number > 20))
                {
                    return Ok::<_, anyhow::Error>(());
                }
            }
        };
        writers.run_until(enough).await?;
        self.processes[id].kill();
        Ok(())
    }

    /// Saves the store of a stopped node as a fixture, with a text dump of its contents.
    fn save_fixture(&self, id: u64, to: &Path, name: &str) -> Result<()> {
        let store = self.processes.dir().join(format!("node-{id}.redb"));
        let to = to.join(name);
        files::pack_store(&store, &to)?;
        let copy = TempDir::new()?;
        let copy = copy.path().join("node.redb");
        files::unpack_store(&to, &copy)?;
        let text = server::describe_as_service(&copy, id)?;
        Ok(fs::write(to.with_extension("txt"), text)?)
    }
}

fn put(key: &str, value: &str) -> Write {
    let (key, value) = (key.into(), value.into());
    Write::Put { key, value }
}

fn cas(key: &str, expected: Option<&str>, value: &str) -> Write {
    Write::Cas {
        key: key.into(),
        expected: expected.map(Into::into),
        value: value.into(),
    }
}
