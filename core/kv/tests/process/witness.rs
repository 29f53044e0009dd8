//! Two servers and a witness, as an operator sees them.

use std::net::TcpStream;

use raftbare_kit::{ports, wait};
use raftbare_kv::protocol::{Hello, Welcome, encode};
use raftbare_server::internal::links::connect;

use crate::harness::Nodes;
use crate::{kv, said};

#[test]
fn status_says_when_a_witness_stands_in_and_when_a_server_must_wait() {
    let address = ports::address();
    let witness = ["--witness", &format!("4={address}")];
    let mut nodes = Nodes::pair([&witness; 2]);
    nodes.until(
        &["status"],
        &format!("witness 4 at {address} is not a member"),
    );
    nodes.start_witness(4, &address, &[]);
    nodes.until(&["status"], "voters [1, 2, 4]");
    nodes.until(&["status"], "rests; it stores no commands");
    // Clients begin with the lowest number.
    nodes.addresses.insert(0, address.clone());
    nodes.until(
        &["status"],
        &format!("node 0 at {address}: witness in term "),
    );
    nodes.until(&["transfer", "1"], "node 1 leads");
    assert_eq!(
        nodes.until(
            &["transfer", "4"],
            "is a witness, which has no data and cannot lead"
        ),
        Some(1)
    );

    nodes[2].kill();
    nodes.run(&["put", "color", "red"]);
    nodes.until(&["status"], "stands in for a server; it stores no commands");
    nodes[1].kill();
    nodes.start(2, &witness);
    nodes.until(&["status"], "so the cluster waits: start node 1");
    let text = nodes.run(&["status"]);
    assert!(
        text.contains("fault tolerance: unknown") && !text.contains("needs the format"),
        "{text}"
    );
    nodes.start(1, &witness);
    nodes.until(&["get", "color"], "red");
    nodes.until(&["remove-node", "2"], "node 2 is ");
    nodes.until(&["remove-node", "1"], "the last server cannot be removed");
}

#[test]
fn a_witness_replaces_the_third_server_and_back() {
    let mut nodes = Nodes::pair([&[]; 2]);
    let (address, third) = (ports::address(), nodes.peer(3));
    let second = nodes.addresses[&2].clone();
    let join = ["--id", "4", "--join", &second];
    nodes.start(3, &[]);
    nodes.until(&["add-node", &third], "node 3 is a voter");
    nodes.start_witness(4, &address, &join);
    // A witness that still repeats its request would learn of its removal below, and exit.
    nodes[4].wait_for_log("the witness is a member");
    nodes.until(&["status"], "voters [1, 2, 3, 4]");
    nodes.until(&["remove-node", "3"], "node 3 is ");
    nodes.until(&["status"], "voters [1, 2, 4]");
    nodes.until(
        &["add-node", &format!("5={address}")],
        "is the address of a witness",
    );
    nodes.until(&["transfer", "1"], "node 1 leads");
    nodes[2].kill();
    nodes.run(&["put", "color", "red"]);
    nodes.start(2, &[]);

    nodes.until(&["add-node", &third], "node 3 is a voter");
    nodes.until(&["remove-node", "4"], "node 4 is ");
    nodes[4].kill();
    nodes[1].kill();
    nodes.until(&["get", "color"], "red");
    let (_, text, _) = nodes.client(&["status"]);
    assert!(
        text.contains("voters [1, 2, 3]") && !text.contains("witness"),
        "{text}"
    );
    nodes.start_witness(4, &address, &join);
    let (code, error) = nodes.exit_of(4);
    assert!(
        code == Some(3) && error.contains("removed"),
        "{code:?}: {error}"
    );
}

#[test]
fn recover_gives_up_the_writes_of_a_lost_server() {
    let address = ports::address();
    let witness = ["--witness", &format!("4={address}")];
    let mut nodes = Nodes::pair([&witness; 2]);
    nodes.start_witness(4, &address, &[]);
    nodes.until(&["status"], "voters [1, 2, 4]");
    nodes.run(&["put", "color", "red"]);
    // A server that has been elected has all writes.
    nodes.until(&["transfer", "2"], "node 2 leads");
    nodes.until(&["transfer", "1"], "node 1 leads");
    nodes[2].kill();
    nodes.run(&["put", "color", "blue"]);
    nodes[1].kill();
    nodes[4].kill();

    for (id, others, expected) in [
        ("3", "1,2,4", "there is no store"),
        ("2", "4", "cannot be recovered"),
        ("2", "1,4", "add --without-witness"),
    ] {
        let (code, error) = nodes.recover(id, others, &address);
        assert!(code != Some(0) && error.contains(expected), "{error}");
    }
    nodes.start_witness(4, &address, &[]);
    // `recover` calls the witness only once.
    wait::blocking("the witness listens", || TcpStream::connect(&address).ok());
    assert_eq!(
        nodes.recover("2", "1,4", &address),
        (Some(0), String::new())
    );
    nodes.start(2, &[]);
    nodes.until(&["get", "color"], "red");
    nodes.start(3, &[]);
    let third = nodes.peer(3);
    nodes.until(&["add-node", &third], "node 3 is a voter");
}

/// Released clients read the answer in this way, and turn to the next node after any error.
#[tokio::test]
async fn a_witness_refuses_clients() {
    let address = ports::address();
    let mut nodes = Nodes::stopped(0);
    nodes.addresses.insert(3, address.clone());
    nodes.start_witness(3, &address, &[]);
    assert_eq!(
        nodes.until(&["status"], "witness without a cluster"),
        Some(1)
    );
    let (_, answer) = connect(&address, &encode(&Hello::Client), None)
        .await
        .unwrap();
    assert!(!matches!(
        postcard::from_bytes::<Welcome>(&answer),
        Ok(Ok(()))
    ));
}

#[test]
fn wrong_options_for_a_witness_are_named_before_a_store_is_made() {
    let dir = tempfile::tempdir().unwrap();
    let directory = dir.path().join("data");
    let peers = format!("1={},3={}", ports::address(), ports::address());
    let serve = [
        "serve",
        "--id",
        "1",
        "--peers",
        &peers,
        "--dir",
        directory.to_str().unwrap(),
    ];
    for (arguments, expected) in [
        ("--witness COM3", "is not ID=PLACE"),
        ("--witness 3=ttyACM0", "give a device"),
        ("--witness 1=./line", "has the node ID of a server"),
    ] {
        let arguments: Vec<_> = serve.into_iter().chain(arguments.split(' ')).collect();
        let (code, error) = said(&kv(&arguments));
        assert!(
            code == Some(2) && error.contains(expected),
            "{code:?}: {error}"
        );
        assert!(!directory.exists());
    }
}

#[test]
fn cluster_refuses_a_directory_with_the_other_kind_of_node() {
    for (name, flag, expected) in [
        ("node-3.store", "--witness", "remove --witness"),
        ("node-3.witness", "--record", "add --witness"),
    ] {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir(dir.path().join(name)).unwrap();
        let dir = dir.path().to_str().unwrap();
        let (code, error) = said(&kv(&[
            "cluster",
            flag,
            "--port=0",
            "--seconds=1",
            "--dir",
            dir,
        ]));
        assert!(
            code == Some(2) && error.contains(expected),
            "{code:?}: {error}"
        );
    }
}
