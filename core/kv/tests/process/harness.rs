//! [`Nodes`]: servers and witnesses, driven through the command line.

use std::ffi::OsStr;
use std::ops::{Deref, DerefMut};
use std::process::Command;

use raftbare_kit::process::Signal;
use raftbare_kit::{Processes, ports, wait};

use crate::{KV, errors, kv, said};

/// What `status` says of three healthy voters.
pub(crate) const SAFE: &str = "any one member can fail";

/// Processes with a data directory each. Servers and clients get the current `addresses` as `--peers`.
pub(crate) struct Nodes(Processes);

impl Deref for Nodes {
    type Target = Processes;

    fn deref(&self) -> &Processes {
        &self.0
    }
}

impl DerefMut for Nodes {
    fn deref_mut(&mut self) -> &mut Processes {
        &mut self.0
    }
}

/// Returns addresses in the order in which a new cluster numbers its nodes.
pub(crate) fn sorted_addresses(count: u64) -> Vec<String> {
    let mut addresses = Vec::from_iter(ports::addresses(count).into_values());
    addresses.sort();
    addresses
}

impl Nodes {
    /// Gives addresses to servers 1 to `count`. Starts no process.
    pub(crate) fn stopped(count: u64) -> Self {
        let mut processes = Processes::new(0);
        processes.addresses = (1..).zip(sorted_addresses(count)).collect();
        Self(processes)
    }

    /// Starts a cluster of `count` servers, each with these arguments.
    pub(crate) fn running(count: u64, arguments: &[&str]) -> Self {
        let mut nodes = Self::stopped(count);
        nodes.start_all(arguments);
        nodes
    }

    /// Starts two servers and witness 4, and waits until all vote. Also returns the address of the witness.
    pub(crate) fn with_witness() -> (Self, String) {
        let (mut nodes, address) = (Self::stopped(2), ports::address());
        nodes.start_witness(4, &address, &[]);
        nodes.start_all(&["--witness", &format!("4={address}")]);
        nodes.until(1, &["status"], SAFE);
        (nodes, address)
    }

    /// Returns the command that runs a server until its standard input closes.
    pub(crate) fn serve(&self, binary: impl AsRef<OsStr>, id: u64) -> Command {
        let mut command = Command::new(binary);
        command.args(["serve", "--stop-with-stdin", "--allow-bootstrap=true"]);
        command.args(["--peers", &self.peers(), "--address", &self.addresses[&id]]);
        command.arg("--data-dir").arg(self.data_dir(id));
        command
    }

    pub(crate) fn start(&mut self, id: u64, arguments: &[&str]) {
        let mut command = self.serve(KV, id);
        self.0.start(id, command.args(arguments));
    }

    /// Starts each server that has an address, and waits until their cluster is healthy.
    pub(crate) fn start_all(&mut self, arguments: &[&str]) {
        for id in self.addresses.clone().into_keys() {
            self.start(id, arguments);
        }
        self.until(1, &["status"], "The cluster is healthy");
    }

    pub(crate) fn start_witness(&mut self, id: u64, address: &str, arguments: &[&str]) {
        let mut command = Command::new(KV);
        command.args(["witness", "--stop-with-stdin", "--address", address]);
        command.arg("--dir").arg(self.data_dir(id)).args(arguments);
        self.0.start(id, &mut command);
    }

    /// Stops a server that has served with SIGTERM, and returns its log.
    pub(crate) fn stop(&mut self, id: u64) -> String {
        self[id].signal(Signal::TERM);
        assert!(self[id].wait().success());
        self[id].log()
    }

    /// Waits until a node exits on its own. Returns its exit code and its error.
    pub(crate) fn exit_of(&mut self, id: u64) -> (Option<i32>, String) {
        (self[id].wait().code(), errors(&self[id].log()))
    }

    /// Returns the value of `--peers`.
    pub(crate) fn peers(&self) -> String {
        Vec::from_iter(self.addresses.values().cloned()).join(",")
    }

    /// Runs a client that must succeed, and returns its output.
    #[track_caller]
    pub(crate) fn run(&self, arguments: &[&str]) -> String {
        let output = kv(&[arguments, &["--peers", &self.peers()]].concat());
        assert!(output.status.success(), "{arguments:?}: {output:?}");
        String::from_utf8_lossy(&output.stdout).trim().to_owned()
    }

    /// Runs a client that must fail with exit code 1, and returns its error.
    #[track_caller]
    pub(crate) fn refused(&self, arguments: &[&str]) -> String {
        let (code, error) = said(&kv(&[arguments, &["--peers", &self.peers()]].concat()));
        assert_eq!(code, Some(1), "{arguments:?}: {error}");
        error
    }

    /// Runs an admin command in the data directory of a node. Returns its exit code, and all that it prints.
    pub(crate) fn admin(&self, id: u64, arguments: &[&str]) -> (Option<i32>, String) {
        let dir = self.data_dir(id);
        let output = kv(&[arguments, &["--data-dir", dir.to_str().unwrap()]].concat());
        let text = String::from_utf8([output.stdout, output.stderr].concat());
        (output.status.code(), text.unwrap())
    }

    /// Runs an admin command once, which must end with this exit code and print this text.
    #[track_caller]
    pub(crate) fn expect(&self, id: u64, arguments: &[&str], code: i32, expected: &str) {
        let (found, text) = self.admin(id, arguments);
        let is_expected = found == Some(code) && text.contains(expected);
        assert!(is_expected, "{arguments:?}: {found:?}: {text}");
    }

    /// Repeats an admin command until it prints this text, and returns all that it has then printed.
    #[track_caller]
    pub(crate) fn until(&self, id: u64, arguments: &[&str], expected: &str) -> String {
        let mut last = String::new();
        wait::blocking(&format!("{arguments:?} prints `{expected}`"), || {
            let (_, text) = self.admin(id, arguments);
            if text != last {
                println!("{arguments:?}: {text}");
                last = text;
            }
            last.contains(expected).then(|| last.clone())
        })
    }

    /// Makes this server the leader. A server that has been elected has all writes, and the whole membership.
    #[track_caller]
    pub(crate) fn transfer(&self, id: u64) {
        let leads = format!("Node {id} leads");
        self.until(id, &["transfer", &id.to_string()], &leads);
    }
}
