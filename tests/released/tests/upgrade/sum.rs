//! Processes of `examples/sum.rs` and `examples/sum_sqlite.rs`, and of `raftbare-witness`.

use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use raftbare_kv::processes::free_ports;
use raftbare_server::{Stop, Witness};
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};
use tokio::time::timeout;

use crate::nodes::{PATIENCE, eventually};
use crate::programs::built;

/// The libraries that the program is built on.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Version {
    V0_1_3,
    V0_1_4,
    Today,
}

impl Version {
    fn program(self, name: &str) -> PathBuf {
        let version = match self {
            Self::V0_1_3 => "0_1_3",
            Self::V0_1_4 => "0_1_4",
            Self::Today => "TODAY",
        };
        built(&format!("RAFTBARE_{name}_{version}"))
    }
}

/// The folder and the addresses for the nodes 1 to 3, and the sum that they must have.
pub(crate) struct Cluster {
    /// `SUM` or `SUM_SQLITE`.
    program: &'static str,
    folder: TempDir,
    addresses: Vec<String>,
    sum: u64,
}

impl Cluster {
    pub(crate) fn new() -> Self {
        let ports = free_ports(3).unwrap().into_iter();
        Self {
            program: "SUM",
            folder: tempfile::tempdir().unwrap(),
            addresses: ports.map(|port| format!("127.0.0.1:{port}")).collect(),
            sum: 0,
        }
    }

    /// A cluster whose nodes have their state in SQLite.
    pub(crate) fn with_sqlite() -> Self {
        Self {
            program: "SUM_SQLITE",
            ..Self::new()
        }
    }

    /// Starts or restarts one of the first `count` nodes.
    pub(crate) fn found(&self, version: Version, id: usize, count: usize) -> Process {
        self.start(version, &format!("found {id}"), 1..=count)
    }

    pub(crate) fn join(&self, version: Version, id: usize, member: usize) -> Process {
        self.start(version, &format!("join {id}"), [id, member])
    }

    /// Starts a new cluster from the last backup.
    pub(crate) fn restore(&self, version: Version, id: usize) -> Process {
        self.start(version, &format!("restore {id}"), [id])
    }

    /// Lets a new witness ask a node to add it as node 3.
    pub(crate) async fn witness(&self, member: usize, timeout: Duration) -> Result<Witness, Stop> {
        let folder = tempfile::tempdir_in(&self.folder).unwrap().keep();
        let witness = Witness::builder(&self.addresses[2], folder);
        witness
            .join(3, &self.addresses[member - 1])
            .timeout(timeout)
            .start()
            .await
    }

    /// Starts or restarts the witness program as node 3, which joins at a server.
    pub(crate) fn witness_program(&self, version: Version, member: usize) -> Child {
        Command::new(version.program("WITNESS"))
            .args(["--id", "3", "--dir", "3", "--address", &self.addresses[2]])
            .args(["--join", &self.addresses[member - 1]])
            .current_dir(&self.folder)
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .expect("the program starts")
    }

    /// Starts a client that is given the address of one node.
    pub(crate) fn client(&self, version: Version, node: usize) -> Process {
        self.start(version, "client", [node])
    }

    fn start(
        &self,
        version: Version,
        role: &str,
        nodes: impl IntoIterator<Item = usize>,
    ) -> Process {
        let mut child = Command::new(version.program(self.program))
            .args(role.split(' '))
            .args(nodes.into_iter().map(|id| &self.addresses[id - 1]))
            .current_dir(&self.folder)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .expect("the program starts");
        Process {
            name: format!("`{role}` ({version:?})"),
            answers: BufReader::new(child.stdout.take().unwrap()).lines(),
            child,
        }
    }

    /// Each process reads the sum, and adds to it.
    pub(crate) async fn expect_progress(&mut self, all: impl IntoIterator<Item = &mut Process>) {
        for process in all {
            assert_eq!(process.ask("read").await, self.sum, "{}", process.name);
            self.sum += 7;
            assert_eq!(process.ask("add 7").await, self.sum, "{}", process.name);
        }
    }

    /// Waits until the watch of a client shows the current sum.
    pub(crate) async fn expect_watched(&self, client: &mut Process) {
        let mut seen = 0;
        while seen < self.sum {
            seen = client.ask("watch").await;
        }
        assert_eq!(seen, self.sum, "{}", client.name);
    }
}

/// A node or a client. It is killed when this is dropped.
pub(crate) struct Process {
    name: String,
    child: Child,
    answers: Lines<BufReader<ChildStdout>>,
}

impl Process {
    pub(crate) async fn ask(&mut self, request: &str) -> u64 {
        let line = format!("{request}\n");
        let input = self.child.stdin.as_mut().unwrap();
        input.write_all(line.as_bytes()).await.expect(&self.name);
        match timeout(PATIENCE, self.answers.next_line()).await {
            Ok(Ok(Some(answer))) => answer.parse().unwrap(),
            other => panic!("{} does not answer `{request}`: {other:?}", self.name),
        }
    }

    /// Waits until the status of this node has no problems.
    pub(crate) async fn expect_healthy(&mut self) {
        let is_healthy = async || (self.ask("problems").await == 0).then_some(());
        eventually("a status without problems", is_healthy).await;
    }

    pub(crate) async fn kill(&mut self) {
        self.child.kill().await.unwrap();
    }
}
