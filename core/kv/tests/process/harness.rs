//! [`Nodes`]: servers and witnesses, driven through the command line.

use std::ops::{Deref, DerefMut};
use std::path::PathBuf;
use std::process::Command;

use raftbare_kit::process::Signal;
use raftbare_kit::{Processes, kv, ports, wait};

use crate::{KV, errors, kv, said};

/// The leader logs this when its cluster gets an identity.
pub(crate) const LISTED: &str = "registering a member";

/// Processes with one `--dir`. Servers and clients get the current `addresses` as `--peers`.
pub(crate) struct Nodes {
    processes: Processes,
    pub(crate) dir: PathBuf,
}

impl Deref for Nodes {
    type Target = Processes;

    fn deref(&self) -> &Processes {
        &self.processes
    }
}

impl DerefMut for Nodes {
    fn deref_mut(&mut self) -> &mut Processes {
        &mut self.processes
    }
}

impl Nodes {
    /// Gives addresses to servers 1 to `count`. Starts no process.
    pub(crate) fn stopped(count: u64) -> Self {
        let processes = Processes::new(count);
        let dir = processes.dir().to_owned();
        Self { processes, dir }
    }

    /// As [`stopped`](Self::stopped), but server 1 bootstraps a cluster alone.
    pub(crate) fn new(count: u64) -> Self {
        let mut nodes = Self::stopped(count);
        nodes.bootstrap(1, &[1], &[]);
        nodes
    }

    /// Starts servers 1 and 2 as a cluster, each with these arguments. Server 3 has an address.
    pub(crate) fn pair(arguments: [&[&str]; 2]) -> Self {
        let mut nodes = Self::stopped(3);
        nodes.bootstrap(1, &[1, 2], arguments[0]);
        nodes.start(2, arguments[1]);
        nodes
    }

    /// Starts a cluster of `count` servers. Each has the whole membership, and the color "red". Server 1 leads.
    pub(crate) fn running(count: u64) -> Self {
        let mut nodes = Self::new(count);
        nodes[1].wait_for_log(LISTED);
        nodes.run(&["put", "color", "red"]);
        for id in 2..=count {
            nodes.start(id, &[]);
            nodes.until(&["add-node", &nodes.peer(id)], "is a voter");
        }
        // A server that has been elected has the whole log.
        for id in (1..=count).rev() {
            nodes.until(&["transfer", &id.to_string()], &format!("node {id} leads"));
        }
        nodes
    }

    /// Creates a cluster of these voters at node `id`, unless that node has a store.
    pub(crate) fn init(&self, id: u64, voters: &[u64]) {
        // No peer answers at these addresses, so a test can also make the mistakes that `init` would notice.
        let voters = voters.iter().map(|voter| (*voter, ports::address()));
        kv::init(KV, id, &voters.collect(), &self.dir);
    }

    /// Calls [`init`](Self::init), and starts that node.
    pub(crate) fn bootstrap(&mut self, id: u64, voters: &[u64], arguments: &[&str]) {
        self.init(id, voters);
        self.start(id, arguments);
    }

    pub(crate) fn start(&mut self, id: u64, arguments: &[&str]) {
        let mut command = kv::serve(KV, id, &self.addresses, &self.dir);
        self.processes.start(id, command.args(arguments));
    }

    pub(crate) fn start_witness(&mut self, id: u64, address: &str, arguments: &[&str]) {
        let mut command = Command::new(KV);
        command.args(["witness", "--address", address, "--dir"]);
        command.arg(&self.dir).args(arguments);
        self.processes.start(id, &mut command);
    }

    /// Stops a server with SIGTERM, and returns its log.
    pub(crate) fn stop(&mut self, id: u64) -> String {
        // Until then, the signal would kill the process.
        self[id].wait_for_log("listens");
        self[id].signal(Signal::TERM);
        assert!(self[id].wait().success());
        let log = self[id].log();
        assert!(log.contains("node stopped"), "{log}");
        log
    }

    /// Waits until a node exits on its own. Returns its exit code and its error.
    pub(crate) fn exit_of(&mut self, id: u64) -> (Option<i32>, String) {
        (self[id].wait().code(), errors(&self[id].log()))
    }

    /// Gives later starts an empty data directory.
    pub(crate) fn replace_dir(&mut self) {
        self.dir = tempfile::tempdir_in(self.processes.dir()).unwrap().keep();
    }

    /// Returns `ID=ADDRESS`, as `add-node` takes it.
    pub(crate) fn peer(&self, id: u64) -> String {
        format!("{id}={}", self.addresses[&id])
    }

    /// Runs a client. Returns its exit code, its output, and its error.
    pub(crate) fn client(&self, arguments: &[&str]) -> (Option<i32>, String, String) {
        let output = kv(&[arguments, &["--peers", &kv::peers(&self.addresses)]].concat());
        let text = String::from_utf8_lossy(&output.stdout).trim().to_owned();
        let (code, error) = said(&output);
        (code, text, error)
    }

    /// Runs a client that must succeed, and returns its output.
    #[track_caller]
    pub(crate) fn run(&self, arguments: &[&str]) -> String {
        let (code, text, error) = self.client(arguments);
        assert_eq!(code, Some(0), "{arguments:?}: {error}");
        text
    }

    /// Runs a client that must fail with exit code 1, and returns its error.
    #[track_caller]
    pub(crate) fn refused(&self, arguments: &[&str]) -> String {
        let (code, text, error) = self.client(arguments);
        assert_eq!(code, Some(1), "{arguments:?}: {text}{error}");
        error
    }

    /// Repeats a command until its output or its error has this text. Returns its exit code.
    #[track_caller]
    pub(crate) fn until(&self, arguments: &[&str], expected: &str) -> Option<i32> {
        let mut last = String::new();
        wait::blocking(&format!("{arguments:?} prints `{expected}`"), || {
            let (code, text, error) = self.client(arguments);
            let output = text + &error;
            if output != last {
                println!("{arguments:?}: {output}");
                last = output;
            }
            last.contains(expected).then_some(code)
        })
    }

    /// Runs `recover` for a server whose witness is node 4. Returns the exit code and the error.
    pub(crate) fn recover(&self, id: &str, others: &str, witness: &str) -> (Option<i32>, String) {
        let (dir, witness) = (self.dir.to_str().unwrap(), format!("--witness=4={witness}"));
        let arguments = [
            "recover",
            "--id",
            id,
            "--others",
            others,
            "--dir",
            dir,
            &witness,
            "--accept-data-loss",
        ];
        said(&kv(&arguments))
    }
}
