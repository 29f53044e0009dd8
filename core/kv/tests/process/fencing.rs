//! `recover` at one server while the other one, the leader, is only frozen.

use std::process::Command;

use raftbare_kit::process::Signal;
use raftbare_kit::{Process, ports};

use crate::KV;
use crate::harness::Nodes;

#[test]
fn a_frozen_leader_gives_out_no_lock_after_the_other_server_was_recovered() {
    let address = ports::address();
    let witness = ["--witness", &format!("4={address}")];
    let mut nodes = Nodes::pair([&witness; 2]);
    nodes.start_witness(4, &address, &[]);
    nodes.until(&["status"], "voters [1, 2, 4]");
    // A server that has been elected has the whole membership.
    nodes.until(&["transfer", "2"], "node 2 leads");
    nodes.until(&["transfer", "1"], "node 1 leads");
    nodes[2].kill();
    // The witness stores six positions, and then its grant.
    for _ in 0..15 {
        nodes.run(&["put", "color", "red"]);
    }
    nodes[1].signal(Signal::STOP);

    assert_eq!(
        nodes.recover("2", "1,4", &address),
        (Some(0), String::new())
    );
    // The servers stay partitioned: each has an address for the other one at which nothing listens.
    let old = nodes.addresses[&1].clone();
    nodes.addresses = [(2, ports::address())].into();
    nodes.start(2, &[]);
    nodes.run(&["cas", "lock", "new"]);

    let mut client = Command::new(KV);
    client.args(["cas", "lock", "old", "--peers", &format!("1={old}")]);
    let mut client = Process::start(&mut client);
    nodes[1].signal(Signal::CONT);
    let has_lock = client.wait().success();
    assert!(!has_lock, "two clients hold the lock");
    assert_eq!(nodes.client(&["get", "lock"]).1, "new");

    nodes.addresses = [(1, old)].into();
    nodes.until(&["status"], "its cluster was recovered on another server");
    let (_, status, _) = nodes.client(&["status"]);
    assert!(!status.contains("erase"), "{status}");
    nodes[1].kill();
    let (code, error) = nodes.recover("1", "2,4", &address);
    assert!(
        code != Some(0) && error.contains("already recovered on node 2"),
        "{code:?}: {error}"
    );
}
