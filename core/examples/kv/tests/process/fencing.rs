//! `recover` at one server while the other one, the leader, is only frozen.

use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};

use crate::nodes::Nodes;
use crate::{KV, free_address, kv, said};

impl Nodes {
    fn signal(&self, id: u64, signal: Signal) {
        let pid = Pid::from_raw(self.children[&id].id().try_into().unwrap());
        kill_process(pid.unwrap(), signal).unwrap();
    }
}

#[test]
fn a_frozen_leader_gives_out_no_lock_after_the_other_server_was_recovered() {
    let address = free_address();
    let witness = ["--witness", &format!("4={address}")];
    let mut nodes = Nodes::pair([&witness; 2]);
    nodes.start_witness(4, &address, &[]);
    nodes.until(&["status"], "voters [1, 2, 4]");
    // A server that has been elected has the whole membership.
    nodes.until(&["transfer", "2"], "node 2 leads");
    nodes.until(&["transfer", "1"], "node 1 leads");
    nodes.kill(2);
    // The witness stores six positions, and then its grant.
    for _ in 0..15 {
        assert_eq!(nodes.client(&["put", "color", "red"]).0, Some(0));
    }
    nodes.signal(1, Signal::STOP);

    let dir = nodes.dir.path().to_str().unwrap().to_owned();
    let recover = |id, others| {
        let arguments = ["recover", "--id", id, "--others", others, "--dir", &dir];
        said(&kv(&[&arguments[..], &witness].concat()))
    };
    assert_eq!(recover("2", "1,4"), (Some(0), String::new()));
    // The servers stay partitioned: each has an address for the other one at which nothing listens.
    let old = format!("1={}", nodes.address(1));
    nodes.peers = format!("2={}", free_address());
    nodes.start(2, &[]);
    assert_eq!(nodes.client(&["cas", "lock", "new"]).0, Some(0));

    let mut client = Command::new(KV);
    client.args(["cas", "lock", "old", "--peers", &old]);
    let mut client = client.stderr(Stdio::null()).spawn().unwrap();
    nodes.signal(1, Signal::CONT);
    let has_lock = client.wait().unwrap().success();
    assert!(!has_lock, "two clients hold the lock");
    assert_eq!(nodes.client(&["get", "lock"]).1, "new");

    nodes.peers = old;
    nodes.until(&["status"], "its cluster was recovered on another server");
    let (_, status, _) = nodes.client(&["status"]);
    assert!(!status.contains("erase"), "{status}");
    nodes.kill(1);
    let (code, error) = recover("1", "2,4");
    assert!(
        code != Some(0) && error.contains("already recovered on node 2"),
        "{code:?}: {error}"
    );
}
