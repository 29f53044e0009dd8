//! Two servers and a witness, as an operator sees them.

use std::net::TcpStream;

use raftbare_kit::{ports, wait};

use crate::harness::{Nodes, SAFE};
use crate::{kv, said};

#[test]
fn a_witness_joins_stands_in_for_a_server_and_serves_no_client() {
    let (mut nodes, address) = (Nodes::running(2, &[]), ports::address());
    let second = nodes.addresses[&2].clone();
    nodes.start_witness(4, &address, &["--id", "4", "--join", &second]);
    nodes.until(1, &["status"], SAFE);
    nodes.transfer(1);
    nodes.expect(1, &["transfer", "4"], 1, "is a witness");
    let (code, error) = said(&kv(&["get", "color", "--peers", &address]));
    assert!(code == Some(1) && error.contains("is a witness"), "{error}");

    // Clients now have the witness first in their list.
    nodes.addresses.insert(0, address);
    nodes[2].kill();
    nodes.run(&["put", "color", "red"]);
    nodes.until(1, &["status"], "witness 4 stands in for a server");
    nodes.until(1, &["remove", "2"], "Node 2 is removed");
    nodes.until(1, &["remove", "1"], "or no server");
    assert_eq!(nodes.run(&["get", "color"]), "red");
}

#[test]
fn recover_gives_up_the_writes_of_a_server_only_when_it_is_lost() {
    let (mut nodes, address) = Nodes::with_witness();
    nodes.run(&["put", "color", "red"]);
    nodes.transfer(2);
    nodes.transfer(1);
    nodes[2].kill();
    let recover = ["recover", "--accept-data-loss"];
    nodes.expect(2, &recover, 1, "node 1 is running");
    nodes.run(&["put", "color", "blue"]);
    nodes[1].kill();
    nodes[4].kill();
    nodes.expect(2, &recover, 1, "add --without-witness");

    nodes.start_witness(4, &address, &[]);
    // `recover` calls the witness only once.
    wait::blocking("the witness listens", || TcpStream::connect(&address).ok());
    nodes.expect(2, &recover, 0, "Node 2 is the only member");
    nodes.start(2, &[]);
    assert_eq!(nodes.run(&["get", "color"]), "red");
}

#[test]
fn wrong_options_for_a_witness_are_named_before_a_store_is_made() {
    let nodes = Nodes::stopped(1);
    for (witness, expected) in [("COM3", "ID=HOST:PORT"), ("3=ttyACM0", "give a device")] {
        let serve = ["serve", "--peers", &nodes.peers(), "--witness", witness];
        nodes.expect(1, &serve, 2, expected);
        assert!(!nodes.data_dir(1).exists());
    }
}
