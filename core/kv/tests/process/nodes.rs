//! Nodes that form clusters, and their clients.

use std::path::Path;
use std::process::Command;

use raftbare_kit::{Process, ports, wait};

#[cfg(unix)]
use crate::harness::Nodes;
use crate::{KV, kv, said};

#[cfg(unix)]
#[test]
fn a_node_serves_stops_and_comes_back() {
    let mut nodes = Nodes::new(1);
    nodes.run(&["put", "color", "red"]);
    nodes.run(&["cas", "color", "blue", "--expect", "red"]);
    let error = nodes.refused(&["cas", "color", "green", "--expect", "red"]);
    assert_eq!(error, "error: the value is \"blue\"");
    assert_eq!(nodes.client(&["get", "color"]).1, "blue");
    let text = nodes.run(&["status"]);
    assert!(text.contains("leader in term 1"), "{text}");
    assert!(text.contains("voters [1]"), "{text}");
    let why = "\n  node 1 leads in term 1: the cluster is new";
    assert!(text.contains(why), "{text}");
    let long = "x".repeat(40_000);
    let error = nodes.refused(&["put", "color", &long]);
    assert_eq!(error, "error: the command is longer than 32768 bytes");

    nodes.stop(1);
    nodes.start(1, &[]);
    assert_eq!(nodes.client(&["get", "color"]).1, "blue");
    nodes.run(&["delete", "color"]);
    let error = nodes.refused(&["get", "color"]);
    assert_eq!(error, "error: there is no key \"color\"");
}

/// Clients reach the node where it listens, though `--peers` names another address.
#[cfg(unix)]
#[test]
fn a_node_listens_where_it_is_told_to() {
    let (mut nodes, address) = (Nodes::stopped(0), ports::address());
    nodes.addresses = [(1, address.replace("127.0.0.1", "127.0.0.2"))].into();
    nodes.bootstrap(1, &[1], &["--listen", &address]);
    nodes.addresses = [(1, address.clone())].into();
    nodes.run(&["put", "color", "red"]);
    assert!(nodes.stop(1).contains(&format!("address={address}")));
}

#[cfg(unix)]
#[test]
fn nodes_join_and_leave() {
    let mut nodes = Nodes::new(2);
    let second = nodes.peer(2);
    // It is not there yet: it has no vote that others would have to wait for.
    let error = nodes.refused(&["add-node", &second]);
    assert!(error.contains("node 2 has not answered yet"), "{error}");
    nodes.run(&["put", "color", "red"]);
    nodes.start(2, &[]);
    assert_eq!(nodes.client(&["add-node", &second]).1, "node 2 is a voter");
    let (_, text, _) = nodes.client(&["status"]);
    assert!(text.contains("voters [1, 2]"), "{text}");
    let text = nodes.run(&["remove-node", "99"]);
    assert!(text.starts_with("node 99 is not a member"), "{text}");
    let gone = nodes.client(&["remove-node", "1"]);
    assert_eq!(gone.1, "node 1 is out of the cluster", "{}", gone.2);
    assert_eq!(nodes.client(&["get", "color"]).1, "red");
    let error = nodes.refused(&["remove-node", "2"]);
    assert_eq!(error, "error: the last voter cannot be removed");
}

#[cfg(unix)]
#[test]
fn the_leader_hands_over() {
    let mut nodes = Nodes::new(2);
    nodes.start(2, &[]);
    nodes.run(&["add-node", &nodes.peer(2)]);
    let leads = |id: u64| {
        let (_, text, _) = nodes.client(&["status"]);
        let line = text
            .lines()
            .find(|line| line.starts_with(&format!("node {id} ")));
        line.is_some_and(|line| line.contains(": leader in term"))
    };
    for id in [2, 1, 1] {
        let (_, text, error) = nodes.client(&["transfer", &id.to_string()]);
        assert_eq!(text, format!("node {id} leads"), "{error}");
        assert!(leads(id));
    }
    let error = nodes.refused(&["transfer", "3"]);
    // Refused at once: not the last problem of a client that tried in vain.
    let refusal =
        "error: node 3 cannot take over: it is not another voter, or a transfer is in progress";
    assert_eq!(error, refusal);
    nodes.run(&["put", "color", "red"]);
}

/// Each transfer would hold up the writes, for as long as the command retries.
#[cfg(unix)]
#[test]
fn no_transfer_begins_to_a_node_that_is_down() {
    let mut nodes = Nodes::running(3);
    nodes[3].kill();
    let error = nodes.refused(&["transfer", "3"]);
    assert!(error.contains("node 3 does not answer"), "{error}");
    nodes.start(3, &[]);
    nodes.until(&["transfer", "3"], "node 3 leads");
}

