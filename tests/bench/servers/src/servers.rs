//! [`Servers`]: three nodes of one kind, and connections to them.

use std::fs;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, ensure};
use raftbare_kv::free_ports;
use raftbare_kv::pairs::{Found, Pairs, Query, Write};
use raftbare_server::Client;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};
use tokio::time::sleep;

use crate::etcd;
use crate::locks::{self, Locks};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Etcd,
    Raftbare,
    /// The example `locks`.
    Locks,
}

impl Kind {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Etcd => "etcd",
            Self::Raftbare => "raftbare-kv",
            Self::Locks => "Lock service",
        }
    }
}

/// Three processes. They are killed when this is dropped.
#[derive(Debug)]
pub(crate) struct Servers {
    kind: Kind,
    addresses: Vec<String>,
    /// A second address of each node. There, etcd listens for its peers, and the key-value server serves its metrics.
    second_addresses: Vec<String>,
    commands: Vec<Command>,
    children: Vec<Child>,
}

impl Servers {
    /// Starts three nodes with new stores, and waits for their leader.
    pub(crate) async fn start(kind: Kind, program: &Path, directory: &Path) -> Result<Self> {
        let ports = free_ports(6).map_err(|error| anyhow!("{error}"))?;
        let ports: Vec<_> = ports
            .iter()
            .map(|port| format!("127.0.0.1:{port}"))
            .collect();
        let (addresses, second) = ports.split_at(3);
        let mut commands = Vec::new();
        for node in 0..3 {
            let directory = directory.join(format!("{}", node + 1));
            let mut command = Command::new(program);
            match kind {
                Kind::Etcd => etcd_arguments(&mut command, node, addresses, second),
                Kind::Raftbare => raftbare_arguments(&mut command, node, addresses, second),
                Kind::Locks => _ = command.arg((node + 1).to_string()),
            }
            fs::create_dir_all(&directory)?;
            let log = fs::File::create(directory.join("log"))?;
            command
                .current_dir(directory)
                .stdin(Stdio::piped())
                .stdout(Stdio::null())
                .stderr(log)
                .kill_on_drop(true);
            commands.push(command);
        }
        let mut servers = Self {
            kind,
            addresses: match kind {
                Kind::Locks => locks::ADDRESSES.map(str::to_owned).into(),
                _ => addresses.to_vec(),
            },
            second_addresses: second.to_vec(),
            commands,
            children: Vec::new(),
        };
        let started = servers.spawn().await;
        started.with_context(|| program.display().to_string())?;
        // A new cluster first lists its members.
        sleep(Duration::from_millis(500)).await;
        Ok(servers)
    }

    /// Starts the processes, and waits for their leader.
    pub(crate) async fn spawn(&mut self) -> Result<()> {
        for command in &mut self.commands {
            self.children.push(command.spawn()?);
        }
        self.leader().await.map(drop)
    }

    /// Kills the nodes, and waits until their ports are free.
    pub(crate) async fn stop(&mut self) -> Result<()> {
        for mut child in self.children.drain(..) {
            child.kill().await?;
        }
        Ok(())
    }

    /// Returns the address of the leader: all clients go there.
    pub(crate) async fn leader(&self) -> Result<String> {
        for _ in 0..200 {
            for (address, second) in self.addresses.iter().zip(&self.second_addresses) {
                let leads = match self.kind {
                    Kind::Raftbare => leads_raftbare(second).await.unwrap_or(false),
                    // The first node has created the cluster.
                    Kind::Locks => true,
                    Kind::Etcd => leads_etcd(address).await.unwrap_or(false),
                };
                if leads {
                    return Ok(address.clone());
                }
            }
            sleep(Duration::from_millis(100)).await;
        }
        Err(anyhow!("{} has no leader", self.kind.name()))
    }

    pub(crate) async fn connect(&self, leader: &str) -> Result<Connection> {
        Ok(match self.kind {
            Kind::Raftbare => {
                let client = Client::open([leader]).await?;
                Connection::Raftbare(client.with_timeout(Duration::from_secs(30)))
            }
            Kind::Locks => Connection::Locks(Client::open([leader]).await?),
            Kind::Etcd => Connection::Etcd(Box::new(etcd::Client::connect(leader).await?)),
        })
    }

