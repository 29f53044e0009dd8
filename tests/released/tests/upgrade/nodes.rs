//! The nodes of a cluster, each a process of one of the programs.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::{Duration, Instant};

use raftbare::NodeId;
use raftbare::replica::{Replica, ReplicaOptions};
use raftbare_kv::client::{Client, status};
use raftbare_kv::pairs::Pairs;
use raftbare_kv::processes::free_ports;
use raftbare_kv::protocol::Status;
use raftbare_kv::store::{self, Form};
use raftbare_kv::v1::Machine;
use raftbare_service::driver::ReplicatedState as _;
use raftbare_service::engine::Replicated;
use tempfile::TempDir;
use tokio::process::{Child, Command};
use tokio::time::sleep;

use crate::programs::Program;

/// Only a cluster that hangs needs this long: an election takes about a second, and the machine may be busy.
pub(crate) const PATIENCE: Duration = Duration::from_secs(120);

pub(crate) fn block_on(test: impl Future<Output = ()>) {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_all().build().unwrap().block_on(test);
}

/// Asks until there is an answer.
pub(crate) async fn eventually<T>(what: &str, mut ask: impl AsyncFnMut() -> Option<T>) -> T {
    let begun = Instant::now();
    while begun.elapsed() < PATIENCE {
        if let Some(answer) = ask().await {
            return answer;
        }
        sleep(Duration::from_millis(10)).await;
    }
    panic!("waited {} s in vain: {what}", PATIENCE.as_secs());
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum End {
    /// As its operator stops it.
    Stopped,
    /// Without a warning.
    Killed,
}

/// The processes are killed when this is dropped.
pub(crate) struct Nodes {
    dir: TempDir,
    pub(crate) peers: BTreeMap<u64, String>,
    running: BTreeMap<u64, (Program, Child)>,
}

impl Nodes {
    /// Starts nodes from 1 on, which create a cluster.
    pub(crate) fn start(programs: &[Program]) -> Self {
        let ports = free_ports(programs.len()).unwrap();
        let addresses = ports.iter().map(|port| format!("127.0.0.1:{port}"));
        let mut nodes = Self {
            dir: tempfile::tempdir().unwrap(),
            peers: (1..).zip(addresses).collect(),
            running: BTreeMap::new(),
        };
        for (id, &program) in (1..).zip(programs) {
            nodes.start_node(id, program);
        }
        nodes
    }

    /// Starts a node of which the others know nothing, and returns its address.
    pub(crate) fn start_another(&mut self, id: u64, program: Program) -> String {
        self.peers
            .insert(id, format!("127.0.0.1:{}", free_ports(1).unwrap()[0]));
        self.start_node(id, program);
        self.peers[&id].clone()
    }

    /// Only a cluster with the new format serves the client of a service.
    pub(crate) async fn expect_new_format(&self) {
        let connect = async || {
            raftbare_server::Client::<Pairs>::connect(self.peers.values())
                .await
                .ok()
        };
        eventually("the new format", connect).await;
    }

    /// The value of `--peers`.
    pub(crate) fn peers_argument(&self) -> String {
        let peers = self.peers.iter().map(|(id, at)| format!("{id}={at}"));
        peers.collect::<Vec<_>>().join(",")
    }

    pub(crate) fn client(&self) -> Client {
        Client::new(self.peers.clone(), PATIENCE)
    }

    pub(crate) fn file(&self, id: u64, kind: &str) -> PathBuf {
        self.dir.path().join(format!("node-{id}.{kind}"))
    }

    fn start_node(&mut self, id: u64, program: Program) {
        let mut log = std::fs::File::options();
        let log = log.create(true).append(true).open(self.file(id, "log"));
        let voters: Vec<_> = self.peers.keys().map(u64::to_string).collect();
        let mut command = Command::new(program.path());
        command
            .args(["serve", "--id", &id.to_string()])
            .args(["--peers", &self.peers_argument()])
            .args(["--snapshot-after", "100", "--stop-with-stdin", "--dir"])
            .arg(self.dir.path())
            .stdin(Stdio::piped())
            .stderr(log.unwrap())
            .kill_on_drop(true);
        if id == 1 {
            command.args(["--found", &voters.join(",")]);
        }
        if program == Program::TodayInOldFormat {
            command.arg("--keep-old-format");
        }
        if program == Program::TodayWithRedb {
            command.args(["--store", "redb"]);
        }
        let child = command.spawn().expect("the program starts");
        self.running.insert(id, (program, child));
    }

    /// Ends a node, and starts this program on its store. The others cut their logs in between, so the node also needs
    /// a snapshot of the leader.
    pub(crate) async fn replace(&mut self, id: u64, end: End, program: Program) {
        self.end(id, end).await;
        let last = self.leader_status().await.last;
        eventually("the leader has cut its log", async || {
            (self.leader().await?.snapshot > last).then_some(())
        })
        .await;
        self.start_node(id, program);
        self.expect_applied(id).await;
    }

    async fn end(&mut self, id: u64, end: End) {
        let (program, mut child) = self.running.remove(&id).expect("the node runs");
        match end {
            End::Stopped => {
                drop(child.stdin.take());
                let status = child.wait().await.unwrap();
                assert!(status.success(), "node {id}, {program:?}: {status}");
            }
            End::Killed => {
                let ended = child.try_wait().unwrap();
                assert_eq!(
                    ended, None,
                    "node {id}, {program:?}, has stopped unexpectedly"
                );
                child.kill().await.unwrap();
            }
        }
    }

    /// Waits until a node has applied all that is in the leader's log now.
    async fn expect_applied(&self, id: u64) {
        let last = self.leader_status().await.last;
        eventually("the node has applied the log", async || {
            let status = status(&self.peers[&id]).await.ok()?;
            (status.applied >= last).then_some(())
        })
        .await;
    }

    pub(crate) async fn leader(&self) -> Option<Status> {
        let mut leaders = Vec::new();
        for id in self.running.keys() {
            leaders.extend(status(&self.peers[id]).await);
        }
        leaders.retain(|status| status.role == "leader");
        leaders.into_iter().max_by_key(|status| status.term)
    }

    async fn leader_status(&self) -> Status {
        eventually("a leader", async || self.leader().await).await
    }

    pub(crate) async fn hand_over_to(&self, id: u64) {
        let mut client = self.client();
        eventually("the node leads", async || {
            client.transfer_leadership(id).await.ok()
        })
        .await;
    }

    /// Stops all nodes when they have applied the same commands, and compares what they have made of them.
    pub(crate) async fn expect_equal_states(mut self) {
        let ids: Vec<_> = self.peers.keys().copied().collect();
        for &id in &ids {
            self.expect_applied(id).await;
        }
        for &id in &ids {
            self.end(id, End::Stopped).await;
        }
        let states = ids.into_iter().map(|id| self.stored_state(id));
        let states: Vec<_> = states.collect();
        assert!(states[0].len() > 100);
        assert!(states.iter().all(|state| *state == states[0]), "{states:?}");
    }

    /// Returns a snapshot of the state after all that is in the store of a node.
    fn stored_state(&self, id: u64) -> Vec<u8> {
        let id = NodeId::new(id);
        let file = self.file(id.get(), "redb");
        let (store, loaded) = store::open(&file, id, Form::Log, true).unwrap();
        let mut state = Replicated::<Machine>::default();
        let replica = Replica::restart(id, ReplicaOptions::default(), loaded.stored).unwrap();
        if let Some(snapshot) = replica.snapshot() {
            let len = usize::try_from(snapshot.len()).unwrap();
            let bytes = store.snapshot().unwrap().read(0, len).unwrap();
            state.load(&bytes).unwrap();
        }
        let entries = replica.node().log().entries();
        for (position, _) in entries.iter_with_positions() {
            if let Some(payload) = replica.payload(position) {
                state.apply(position.index.get(), payload).unwrap();
            }
        }
        let mut bytes = Vec::new();
        state.save(&mut bytes).unwrap();
        bytes
    }
}
