//! The key-value server: its command line, its clients, and the state of a cluster with a witness.

mod client;
mod workload;

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::path::Path;
use std::process::Command;

use raftbare_kv::client::{report, status};
use raftbare_kv::protocol::witnesses::State;

pub use client::{Addresses, Client};
pub use workload::Workload;

use crate::wait;

/// Returns the command that runs a server until its standard input closes.
pub fn serve(
    binary: impl AsRef<OsStr>,
    id: u64,
    addresses: &BTreeMap<u64, String>,
    dir: &Path,
) -> Command {
    let mut command = Command::new(binary);
    command.args(["serve", "--id", &id.to_string(), "--stop-with-stdin"]);
    command.args(["--peers", &peers(addresses), "--dir"]);
    command.arg(dir);
    command
}

/// Creates a cluster of `voters` at node `id`, unless that node has been started or initialized before.
pub fn init(binary: impl AsRef<OsStr>, id: u64, voters: &BTreeMap<u64, String>, dir: &Path) {
    if dir.join(format!("node-{id}.redb")).exists() {
        return;
    }
    let mut command = Command::new(binary);
    command.args(["init", "--id", &id.to_string(), "--peers", &peers(voters)]);
    let output = command
        .arg("--dir")
        .arg(dir)
        .output()
        .expect("the binary starts");
    assert!(output.status.success(), "{output:?}");
}

/// Returns the value of `--peers`.
pub fn peers(addresses: &BTreeMap<u64, String>) -> String {
    let peers = addresses.iter().map(|(id, at)| format!("{id}={at}"));
    peers.collect::<Vec<_>>().join(",")
}

/// Waits until the witness of servers 1 and 2 is idle, and the follower has caught up. Returns the leader and the follower.
pub async fn until_witness_is_idle(servers: &BTreeMap<u64, String>) -> (u64, u64) {
    let mut goal = None;
    wait::until_ok("the witness is idle", async || {
        let mut seen = Vec::new();
        for (leader, follower) in [(1, 2), (2, 1)] {
            let Ok((own, witnesses)) = report(&servers[&leader]).await else {
                continue;
            };
            let is_idle = witnesses.all.iter().any(|it| it.state == State::Rests);
            if is_idle && own.voters.len() == 3 && own.new_voters.is_empty() {
                let goal = *goal.get_or_insert(own.commit);
                let other = status(&servers[&follower]).await;
                if other.is_ok_and(|it| it.term == own.term && it.applied >= goal) {
                    return Ok((leader, follower));
                }
            }
            seen.push((own, witnesses));
        }
        Err(format!("{seen:#?}"))
    })
    .await
}

/// Returns whether this server must wait for the other server, because the witness is ahead of it.
pub async fn must_wait(address: &str) -> bool {
    let witnesses = report(address).await.map(|it| it.1.all).unwrap_or_default();
    witnesses
        .iter()
        .any(|it| matches!(it.state, State::WaitsFor(_)))
}
