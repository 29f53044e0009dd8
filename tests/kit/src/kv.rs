//! The key-value server: its command line, its clients, and its status.

mod client;
mod status;
mod workload;

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;

pub use client::{Addresses, Client, connect, get};
pub use status::{Member, Problem, Status, http_address, must_wait, status, until_witness_is_idle};
pub use workload::Workload;

/// Returns the command that runs a server until its standard input closes.
///
/// If none of the servers at `addresses` has data, they create a cluster. They number themselves in the order of their
/// addresses, which is the order of [`ports::addresses`](crate::ports::addresses).
pub fn serve(
    binary: impl AsRef<OsStr>,
    id: u64,
    addresses: &BTreeMap<u64, String>,
    dir: &Path,
) -> Command {
    let mut command = serve_without_bootstrap(binary, id, addresses, dir);
    command.args(["--allow-bootstrap", "true"]);
    command
}

/// As [`serve`], but a server without data waits until it can join a cluster, or for `init`.
pub fn serve_without_bootstrap(
    binary: impl AsRef<OsStr>,
    id: u64,
    addresses: &BTreeMap<u64, String>,
    dir: &Path,
) -> Command {
    let address = &addresses[&id];
    let mut command = Command::new(binary);
    command.args(["serve", "--stop-with-stdin", "--peers", &peers(addresses)]);
    command.args(["--address", address, "--http", &http_address(address)]);
    command.arg("--data-dir").arg(data_dir(dir, id));
    command
}

/// Returns the data directory that [`serve`] gives to a server of the cluster in `dir`. `raftbare-kv cluster` uses the same.
pub fn data_dir(dir: &Path, id: u64) -> PathBuf {
    dir.join(format!("node-{id}"))
}

/// Returns the value of `--peers`.
pub fn peers(addresses: &BTreeMap<u64, String>) -> String {
    Vec::from_iter(addresses.values().map(String::as_str)).join(",")
}
