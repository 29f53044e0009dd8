//! The nodes of a cluster on this machine, as processes.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;
use std::time::Duration;

use tokio::process::{Child, Command};
use tokio::time::timeout;

use crate::client::status;
use crate::lab::directory;
use crate::lab::watch::Feed;
use crate::lab::wires::Wires;
use crate::protocol::Status;
use crate::util::failure::Failure;
use crate::v1::store;
use raftbare_server::custom::WATCH_PORT;
use raftbare_server::internal::data_dir;
use raftbare_server::internal::disk::SNAPSHOT_LOADED;

/// Begins the message with which a node exits after an error.
const ERROR: &str = "error: ";

/// A watched node takes a snapshot after this many commands, so that the viewer sees some snapshots.
const SNAPSHOT_AFTER: &str = "500";

/// The child processes of a cluster. Each stops when its standard input closes, so they exit even if this process is killed.
#[derive(Debug)]
pub(crate) struct Processes {
    /// The servers' addresses, by node ID.
    pub peers: BTreeMap<u64, String>,
    /// The node ID and the address of the witness.
    pub witness: Option<(u64, String)>,
    dir: PathBuf,
    /// Extra arguments for `serve`.
    arguments: Vec<String>,
    children: BTreeMap<u64, Child>,
    /// The length of each node's log file when the node was last started.
    log_starts: BTreeMap<u64, usize>,
    /// The listen address of the proxy for each source and destination. Empty unless the cluster is watched.
    proxies: BTreeMap<(u64, u64), String>,
    feed: Option<Arc<Feed>>,
    /// The port on which the feed receives the witness's recording.
    watch_port: Option<u16>,
}

impl Processes {
    /// Starts nodes 1 to `count`, with these further arguments for `serve`.
    pub(crate) fn start(
        dir: &Path,
        port: u16,
        count: u8,
        arguments: Vec<String>,
    ) -> Result<Self, Failure> {
        let mut processes = Self::prepare(dir, port, count, arguments)?;
        processes.start_all()?;
        Ok(processes)
    }

    /// Puts proxies between the nodes, and sends the nodes' events to `feed`. Call it before the nodes start.
    pub(crate) async fn watch(&mut self, feed: Arc<Feed>) -> Result<Wires, Failure> {
        if let Some((id, _)) = self.witness {
            let listener = tokio::net::TcpListener::bind(("127.0.0.1", 0))
                .await
                .map_err(cannot_listen)?;
            self.watch_port = Some(listener.local_addr().map_err(cannot_listen)?.port());
            let feed = feed.clone();
            tokio::spawn(async move {
                while let Ok((recording, _)) = listener.accept().await {
                    feed.clone().follow(id, recording).await;
                }
            });
        }
        self.feed = Some(feed);
        self.start_proxies().await
    }

    /// As [`start`](Self::start), but starts no process yet.
    pub(crate) fn prepare(
        dir: &Path,
        port: u16,
        count: u8,
        arguments: Vec<String>,
    ) -> Result<Self, Failure> {
        let ports = match port {
            0 => free_ports(usize::from(count))?,
            first => (first..=u16::MAX).take(usize::from(count)).collect(),
        };
        if ports.len() < usize::from(count) {
            let message = format!("there are no {count} ports from {port} on");
            return Err(Failure::usage(message));
        }
        let address = |port: u16| format!("127.0.0.1:{port}");
        Ok(Self {
            peers: (1..).zip(ports.into_iter().map(address)).collect(),
            dir: dir.to_owned(),
            arguments,
            children: BTreeMap::new(),
            log_starts: BTreeMap::new(),
            proxies: BTreeMap::new(),
            feed: None,
            witness: None,
            watch_port: None,
        })
    }

    /// Makes the last node a witness, or leaves it a server. Fails if the data directory has that node in the other role.
    pub(crate) fn choose_witness(&mut self, has_witness: bool) -> Result<(), Failure> {
        let last = self.peers.len();
        let (other, kind, remedy) = match has_witness {
            true => ("store", "server", "remove"),
            false => ("witness", "witness", "add"),
        };
        if self.dir.join(format!("node-{last}.{other}")).exists() {
            let dir = self.dir.display();
            return Err(Failure::usage(format!(
                "node {last} is a {kind} in {dir}: {remedy} --witness, or choose another --dir"
            )));
        }
        if has_witness {
            self.witness = self.peers.pop_last();
        }
        Ok(())
    }

