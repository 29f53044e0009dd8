//! [`Cluster`]: the processes of nodes on this machine.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use serde::de::DeserializeOwned;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::time::{sleep, timeout};

use crate::orders::{Load, Order, Speed, View};

/// The longest time for an order. A large database must be copied within it.
const PATIENCE: Duration = Duration::from_secs(900);

/// The nodes are killed when this is dropped.
pub(crate) struct Cluster {
    /// The program and its first arguments. The place of the node follows.
    command: Vec<OsString>,
    port: u64,
    directory: PathBuf,
    nodes: BTreeMap<u64, Node>,
}

struct Node {
    process: Child,
    orders: ChildStdin,
    reports: Lines<BufReader<ChildStdout>>,
}

impl Cluster {
    pub(crate) fn new(command: Vec<OsString>, port: u64, directory: &Path) -> Self {
        Self {
            command,
            port,
            directory: directory.to_owned(),
            nodes: BTreeMap::new(),
        }
    }

    pub(crate) fn ids(&self) -> Vec<u64> {
        self.nodes.keys().copied().collect()
    }

    pub(crate) fn directory_of(&self, id: u64) -> PathBuf {
        self.directory.join(id.to_string())
    }

    fn log_of(&self, id: u64) -> PathBuf {
        self.directory_of(id).with_extension("log")
    }

    pub(crate) fn start(&mut self, id: u64) -> Result<()> {
        let log = File::options()
            .create(true)
            .append(true)
            .open(self.log_of(id));
        let mut process = Command::new(&self.command[0])
            .args(&self.command[1..])
            .args([id.to_string(), self.port.to_string()])
            .arg(self.directory_of(id))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(log?)
            .kill_on_drop(true)
            .spawn()
            .with_context(|| format!("cannot start {}", self.command[0].display()))?;
        let node = Node {
            orders: process.stdin.take().context("no input")?,
            reports: BufReader::new(process.stdout.take().context("no output")?).lines(),
            process,
        };
        self.nodes.insert(id, node);
        Ok(())
    }

    /// Starts a node, and returns the seconds until it has answered a fresh read of this key.
    pub(crate) async fn start_and_read(&mut self, id: u64, key: u64) -> Result<f64> {
        let begun = Instant::now();
        self.start(id)?;
        self.find(id, key, true).await?;
        Ok(begun.elapsed().as_secs_f64())
    }

    /// As `kill -9`.
    pub(crate) async fn kill(&mut self, id: u64) -> Result<()> {
        let mut node = self.nodes.remove(&id).context("no such node")?;
        Ok(node.process.kill().await?)
    }

    pub(crate) async fn kill_all(&mut self) -> Result<()> {
        for id in self.ids() {
            self.kill(id).await?;
        }
        Ok(())
    }

    pub(crate) async fn find(&mut self, id: u64, key: u64, is_fresh: bool) -> Result<()> {
        self.order(id, Order::Find { key, is_fresh }).await
    }

    pub(crate) async fn load(&mut self, id: u64, load: Load) -> Result<Speed> {
        self.order(id, Order::Load(load)).await
    }

    /// Waits until all running nodes name the same leader among them, and this number of voters. Returns it with its term.
    pub(crate) async fn leader(&mut self, voters: usize) -> Result<(u64, u64)> {
        let begun = Instant::now();
        loop {
            let mut views: Vec<View> = Vec::new();
            for id in self.ids() {
                views.push(self.order(id, Order::View).await?);
            }
            let agrees = |it: &View| (it.leader, it.voters) == (views[0].leader, voters);
            match views[0].leader.filter(|id| self.nodes.contains_key(id)) {
                Some(leader) if views.iter().all(agrees) => return Ok((leader, views[0].term)),
                _ if begun.elapsed() > PATIENCE => bail!("the nodes do not agree: {views:?}"),
                _ => sleep(Duration::from_millis(10)).await,
            }
        }
    }

    /// The most resident memory that the process of a node has had, in MB. It needs Linux.
    pub(crate) fn peak_memory(&self, id: u64) -> Result<f64> {
        let process = self.nodes.get(&id).and_then(|it| it.process.id());
        let status = format!("/proc/{}/status", process.context("no such node")?);
        let status = fs::read_to_string(&status).context(status)?;
        let peak = status.lines().find_map(|it| it.strip_prefix("VmHWM:"));
        let peak = peak.with_context(|| format!("node {id} has ended"))?;
        Ok(peak.trim_end_matches("kB").trim().parse::<f64>()? * 1_024.0 / 1e6)
    }

    async fn order<T: DeserializeOwned>(&mut self, id: u64, order: Order) -> Result<T> {
        let node = self.nodes.get_mut(&id).context("no such node")?;
        let line = serde_json::to_string(&order)? + "\n";
        let report = async {
            node.orders.write_all(line.as_bytes()).await?;
            // hiqlite prints lines of its own, too.
            while let Some(line) = timeout(PATIENCE, node.reports.next_line()).await?? {
                if let Ok(report) = serde_json::from_str(&line) {
                    return Ok(report);
                }
            }
            bail!("its process has ended")
        };
        report.await.with_context(|| {
            let log = fs::read_to_string(self.log_of(id)).unwrap_or_default();
            let lines: Vec<_> = log.lines().collect();
            let end = lines[lines.len().saturating_sub(10)..].join("\n");
            format!("node {id} has failed at {order:?}. Its log ends with:\n{end}")
        })
    }
}
