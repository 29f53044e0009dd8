//! The nodes of a cluster on this machine, as processes.

use std::collections::BTreeMap;
use std::env;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use raftbare_server::internal::data_dir;
use raftbare_server::internal::disk::SNAPSHOT_LOADED;
use raftbare_server::{Client, Error};
use tokio::process::{Child, Command};
use tokio::time::timeout;

use crate::lab::directory;
use crate::lab::ports::Addresses;
use crate::lab::probe::Report;
use crate::lab::watch::{Feed, Tap};
use crate::pairs::Pairs;
use crate::util::failure::Failure;

/// Begins the message with which a node exits after an error.
const ERROR: &str = "error: ";

/// A watched node takes a snapshot after this many commands, so that the viewer sees some snapshots.
const SNAPSHOT_AFTER: &str = "500";

/// The child processes of a cluster. Each stops when its standard input closes, so they exit even if this process is killed.
#[derive(Debug)]
pub(crate) struct Processes {
    /// The servers' addresses, by node ID.
    pub servers: BTreeMap<u64, Addresses>,
    /// The node ID and the address of the witness.
    pub witness: Option<(u64, String)>,
    /// Whether each server writes a recording into `dir`.
    pub records: bool,
    dir: PathBuf,
    children: BTreeMap<u64, Child>,
    /// The length of each node's log file when the node was last started.
    log_starts: BTreeMap<u64, usize>,
    /// Empty unless the cluster is watched.
    taps: BTreeMap<u64, Tap>,
}

impl Processes {
    /// Starts nodes 1 to `count` on free ports.
    pub(crate) fn start(dir: &Path, count: u8) -> Result<Self, Failure> {
        let mut processes = Self::prepare(dir, 0, count)?;
        processes.start_all()?;
        Ok(processes)
    }

    /// Chooses the addresses of nodes 1 to `count`, and starts no process yet.
    pub(crate) fn prepare(dir: &Path, first_port: u16, count: u8) -> Result<Self, Failure> {
        Ok(Self {
            servers: (1..).zip(Addresses::of_nodes(first_port, count)?).collect(),
            witness: None,
            records: false,
            dir: dir.to_owned(),
            children: BTreeMap::new(),
            log_starts: BTreeMap::new(),
            taps: BTreeMap::new(),
        })
    }

    /// Sends the nodes' events to `feed`. Call it before the nodes start.
    pub(crate) async fn watch(&mut self, feed: &Arc<Feed>) -> Result<(), Failure> {
        for id in self.ids() {
            let tap = Tap::open(id, feed.clone()).await;
            let tap = tap.map_err(|error| Failure::failed(format!("cannot listen: {error}")))?;
            self.taps.insert(id, tap);
        }
        Ok(())
    }

    /// Partitions a watched node from all others, or reconnects it.
    pub(crate) fn set_cut(&self, id: u64, is_cut: bool) {
        if let Some(tap) = self.taps.get(&id) {
            tap.set_cut(is_cut);
        }
    }

    /// Makes the last node a witness, or leaves it a server. Fails if the data directory has that node in the other role.
    pub(crate) fn choose_witness(&mut self, has_witness: bool) -> Result<(), Failure> {
        let last = self.servers.len() as u64;
        let (has_other_role, kind, remedy) = match has_witness {
            true => (directory::has_server(&self.dir, last), "server", "remove"),
            false => (
                directory::of_witness(&self.dir, last).exists(),
                "witness",
                "add",
            ),
        };
        if has_other_role {
            let dir = self.dir.display();
            return Err(Failure::usage(format!(
                "node {last} is a {kind} in {dir}: {remedy} --witness, or choose another --dir"
            )));
        }
        if has_witness {
            self.witness = self.servers.pop_last().map(|(id, node)| (id, node.peer));
        }
        Ok(())
    }

    /// Returns the node IDs of the servers and the witness.
    pub(crate) fn ids(&self) -> Vec<u64> {
        let witness = self.witness.iter().map(|(id, _)| id);
        self.servers.keys().chain(witness).copied().collect()
    }

    pub(crate) fn start_all(&mut self) -> Result<(), Failure> {
        directory::check_old_stores(&self.dir, &self.ids())?;
        data_dir::create(&self.dir).map_err(|error| {
            let message = format!("cannot create a cluster in {}: {error}", self.dir.display());
            Failure::new(Failure::STORE, message)
        })?;
        self.ids().into_iter().try_for_each(|id| self.start_one(id))
    }