    /// Returns the node IDs and addresses of the servers and the witness.
    fn nodes(&self) -> impl Iterator<Item = (u64, &String)> {
        let witness = self.witness.iter().map(|(id, address)| (id, address));
        self.peers
            .iter()
            .chain(witness)
            .map(|(id, address)| (*id, address))
    }

    pub(crate) fn has(&self, id: u64) -> bool {
        self.nodes().any(|it| it.0 == id)
    }

    /// Starts all nodes. Creates their cluster first, unless a node has run before.
    pub(crate) fn start_all(&mut self) -> Result<(), Failure> {
        if directory::stores(&self.dir)
            .iter()
            .all(|name| name.starts_with("node-1."))
        {
            let cannot = |error: &dyn Display| {
                let message = format!("cannot create a cluster in {}: {error}", self.dir.display());
                Failure::new(Failure::STORE, message)
            };
            data_dir::create(&self.dir).map_err(|error| cannot(&error))?;
            let voters = self.peers.keys().copied();
            store::create_cluster(&self.dir, 1, voters).map_err(|error| cannot(&error))?;
        }
        let ids: Vec<_> = self.nodes().map(|it| it.0).collect();
        ids.into_iter().try_for_each(|id| self.start_one(id))
    }

    async fn start_proxies(&mut self) -> Result<Wires, Failure> {
        let ends = self
            .peers
            .keys()
            .flat_map(|&from| self.nodes().map(move |(to, at)| ((from, to), at.clone())));
        let ends: Vec<_> = ends.filter(|((from, to), _)| from != to).collect();
        let mut wires = Wires::default();
        for (port, (ends, target)) in free_ports(ends.len())?.into_iter().zip(ends) {
            wires.lay(ends, port, target).await.map_err(cannot_listen)?;
            self.proxies.insert(ends, format!("127.0.0.1:{port}"));
        }
        Ok(wires)
    }

    /// The value of `--peers`.
    pub(crate) fn peers_argument(&self) -> String {
        self.peers_of(0)
    }

    /// The value of `--peers` for node `from`, which reaches its peers through the proxies.
    fn peers_of(&self, from: u64) -> String {
        let peers = self.peers.iter().map(|(id, address)| {
            let proxy = self.proxies.get(&(from, *id));
            format!("{id}={}", proxy.unwrap_or(address))
        });
        peers.collect::<Vec<_>>().join(",")
    }

    /// Starts this node, as a child that writes its log to a file beside its store.
    pub(crate) fn start_one(&mut self, id: u64) -> Result<(), Failure> {
        let cannot =
            |error: std::io::Error| Failure::failed(format!("cannot start node {id}: {error}"));
        data_dir::create(&self.dir).map_err(cannot)?;
        let path = self.log_path(id);
        let log = std::fs::File::options()
            .create(true)
            .append(true)
            .open(&path);
        let log_start = std::fs::metadata(path).map_or(0, |file| file.len() as usize);
        self.log_starts.insert(id, log_start);
        let mut command = Command::new(std::env::current_exe().map_err(cannot)?);
        command.stdout(Stdio::null());
        match &self.witness {
            Some((witness, address)) if *witness == id => {
                self.add_witness_args(&mut command, id, address);
            }
            _ => self.add_server_args(&mut command, id),
        }
        command
            .arg("--stop-with-stdin")
            .stdin(Stdio::piped())
            .stderr(log.map_err(cannot)?)
            .kill_on_drop(true);
        // Only this process must receive Ctrl-C, so that it can stop the children itself.
        #[cfg(unix)]
        command.process_group(0);
        let mut child = command.spawn().map_err(cannot)?;
        if let (Some(feed), Some(output)) = (&self.feed, child.stdout.take()) {
            tokio::spawn(feed.clone().follow(id, output));
        }
        self.children.insert(id, child);
        Ok(())
    }

    fn add_server_args(&self, command: &mut Command, id: u64) {
        command
            .args(["serve", "--id", &id.to_string()])
            .args(["--peers", &self.peers_of(id)])
            .arg("--dir")
            .arg(&self.dir)
            .args(&self.arguments);
        if let Some((witness, address)) = &self.witness {
            let proxy = self.proxies.get(&(id, *witness)).unwrap_or(address);
            command.args(["--witness", &format!("{witness}={proxy}")]);
        }
        if self.feed.is_some() {
            command
                .args(["--show", "--snapshot-after", SNAPSHOT_AFTER])
                .stdout(Stdio::piped());
        }
    }