/// Two nodes that may open few files have more clients than they have room for. They still find each other.
#[cfg(unix)]
#[test]
fn clients_do_not_lock_nodes_out() {
    use std::io::{Read as _, Write as _};
    let mut nodes = Nodes::stopped(2);
    nodes.init(1, &[1, 2]);
    let start = |nodes: &mut Nodes, id| {
        let serve = raftbare_kit::kv::serve(KV, id, &nodes.addresses, &nodes.dir);
        let mut command = Command::new("sh");
        command.args(["-c", "ulimit -n 300 && exec \"$0\" \"$@\"", KV]);
        command.args(serve.get_args());
        raftbare_kit::Processes::start(nodes, id, &mut command);
    };
    (1..=2).for_each(|id| start(&mut nodes, id));
    nodes.run(&["put", "color", "red"]);
    // Each says that it is a client, and then nothing.
    let (length, hello) = ([1, 0, 0, 0], [0]);
    let checksum = 0xd202_ef8d_u32.to_le_bytes();
    let handshake = [&length[..], &checksum, &hello].concat();
    let connect = |address: &String| {
        let mut stream = std::net::TcpStream::connect(address).unwrap();
        stream.write_all(&handshake).unwrap();
        let mut welcome = [0; 9];
        stream.read_exact(&mut welcome).unwrap();
        (stream, welcome[8])
    };
    let mut clients: Vec<_> = (0..60)
        .flat_map(|_| nodes.addresses.values().map(connect))
        .collect();
    let refused = clients.iter().filter(|(_, welcome)| *welcome == 1).count();
    assert!(refused > 10 && refused < 100, "{refused} of 120");
    nodes[2].kill();
    start(&mut nodes, 2);
    // Room for one client at node 1.
    clients.remove(0);
    nodes.run(&["put", "color", "blue"]);
    (1..=2).for_each(|id| nodes[id].shut_down());
}

/// A node that was not added hears so, and who could help.
#[cfg(unix)]
#[test]
fn an_unknown_node_logs_that_it_must_be_added() {
    let (nodes, mut stranger) = (Nodes::new(1), Nodes::stopped(0));
    stranger.addresses = [(1, nodes.addresses[&1].clone()), (9, ports::address())].into();
    stranger.bootstrap(9, &[1, 9], &[]);
    stranger[9].wait_for_log("knows of no node 9");
    let log = stranger[9].log();
    let told = log.lines().find(|line| line.contains("knows of no node 9"));
    assert!(told.is_some_and(|line| line.contains("add-node")));
}

#[test]
fn a_cluster_shows_its_nodes_and_ends() {
    let dir = tempfile::tempdir().unwrap();
    let directory = dir.path().to_str().unwrap();
    let output = kv(&[
        "cluster",
        "--port",
        "0",
        "--dir",
        directory,
        "--seconds",
        "6",
    ]);
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{text}\n{}", said(&output).1);
    let header = "node  process  role       term    commit   lag  snapshot";
    assert!(text.contains(header), "{text}");
    // All have stopped in good order.
    for id in 1..=3 {
        let log = std::fs::read_to_string(dir.path().join(format!("node-{id}.log"))).unwrap();
        assert!(log.contains("node stopped"), "{log}");
    }
}

fn start_cluster(dir: &Path, arguments: &[&str]) -> Process {
    let port = ports::consecutive(3).start.to_string();
    let mut command = Command::new(KV);
    command.args(["cluster", "--port", &port, "--dir"]);
    Process::start(command.arg(dir).args(arguments))
}

/// After the cluster's own process was killed, no others are left.
#[cfg(unix)]
#[test]
fn no_node_outlives_its_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = start_cluster(dir.path(), &[]);
    let logs = || (1..=3).map(|id| dir.path().join(format!("node-{id}.log")));
    let until_all_log = |text: &str| {
        let has_text = |log| std::fs::read_to_string(log).is_ok_and(|log| log.contains(text));
        let what = format!("all nodes log `{text}`");
        wait::blocking(&what, || logs().all(has_text).then_some(()));
    };
    until_all_log("listens");
    cluster.kill();
    until_all_log("node stopped");
}

/// A message that arrives is in the recordings of both nodes.
#[test]
fn a_cluster_records_what_its_nodes_do() {
    let dir = tempfile::tempdir().unwrap();
    let _cluster = start_cluster(dir.path(), &["--record"]);
    let events = |id: u64| -> Vec<serde_json::Value> {
        let text = std::fs::read_to_string(dir.path().join(format!("node-{id}.jsonl")));
        // The last line may not be whole yet.
        let text = text.unwrap_or_default();
        let whole = text.rfind('\n').map_or("", |end| &text[..end]);
        let parse = |line| serde_json::from_str(line).unwrap();
        whole.lines().map(parse).collect()
    };
    let is_recorded = || {
        let (sent, received) = (events(1), events(2));
        sent.iter()
            .filter(|event| event["did"] == "send" && event["to"] == 2)
            .any(|send| {
                received
                    .iter()
                    .any(|event| event["did"] == "receive" && event["message"] == send["message"])
            })
    };
    wait::blocking("both nodes record a message", || {
        is_recorded().then_some(())
    });
    let first = &events(1)[0];
    assert_eq!(
        (&first["did"], &first["node"]),
        (&"start".into(), &1.into())
    );
    assert!(
        first["now"].as_str().unwrap().starts_with("1 follower t0"),
        "{first}"
    );
}

/// A vote that reaches another node than its candidate could elect two leaders in one term.
#[cfg(unix)]
#[test]
fn a_node_takes_no_messages_for_another_one() {
    let (nodes, mut mixed_up) = (Nodes::new(1), Nodes::stopped(0));
    // Node 2 looks for node 3 at the address of node 1.
    mixed_up.addresses = [(2, ports::address()), (3, nodes.addresses[&1].clone())].into();
    mixed_up.bootstrap(2, &[2, 3], &[]);
    mixed_up[2].wait_for_log("this is node 1, not node 3");
}