    /// Returns the processor time of all nodes, on Linux.
    pub(crate) fn cpu_seconds(&self) -> f64 {
        let ids = self.children.iter().filter_map(Child::id);
        ids.map(|id| cpu_seconds(id).unwrap_or(f64::NAN)).sum()
    }

    /// Returns the most resident memory that a node has had, on Linux.
    pub(crate) fn peak_megabytes(&self) -> f64 {
        let ids = self.children.iter().filter_map(Child::id);
        ids.filter_map(peak_megabytes).fold(f64::NAN, f64::max)
    }
}

fn raftbare_arguments(command: &mut Command, node: usize, addresses: &[String], http: &[String]) {
    command.args(["serve", "--log-level", "warn", "--data-dir", "data"]);
    command.args(["--peers", &addresses.join(","), "--allow-bootstrap", "true"]);
    command.args(["--address", &addresses[node], "--http", &http[node]]);
}

async fn leads_raftbare(http: &str) -> Result<bool> {
    let mut stream = TcpStream::connect(http).await?;
    stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").await?;
    let mut response = String::new();
    stream.read_to_string(&mut response).await?;
    Ok(response.contains("raftbare_role{role=\"leader\"} 1"))
}

fn etcd_arguments(command: &mut Command, node: usize, addresses: &[String], for_nodes: &[String]) {
    let names = (1..).zip(for_nodes);
    let all = names.map(|(id, at)| format!("n{id}=http://{at}"));
    let all = all.collect::<Vec<_>>().join(",");
    let (own, for_nodes) = (
        format!("http://{}", addresses[node]),
        format!("http://{}", for_nodes[node]),
    );
    command.args([
        "--name",
        &format!("n{}", node + 1),
        "--initial-cluster",
        &all,
    ]);
    command.args([
        "--listen-client-urls",
        &own,
        "--advertise-client-urls",
        &own,
    ]);
    command.args(["--listen-peer-urls", &for_nodes]);
    command.args(["--initial-advertise-peer-urls", &for_nodes]);
}

async fn leads_etcd(address: &str) -> Result<bool> {
    etcd::Client::connect(address).await?.leads().await
}

/// Returns the processor time of a process. Linux counts it in hundredths of a second.
fn cpu_seconds(process: u32) -> Option<f64> {
    let text = fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    // The name of the program can have spaces.
    let (_, fields) = text.rsplit_once(") ")?;
    let times = fields.split(' ').skip(11).take(2);
    let ticks = times.map(|it| it.parse::<f64>().ok());
    Some(ticks.sum::<Option<f64>>()? / 100.0)
}

fn peak_megabytes(process: u32) -> Option<f64> {
    let text = fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    let kibibytes = text.split_once("VmHWM:")?.1.split_whitespace().next()?;
    Some(kibibytes.parse::<f64>().ok()? * 1_024.0 / 1e6)
}

/// The connection of a client.
pub(crate) enum Connection {
    Raftbare(Client<Pairs>),
    Locks(Client<Locks>),
    Etcd(Box<etcd::Client>),
}

impl Connection {
    /// Writes a value of this length.
    pub(crate) async fn put(&mut self, key: String, len: usize) -> Result<()> {
        let value = "x".repeat(len);
        match self {
            Self::Raftbare(client) => {
                let put = Write::Put { key, value };
                Ok(client.write(Some(put)).await.map(drop)?)
            }
            Self::Locks(client) => Ok(client.write((key, value)).await.map(drop)?),
            Self::Etcd(client) => client.put(key, value).await,
        }
    }

    /// Reads linearizably.
    pub(crate) async fn get(&mut self, key: String) -> Result<()> {
        let is_found = match self {
            Self::Raftbare(client) => {
                matches!(client.query(Query::Get(key)).await?, Found::Value(Some(_)))
            }
            Self::Locks(client) => client.read(|it| it.0.contains_key(&key)).await?,
            Self::Etcd(client) => client.get(key).await?,
        };
        ensure!(is_found, "a key is missing");
        Ok(())
    }
}
