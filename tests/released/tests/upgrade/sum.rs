//! Processes of `examples/sum.rs`.

use std::process::Stdio;
use std::time::Duration;

use raftbare_kv::processes::free_ports;
use raftbare_server::{Stop, Witness};
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};
use tokio::time::timeout;

use crate::nodes::PATIENCE;
use crate::programs::built;

/// The libraries that the program is built on.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Version {
    Released,
    Today,
}

/// The folder and the addresses for the nodes 1 to 3, and the sum that they must have.
pub(crate) struct Cluster {
    folder: TempDir,
    addresses: Vec<String>,
    sum: u64,
}

impl Cluster {
    pub(crate) fn new() -> Self {
        let ports = free_ports(3).unwrap().into_iter();
        Self {
            folder: tempfile::tempdir().unwrap(),
            addresses: ports.map(|port| format!("127.0.0.1:{port}")).collect(),
            sum: 0,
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
        let program = built(match version {
            Version::Released => "RAFTBARE_SUM_RELEASED",
            Version::Today => "RAFTBARE_SUM_TODAY",
        });
        let mut child = Command::new(program)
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

    pub(crate) async fn kill(&mut self) {
        self.child.kill().await.unwrap();
    }
}