    fn add_witness_args(&self, command: &mut Command, id: u64, address: &str) {
        command
            .args(["witness", "--address", address, "--dir"])
            .arg(self.dir.join(format!("node-{id}.witness")))
            .envs(self.watch_port.map(|it| (WATCH_PORT, it.to_string())));
    }

    /// Kills a node, without a graceful shutdown.
    pub(crate) async fn kill(&mut self, id: u64) -> std::io::Result<()> {
        match self.children.get_mut(&id) {
            Some(child) => child.kill().await,
            None => Ok(()),
        }
    }

    /// Asks a node to shut down gracefully.
    pub(crate) fn stop_one(&mut self, id: u64) {
        let child = self.children.get_mut(&id);
        drop(child.and_then(|it| it.stdin.take()));
    }

    /// Shuts all nodes down gracefully.
    pub(crate) async fn stop(mut self) {
        for child in self.children.values_mut() {
            drop(child.stdin.take());
        }
        for child in self.children.values_mut() {
            // A node that does not exit in time is killed when `self` is dropped.
            let _ = timeout(Duration::from_secs(20), child.wait()).await;
        }
    }

    /// Returns the PID of a running node.
    pub(crate) fn process_id(&self, id: u64) -> Option<u32> {
        self.children.get(&id)?.id()
    }

    /// Returns the nodes that have exited, with their exit statuses.
    pub(crate) fn ended(&mut self) -> Vec<(u64, ExitStatus)> {
        let ended = |(&id, child): (&u64, &mut Child)| Some((id, child.try_wait().ok()??));
        self.children.iter_mut().filter_map(ended).collect()
    }

    fn log_path(&self, id: u64) -> PathBuf {
        self.dir.join(format!("node-{id}.log"))
    }

    /// Returns what a node has logged since it was last started.
    fn recent_log(&self, id: u64) -> String {
        let log = std::fs::read(self.log_path(id)).unwrap_or_default();
        let start = self.log_starts.get(&id).copied().unwrap_or(0);
        String::from_utf8_lossy(log.get(start..).unwrap_or(&log)).into_owned()
    }

    /// Returns whether a node that has exited with this code has failed by itself, and was neither stopped nor killed.
    pub(crate) fn has_failed(&self, id: u64, code: Option<i32>) -> bool {
        match code {
            None | Some(0) => false,
            // On Windows, a killed process has an exit code too: 1 after `taskkill`, and -1 after `Stop-Process`.
            Some(1 | -1) => self
                .recent_log(id)
                .lines()
                .any(|line| line.starts_with(ERROR)),
            Some(_) => true,
        }
    }

    /// Returns the last line of a node's log, which says why the node exited.
    pub(crate) fn last_words(&self, id: u64) -> String {
        let log = self.recent_log(id);
        let last = log.lines().last().unwrap_or_default();
        last.strip_prefix(ERROR).unwrap_or(last).to_owned()
    }

    /// Returns how many snapshots the nodes have received from leaders, according to their logs.
    pub(crate) fn loaded_snapshots(&self) -> usize {
        let logs = self.peers.keys().map(|id| {
            let log = std::fs::read_to_string(self.log_path(*id));
            log.unwrap_or_default()
        });
        logs.map(|log| log.matches(SNAPSHOT_LOADED).count()).sum()
    }

    pub(crate) async fn statuses(&self) -> BTreeMap<u64, Option<Status>> {
        let mut statuses = BTreeMap::new();
        for (&id, address) in &self.peers {
            statuses.insert(id, status(address).await.ok());
        }
        statuses
    }
}

fn cannot_listen(error: impl Display) -> Failure {
    Failure::failed(format!("cannot listen: {error}"))
}

/// Returns ports from 10000 to 19999 that are currently free. The test kit and outgoing connections use higher ports.
pub fn free_ports(count: usize) -> Result<Vec<u16>, Failure> {
    use std::hash::{BuildHasher, RandomState};
    let mut listeners = Vec::new();
    for _ in 0..10_000 {
        let random = RandomState::new().hash_one(());
        let port = 10_000 + u16::try_from(random % 10_000).unwrap_or_default();
        if let Ok(listener) = TcpListener::bind(("127.0.0.1", port)) {
            listeners.push((port, listener));
        }
        if listeners.len() == count {
            return Ok(listeners.iter().map(|&(port, _)| port).collect());
        }
    }
    Err(Failure::failed("no port is free"))
}
