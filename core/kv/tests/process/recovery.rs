//! Quorum loss, and `recover` beside members that are still running.

use std::fs;

use raftbare_kit::ports;

use crate::harness::Nodes;
use crate::{kv, said};

fn recover_first(nodes: &Nodes, others: &str) -> (Option<i32>, String) {
    let dir = nodes.dir.to_str().unwrap();
    said(&kv(&[
        "recover",
        "--id=1",
        "--others",
        others,
        "--dir",
        dir,
        "--accept-data-loss",
    ]))
}

#[track_caller]
fn assert_refused(nodes: &Nodes, others: &str) {
    let (code, error) = recover_first(nodes, others);
    assert!(
        code == Some(1) && error.contains("still has a quorum"),
        "{code:?}: {error}"
    );
}

#[test]
fn recover_refuses_until_the_quorum_is_lost() {
    let mut nodes = Nodes::running(3);
    nodes[1].kill();
    // The others have not elected a leader yet.
    assert_refused(&nodes, "2,3");
    nodes.run(&["put", "color", "blue"]);
    assert_refused(&nodes, "2,3");

    // A survivor without a majority is not an obstacle.
    nodes[3].kill();
    assert_eq!(recover_first(&nodes, "2,3"), (Some(0), String::new()));
    nodes.start(1, &[]);
    let (code, error) = nodes.exit_of(2);
    assert!(code == Some(3) && error.contains("`add-node`"), "{error}");
    assert_eq!(nodes.run(&["get", "color"]), "red");

    // A node that has learned of its removal cannot help to revive the old cluster.
    nodes.stop(1);
    nodes.start(2, &[]);
    let (code, error) = nodes.exit_of(2);
    assert!(
        code == Some(3) && error.contains("node-2.removed"),
        "{error}"
    );
}

#[test]
fn only_a_sole_member_with_the_marker_of_a_last_copy_is_recovered_without_others() {
    let mut nodes = Nodes::running(2);
    (1..=2).for_each(|id| nodes[id].kill());
    let dir = nodes.dir.clone();
    let recover_alone = || {
        said(&kv(&[
            "recover",
            "--id=1",
            "--dir",
            dir.to_str().unwrap(),
            "--accept-data-loss",
        ]))
    };
    let assert_needs_others = || {
        let (code, error) = recover_alone();
        assert!(code == Some(2) && error.contains("--others"), "{error}");
    };
    let marker = dir.join("node-1.last-copy");
    assert_needs_others();
    fs::write(&marker, "").unwrap();
    assert_needs_others();
    assert_eq!(recover_first(&nodes, "2").0, Some(0));
    assert_needs_others();

    fs::write(&marker, "").unwrap();
    nodes.start(1, &[]);
    let (code, error) = nodes.exit_of(1);
    assert!(code == Some(3) && error.contains("only copy"), "{error}");
    assert_eq!(recover_alone(), (Some(0), String::new()));
    nodes.start(1, &[]);
    assert_eq!(nodes.run(&["get", "color"]), "red");
}

#[test]
fn the_marker_of_a_last_copy_is_no_store() {
    let nodes = Nodes::stopped(2);
    fs::write(nodes.dir.join("node-1.last-copy"), "").unwrap();
    let (_, error) = recover_first(&nodes, "2");
    assert!(error.contains("there is no store"), "{error}");
}

#[test]
fn recover_refuses_while_the_other_server_serves_with_the_witness() {
    let address = ports::address();
    let witness = ["--witness", &format!("4={address}")];
    let mut nodes = Nodes::pair([&witness; 2]);
    nodes.start_witness(4, &address, &[]);
    nodes.until(&["status"], "voters [1, 2, 4]");
    nodes.until(&["transfer", "1"], "node 1 leads");
    nodes.until(&["transfer", "2"], "node 2 leads");
    nodes[1].kill();
    assert_refused(&nodes, "2,4");
    nodes.run(&["put", "color", "blue"]);
}

#[test]
fn status_tells_a_recovered_node_from_its_old_cluster() {
    let mut nodes = Nodes::running(3);
    (1..=3).for_each(|id| nodes[id].kill());
    assert_eq!(recover_first(&nodes, "2,3").0, Some(0));
    (2..=3).for_each(|id| nodes.start(id, &[]));
    // The old members do not find node 1 at its new address.
    nodes.addresses.insert(1, ports::address());
    nodes.start(1, &[]);
    nodes.until(
        &["status"],
        "different clusters, of the nodes [1] and [2, 3]",
    );
}

#[test]
fn a_client_names_the_lost_quorum_and_not_the_last_dead_node() {
    let mut nodes = Nodes::running(3);
    nodes[1].kill();
    nodes[3].kill();
    std::thread::scope(|scope| {
        // With lists of different lengths, the clients end their rounds at different nodes.
        let mut list = [1, 2, 3].map(|id| nodes.peer(id)).join(",");
        for id in 4..8 {
            list = format!("{list},{id}={}", ports::address());
            let peers = list.clone();
            scope.spawn(move || {
                let (_, error) = said(&kv(&["put", "color", "blue", "--peers", &peers]));
                assert!(error.contains("there is no leader"), "{error}");
            });
        }
    });
}
