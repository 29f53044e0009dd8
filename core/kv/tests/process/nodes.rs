//! Nodes that form clusters, and their clients.

use std::process::Command;

use raftbare_kit::process::Signal;
use raftbare_kit::{Processes, http, ports, wait};

use crate::harness::{Nodes, SAFE, sorted_addresses};
use crate::{KV, kv, said};

#[test]
fn a_node_serves_stops_and_comes_back() {
    let mut nodes = Nodes::running(1, &[]);
    nodes.run(&["put", "color", "red"]);
    nodes.run(&["cas", "color", "blue", "--expect", "red"]);
    let error = nodes.refused(&["cas", "color", "green", "--expect", "red"]);
    assert_eq!(error, "error: the value is \"blue\"");
    let error = nodes.refused(&["cas", "shape", "round", "--expect", "flat"]);
    assert_eq!(error, "error: there is no such key");
    assert_eq!(nodes.run(&["get", "color"]), "blue");

    let log = nodes.stop(1);
    assert!(log.contains("the node has stopped"), "{log}");
    nodes.start(1, &[]);
    assert_eq!(nodes.run(&["get", "color"]), "blue");
    nodes.run(&["delete", "color"]);
    let error = nodes.refused(&["get", "color"]);
    assert_eq!(error, "error: there is no key \"color\"");
}

#[test]
fn list_prints_the_keys_with_a_prefix_in_order() {
    let nodes = Nodes::running(1, &[]);
    for key in ["color", "shape", "col", "co", "cold", "decolor"] {
        nodes.run(&["put", key, "value"]);
    }
    assert_eq!(nodes.run(&["list"]), "co\ncol\ncold\ncolor\ndecolor\nshape");
    assert_eq!(nodes.run(&["list", "col"]), "col\ncold\ncolor");
    assert_eq!(nodes.run(&["list", "d/"]), "");
}

/// Chats and documents add spaces, and the shell cuts a list at its spaces.
#[test]
fn a_client_reads_a_pasted_list() {
    let nodes = Nodes::running(1, &[]);
    nodes.run(&["put", "color", "red"]);
    let (down, up) = (ports::address(), nodes.peers());
    for list in [
        &[format!("{down}, {up},")][..],
        &[format!("{down},"), up.clone()],
    ] {
        let output = Command::new(KV)
            .args(["list", "--peers"])
            .args(list)
            .output();
        let output = output.unwrap();
        assert_eq!(output.stdout, b"color\n", "{list:?}: {output:?}");
    }
}

/// Clients reach the node where it listens, though `--peers` names another address.
#[test]
fn a_node_listens_where_it_is_told_to() {
    let (mut nodes, address) = (Nodes::stopped(0), ports::address());
    nodes.addresses = [(1, ports::address())].into();
    nodes.start(1, &["--listen", &address]);
    nodes.addresses = [(1, address)].into();
    nodes.until(1, &["status"], "The cluster is healthy");
    nodes.run(&["put", "color", "red"]);
}

#[test]
fn a_backup_becomes_a_new_cluster() {
    let mut nodes = Nodes::running(1, &[]);
    nodes.run(&["put", "color", "red"]);
    let file = nodes.dir().join("backup");
    let file = file.to_str().unwrap();
    nodes.expect(1, &["backup", file], 0, "Wrote");
    nodes.run(&["put", "color", "blue"]);
    nodes.expect(1, &["remove", "1"], 1, "error: ");
    nodes.stop(1);
    let restore = ["restore", file, "--accept-data-loss"];
    nodes.expect(1, &restore, 3, "a store already");

    nodes.expect(2, &restore, 0, "Restored");
    nodes.addresses = [(2, ports::address())].into();
    nodes.start(2, &[]);
    nodes.run(&["cas", "color", "green", "--expect", "red"]);
}

#[test]
fn a_client_names_the_lost_quorum_and_not_a_dead_node() {
    let mut nodes = Nodes::running(3, &[]);
    nodes[1].kill();
    nodes[3].kill();
    let (code, error) = said(&kv(&["put", "color", "blue", "--peers", &nodes.peers()]));
    assert!(code == Some(1) && error.contains("no majority"), "{error}");
}

/// Node 1 may open few files, and has no room for another client. Node 2 still finds it.
#[tokio::test]
async fn clients_do_not_lock_nodes_out() {
    const PUT: &str = r#"{"Put": {"key": "color", "value": "red"}}"#;
    let (mut nodes, api) = (Nodes::stopped(2), ports::address());
    let mut limited = Command::new("sh");
    limited.args(["-c", "ulimit -n 256 && exec \"$0\" \"$@\"", KV]);
    limited.args(nodes.serve(KV, 1).get_args());
    Processes::start(&mut nodes, 1, limited.args(["--json-api", &api]));
    nodes.start(2, &[]);
    nodes.until(2, &["status"], "The cluster is healthy");
    let mut clients = Vec::new();
    wait::until_some("the node turns a client away", async || {
        let mut client = http::Connection::open(&api).await;
        let response = client.post("/token", PUT).await;
        clients.push(client);
        response.body.find("too many clients")
    })
    .await;
    nodes[2].kill();
    nodes.start(2, &[]);
    wait::until_ok("both nodes store a write", async || {
        let response = clients[0].post("/write", PUT).await;
        (response.code == 200).then_some(()).ok_or(response.body)
    })
    .await;
}

#[test]
fn a_node_that_was_away_accepts_a_new_member_but_no_node_of_another_cluster() {
    let all = sorted_addresses(6);
    let at = |places: &[usize]| {
        (1..)
            .zip(places.iter().map(|&it| all[it].clone()))
            .collect()
    };
    let (mut nodes, mut other) = (Nodes::stopped(0), Nodes::stopped(0));
    nodes.addresses = at(&[0, 1, 4]);
    nodes.start_all(&[]);
    nodes.run(&["put", "color", "red"]);
    nodes.transfer(3);
    nodes.stop(3);
    nodes.addresses.insert(4, ports::address());
    nodes.start(4, &[]);
    nodes.transfer(4);
    nodes.until(4, &["remove", "1"], "Node 1 is removed");
    nodes.remove(1);
    nodes[2].kill();
    nodes[4].signal(Signal::STOP);

    // This cluster expects its own node 3 at the same address, and also has a node 4.
    other.addresses = at(&[2, 3, 4, 5]);
    other.start_all(&[]);
    other.until(4, &["status"], SAFE);
    other.transfer(4);
    other.run(&["put", "color", "blue"]);
    other.stop(3);

    let new_addresses = std::mem::replace(&mut nodes.addresses, at(&[0, 1, 4]));
    nodes.start(3, &[]);
    nodes[3].wait_for_log("belongs to another cluster");
    nodes[4].signal(Signal::CONT);
    nodes.addresses = new_addresses;
    nodes.transfer(3);
    nodes.run(&["cas", "color", "green", "--expect", "red"]);
}
