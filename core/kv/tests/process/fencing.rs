//! `recover` at one server while the other one, the leader, is only frozen.

use std::process::Command;

use raftbare_kit::process::Signal;
use raftbare_kit::{Process, ports};

use crate::KV;
use crate::harness::Nodes;

#[test]
fn a_frozen_leader_gives_out_no_lock_after_the_other_server_was_recovered() {
    let (mut nodes, _) = Nodes::with_witness();
    nodes.transfer(2);
    nodes.transfer(1);
    nodes[2].kill();
    // The witness stores six positions, and then its grant.
    for _ in 0..15 {
        nodes.run(&["put", "color", "red"]);
    }
    nodes[1].signal(Signal::STOP);

    let recover = ["recover", "--accept-data-loss"];
    nodes.expect(2, &recover, 0, "Node 2 is the only member");
    // The servers stay partitioned: node 1 has an address for node 2 at which nothing listens.
    let old = nodes.addresses[&1].clone();
    nodes.addresses = [(2, ports::address())].into();
    nodes.start(2, &[]);
    nodes.run(&["cas", "lock", "new"]);

    let mut client = Command::new(KV);
    let mut client = Process::start(client.args(["cas", "lock", "old", "--peers", &old]));
    nodes[1].signal(Signal::CONT);
    let has_lock = client.wait().success();
    assert!(!has_lock, "two clients hold the lock");
    assert_eq!(nodes.run(&["get", "lock"]), "new");

    let status = nodes.until(1, &["status"], "was recovered on another server");
    assert!(!status.contains("erase"), "{status}");
    nodes[1].kill();
    nodes.expect(1, &recover, 1, "already recovered on node 2");
}
