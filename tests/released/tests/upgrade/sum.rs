//! Processes of `examples/sum.rs`, of `examples/sum_sqlite.rs`, of `raftbare-witness` and of `raftbare-ctl`.

use std::process::Command;
use std::time::Duration;
use std::{fs, thread};

use raftbare_kit::{Process, ports, wait};
use raftbare_released::files::{directory, unpack_directory};
use tempfile::TempDir;

use crate::versions::Version;

/// A database computes a checksum at the first command of each such period.
const CHECKSUM_PERIOD: Duration = Duration::from_secs(1);

/// The directory and the addresses for the nodes 1 to 4, and the sum that they must have.
pub(crate) struct Cluster {
    /// `SUM` or `SUM_SQLITE`.
    program: &'static str,
    directory: TempDir,
    addresses: Vec<String>,
    sum: u64,
}

impl Cluster {
    pub(crate) fn new() -> Self {
        Self {
            program: "SUM",
            directory: tempfile::tempdir().unwrap(),
            addresses: ports::addresses(4).into_values().collect(),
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

    /// Copies stored data directories into the cluster. Their nodes have acknowledged this sum.
    pub(crate) fn with_files(self, name: &str, sum: u64) -> Self {
        let files = directory().join(format!("{name}.store"));
        unpack_directory(&files, self.directory.path()).unwrap();
        Self { sum, ..self }
    }

    /// Starts or restarts one of the first `count` nodes.
    pub(crate) fn start_initial(&self, version: Version, id: usize, count: usize) -> Process {
        self.start_as(version, "found", id, count)
    }

    /// Like [`start_initial`](Self::start_initial), with other first arguments, such as `peers`.
    pub(crate) fn start_as(
        &self,
        version: Version,
        role: &str,
        id: usize,
        count: usize,
    ) -> Process {
        self.start(version, &format!("{role} {id}"), 1..=count)
    }

    /// Deletes the data directory of a stopped node.
    pub(crate) fn lose_data(&self, id: usize) {
        fs::remove_dir_all(self.directory.path().join(id.to_string())).unwrap();
    }

    pub(crate) fn join(&self, version: Version, id: usize, member: usize) -> Process {
        self.start(version, &format!("join {id}"), [id, member])
    }

    /// Starts a new cluster from the last backup.
    pub(crate) fn restore(&self, version: Version, id: usize) -> Process {
        self.start(version, &format!("restore {id}"), [id])
    }

    /// Starts or restarts the witness program as node 3, which joins at a server.
    pub(crate) fn witness_program(&self, version: Version, member: usize) -> Process {
        let mut command = Command::new(version.program("WITNESS"));
        command
            .args(["--id", "3", "--dir", "3", "--address", &self.addresses[2]])
            .args(["--join", &self.addresses[member - 1]])
            .current_dir(&self.directory);
        Process::start(&mut command)
    }

    /// Repeats a command of `raftbare-ctl` until it has this exit code, and prints this text. Returns its standard output.
    #[track_caller]
    pub(crate) fn expect_ctl(
        &self,
        version: Version,
        arguments: &str,
        code: i32,
        text: &str,
    ) -> String {
        let mut command = Command::new(version.program("CTL"));
        command
            .args(arguments.split(' '))
            .current_dir(&self.directory);
        wait::blocking(&format!("`{arguments}` says {text:?}"), || {
            let output = command.output().unwrap();
            let [out, error] =
                [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
            print!("{out}{error}");
            let has_text = out.contains(text) || error.contains(text);
            (output.status.code() == Some(code) && has_text).then_some(out)
        })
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
        let mut command = Command::new(version.program(self.program));
        command
            .args(role.split(' '))
            .args(nodes.into_iter().map(|id| &self.addresses[id - 1]))
            .current_dir(&self.directory);
        Process::start(&mut command)
    }

    /// Each process reads the sum, and adds to it.
    #[allow(single_use_lifetimes, reason = "`impl Trait` cannot elide it")]
    pub(crate) fn expect_progress<'a>(&mut self, all: impl IntoIterator<Item = &'a mut Process>) {
        for process in all {
            assert_eq!(ask(process, "read"), self.sum, "{process}");
            self.sum += 7;
            assert_eq!(ask(process, "add 7"), self.sum, "{process}");
        }
    }

    /// Reads the sum at a node, and adds 0, which adds 1 in format 2 of the database. Returns whether it has.
    pub(crate) fn has_format_2(&mut self, node: &mut Process) -> bool {
        let before = self.sum;
        assert_eq!(ask(node, "read"), before, "{node}");
        self.sum = ask(node, "add 0");
        self.sum > before
    }

    /// Takes a write into account that has got no response, if the node has applied it.
    pub(crate) fn settle(&mut self, node: &mut Process, unacknowledged: u64) {
        if ask(node, "read") != self.sum {
            self.sum += unacknowledged;
        }
    }

    /// Writes for longer than the nodes take to compare their checksums, and expects no divergence.
    pub(crate) fn expect_no_divergence(&mut self, nodes: &mut [Process]) {
        for _ in 0..3 {
            thread::sleep(CHECKSUM_PERIOD);
            self.expect_progress(&mut *nodes);
        }
        nodes.iter_mut().for_each(expect_healthy);
    }

    /// Adds a number at which node 3 diverges. `node` must be another node.
    pub(crate) fn diverge(&mut self, node: &mut Process) {
        self.sum += 13;
        assert_eq!(ask(node, "add 13"), self.sum, "{node}");
    }

    /// Waits until the watch of a client shows the current sum.
    pub(crate) fn expect_watched(&self, client: &mut Process) {
        let mut seen = 0;
        while seen < self.sum {
            seen = ask(client, "watch");
        }
        assert_eq!(seen, self.sum, "{client}");
    }
}

/// Sends a request to a node or a client, and returns the response.
#[track_caller]
pub(crate) fn ask(process: &mut Process, request: &str) -> u64 {
    process.send_line(request);
    process.read_line().parse().unwrap()
}

/// Waits until the status of a node has no problems.
pub(crate) fn expect_healthy(node: &mut Process) {
    wait::blocking("the node has no problems", || {
        (ask(node, "problems") == 0).then_some(())
    });
}