    /// The value of `--peers`.
    pub(crate) fn peers(&self) -> String {
        Vec::from_iter(self.servers.values().map(|node| &*node.peer)).join(",")
    }

    /// Starts this node, as a child that writes its log to a file beside its store.
    pub(crate) fn start_one(&mut self, id: u64) -> Result<(), Failure> {
        let cannot =
            |error: std::io::Error| Failure::failed(format!("cannot start node {id}: {error}"));
        let path = self.log_path(id);
        let log = std::fs::File::options()
            .create(true)
            .append(true)
            .open(&path);
        let log_start = std::fs::metadata(path).map_or(0, |file| file.len() as usize);
        self.log_starts.insert(id, log_start);
        let mut command = Command::new(env::current_exe().map_err(cannot)?);
        // The settings of a production node in this shell must not reach these nodes.
        for (name, _) in env::vars_os() {
            if name.to_string_lossy().starts_with("RAFTBARE_") && name != "RAFTBARE_LOG_LEVEL" {
                command.env_remove(name);
            }
        }
        if let Some(tap) = self.taps.get(&id) {
            tap.attach(&mut command);
        }
        command.stdout(Stdio::null());
        match (self.servers.get(&id), &self.witness) {
            (Some(server), _) => self.add_server_args(&mut command, id, server),
            (None, Some((_, address))) => {
                command.args(["witness", "--address", address, "--dir"]);
                command.arg(directory::of_witness(&self.dir, id));
            }
            (None, None) => return Ok(()),
        }
        command
            .arg("--stop-with-stdin")
            .stdin(Stdio::piped())
            .stderr(log.map_err(cannot)?)
            .kill_on_drop(true);
        // Only this process must receive Ctrl-C, so that it can stop the children itself.
        #[cfg(unix)]
        command.process_group(0);
        self.children.insert(id, command.spawn().map_err(cannot)?);
        Ok(())
    }

    fn add_server_args(&self, command: &mut Command, id: u64, own: &Addresses) {
        command
            .args(["serve", "--data-dir"])
            .arg(directory::of_server(&self.dir, id))
            .args(["--peers", &self.peers(), "--address", &own.peer])
            .args(["--json-api", &own.json_api, "--http", &own.http])
            // This creates a cluster only if none of the nodes has data.
            .args(["--allow-bootstrap", "true"]);
        if let Some((witness, address)) = &self.witness {
            command.args(["--witness", &format!("{witness}={address}")]);
        }
        if self.records {
            command
                .arg("--record")
                .arg(self.dir.join(format!("node-{id}.jsonl")));
        }
        if !self.taps.is_empty() {
            command.args(["--snapshot-after", SNAPSHOT_AFTER]);
        }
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

    pub(crate) fn is_any_running(&self) -> bool {
        self.children.values().any(|child| child.id().is_some())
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

    /// Returns why a node has exited: its error, or else the last line of its log.
    pub(crate) fn last_words(&self, id: u64) -> String {
        let log = self.recent_log(id);
        let error = log.lines().rev().find_map(|line| line.strip_prefix(ERROR));
        error.or(log.lines().last()).unwrap_or_default().to_owned()
    }

    /// Returns how many snapshots the nodes have received from leaders, according to their logs.
    pub(crate) fn loaded_snapshots(&self) -> usize {
        let logs = self.servers.keys().map(|id| {
            let log = std::fs::read_to_string(self.log_path(*id));
            log.unwrap_or_default()
        });
        logs.map(|log| log.matches(SNAPSHOT_LOADED).count()).sum()
    }

    pub(crate) async fn reports(&self) -> BTreeMap<u64, Option<Report>> {
        let mut reports = BTreeMap::new();
        for (&id, server) in &self.servers {
            reports.insert(id, Report::fetch(&server.http).await);
        }
        reports
    }
}

/// Connects a client whose requests take at most `limit`. The nodes may take that long to start, too.
pub(crate) async fn client(peers: String, limit: Duration) -> Result<Client<Pairs>, Failure> {
    let started = Instant::now();
    loop {
        match Client::open([&peers]).await {
            Err(Error::Unreachable(_)) if started.elapsed() < limit => {}
            opened => return Ok(opened?.with_timeout(limit)),
        }
    }
}
