//! Nodes that form clusters, and their clients.

use std::io::Write as _;
use std::process::{Command, Stdio};

use crate::{KV, free_address, kv, said};

/// Nodes of one cluster, each a process. They are killed when the test ends.
#[cfg(unix)]
pub(crate) struct Nodes {
    pub(crate) dir: tempfile::TempDir,
    pub(crate) peers: String,
    pub(crate) children: std::collections::BTreeMap<u64, std::process::Child>,
}

#[cfg(unix)]
impl Nodes {
    /// Node 1 founds the cluster alone; the others are known to it, and may be started.
    pub(crate) fn new(addresses: &[(u64, &str)]) -> Self {
        let peers = addresses.iter().map(|(id, at)| format!("{id}={at}"));
        let mut nodes = Self {
            dir: tempfile::tempdir().unwrap(),
            peers: peers.collect::<Vec<_>>().join(","),
            children: [].into(),
        };
        nodes.start(1, &["--found", "1"]);
        nodes
    }

    pub(crate) fn start(&mut self, id: u64, arguments: &[&str]) {
        let mut command = Command::new(KV);
        command.args(["serve", "--id", &id.to_string(), "--peers", &self.peers]);
        command.arg("--dir").arg(self.dir.path()).args(arguments);
        let child = command.stderr(Stdio::piped()).spawn().unwrap();
        self.children.insert(id, child);
    }

    /// Stops a node, and returns its log.
    pub(crate) fn stop(&mut self, id: u64) -> String {
        use rustix::process::{Pid, Signal, kill_process};
        let child = self.children.remove(&id).unwrap();
        let pid = Pid::from_raw(child.id().try_into().unwrap()).unwrap();
        kill_process(pid, Signal::TERM).unwrap();
        let output = child.wait_with_output().unwrap();
        let log = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.success(), "{log}");
        assert!(log.contains("node stops"), "{log}");
        log
    }

    /// The exit code of a client, what it shows, and what it says is wrong.
    pub(crate) fn client(&self, arguments: &[&str]) -> (Option<i32>, String, String) {
        let output = kv(&[arguments, &["--peers", &self.peers]].concat());
        let text = String::from_utf8_lossy(&output.stdout).trim().to_owned();
        let (code, error) = said(&output);
        (code, text, error)
    }
}

#[cfg(unix)]
impl Drop for Nodes {
    fn drop(&mut self) {
        for child in self.children.values_mut() {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

#[cfg(unix)]
#[test]
fn a_node_serves_stops_and_comes_back() {
    let mut nodes = Nodes::new(&[(1, &free_address())]);
    assert_eq!(nodes.client(&["put", "color", "red"]).0, Some(0));
    let cas = |value| nodes.client(&["cas", "color", value, "--expect", "red"]);
    assert_eq!(cas("blue").0, Some(0));
    let (code, _, error) = cas("green");
    assert_eq!(
        (code, &error[..]),
        (Some(1), "error: the value is \"blue\"")
    );
    assert_eq!(nodes.client(&["get", "color"]).1, "blue");
    let (code, text, _) = nodes.client(&["status"]);
    assert_eq!(code, Some(0));
    assert!(text.contains("leader in term 1"), "{text}");
    assert!(text.contains("voters [1]"), "{text}");
    let why = "\n  node 1 leads in term 1: the cluster is new";
    assert!(text.contains(why), "{text}");
    let long = "x".repeat(40_000);
    let (code, _, error) = nodes.client(&["put", "color", &long]);
    assert_eq!(code, Some(1));
    assert_eq!(error, "error: the command is longer than 32768 bytes");

    assert!(nodes.stop(1).contains("founds a cluster"));
    nodes.start(1, &["--found", "1"]);
    assert_eq!(nodes.client(&["get", "color"]).1, "blue");
    assert_eq!(nodes.client(&["delete", "color"]).0, Some(0));
    let (code, _, error) = nodes.client(&["get", "color"]);
    let missing = "error: there is no key \"color\"";
    assert_eq!((code, &error[..]), (Some(1), missing));
    assert!(!nodes.stop(1).contains("founds a cluster"));
}

/// Clients reach the node where it listens, though `--peers` names another address.
#[cfg(unix)]
#[test]
fn a_node_listens_where_it_is_told_to() {
    let address = free_address();
    let dir = tempfile::tempdir().unwrap();
    let elsewhere = format!("1={}", address.replace("127.0.0.1", "127.0.0.2"));
    let mut nodes = Nodes {
        dir,
        peers: elsewhere,
        children: [].into(),
    };
    nodes.start(1, &["--found", "1", "--listen", &address]);
    nodes.peers = format!("1={address}");
    let (code, _, error) = nodes.client(&["put", "color", "red"]);
    assert_eq!(code, Some(0), "{error}");
    assert!(nodes.stop(1).contains(&format!("address={address}")));
}

#[cfg(unix)]
#[test]
fn nodes_join_and_leave() {
    let (first, second) = (free_address(), free_address());
    let mut nodes = Nodes::new(&[(1, &first), (2, &second)]);
    let second = format!("2={second}");
    // It is not there yet: it has no vote that others would have to wait for.
    let (code, _, error) = nodes.client(&["add-node", &second]);
    assert_eq!(code, Some(1));
    assert!(error.contains("node 2 has not answered yet"), "{error}");
    assert_eq!(nodes.client(&["put", "color", "red"]).0, Some(0));
    nodes.start(2, &[]);
    assert_eq!(nodes.client(&["add-node", &second]).1, "node 2 is a voter");
    let (_, text, _) = nodes.client(&["status"]);
    assert!(text.contains("voters [1, 2]"), "{text}");
    let (code, text, _) = nodes.client(&["remove-node", "99"]);
    assert_eq!(code, Some(0));
    assert!(text.starts_with("node 99 is not a member"), "{text}");
    let gone = nodes.client(&["remove-node", "1"]);
    assert_eq!(gone.1, "node 1 is out of the cluster", "{}", gone.2);
    assert_eq!(nodes.client(&["get", "color"]).1, "red");
    let (code, _, error) = nodes.client(&["remove-node", "2"]);
    let last = "error: the last voter cannot be removed";
    assert_eq!((code, &error[..]), (Some(1), last));
}

#[cfg(unix)]
#[test]
fn the_leader_hands_over() {
    let (first, second) = (free_address(), free_address());
    let mut nodes = Nodes::new(&[(1, &first), (2, &second)]);
    nodes.start(2, &[]);
    let added = nodes.client(&["add-node", &format!("2={second}")]);
    assert_eq!(added.0, Some(0), "{}", added.2);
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
    let (code, _, error) = nodes.client(&["transfer", "3"]);
    assert_eq!(code, Some(1));
    // Refused at once: not the last problem of a client that tried in vain.
    let refusal = "error: node 3 cannot take over: it is no other voter, or one is on the way";
    assert_eq!(error, refusal);
    assert_eq!(nodes.client(&["put", "color", "red"]).0, Some(0));
}

/// Two nodes that may open few files have more clients than they have room for. They still find each other.
#[cfg(unix)]
#[test]
fn clients_do_not_lock_nodes_out() {
    use std::io::Read as _;
    let (first, second) = (free_address(), free_address());
    let peers = format!("1={first},2={second}");
    let dir = tempfile::tempdir().unwrap();
    let start = |id: &str| {
        let script = "ulimit -n 300 && exec \"$0\" \"$@\"";
        let mut command = Command::new("sh");
        command.args(["-c", script, KV, "serve", "--id", id, "--peers", &peers]);
        if id == "1" {
            command.args(["--create-cluster", "1,2"]);
        }
        command.args(["--stop-with-stdin", "--dir"]);
        command.arg(dir.path()).stdin(Stdio::piped());
        command.stderr(Stdio::null()).spawn().unwrap()
    };
    let mut nodes = [start("1"), start("2")];
    let put = |value: &str| {
        kv(&["put", "color", value, "--peers", &peers])
            .status
            .code()
    };
    assert_eq!(put("red"), Some(0));
    // Each says that it is a client, and then nothing.
    let (length, hello) = ([1, 0, 0, 0], [0]);
    let checksum = 0xd202_ef8d_u32.to_le_bytes();
    let greeting = [&length[..], &checksum, &hello].concat();
    let connect = |address: &String| {
        let mut stream = std::net::TcpStream::connect(address).unwrap();
        stream.write_all(&greeting).unwrap();
        let mut welcome = [0; 9];
        stream.read_exact(&mut welcome).unwrap();
        (stream, welcome[8])
    };
    let mut clients: Vec<_> = (0..60)
        .flat_map(|_| [&first, &second].map(connect))
        .collect();
    let refused = clients.iter().filter(|(_, welcome)| *welcome == 1).count();
    assert!(refused > 10 && refused < 100, "{refused} of 120");
    nodes[1].kill().unwrap();
    nodes[1].wait().unwrap();
    nodes[1] = start("2");
    // Room for one client at node 1.
    clients.remove(0);
    assert_eq!(put("blue"), Some(0));
    for node in &mut nodes {
        drop(node.stdin.take());
        assert!(node.wait().unwrap().success());
    }
}

/// A node that was not added hears so, and who could help.
#[cfg(unix)]
#[test]
fn a_stranger_is_told_so() {
    let (address, unknown) = (free_address(), free_address());
    let nodes = Nodes::new(&[(1, &address)]);
    let mut stranger = Nodes {
        dir: tempfile::tempdir().unwrap(),
        peers: format!("{},9={unknown}", nodes.peers),
        children: [].into(),
    };
    stranger.start(9, &["--found", "1,9"]);
    let log = stranger
        .children
        .get_mut(&9)
        .unwrap()
        .stderr
        .take()
        .unwrap();
    let log = std::io::BufReader::new(log);
    let mut lines = std::io::BufRead::lines(log).map_while(Result::ok);
    let told = lines.find(|line| line.contains("knows of no node 9"));
    assert!(told.is_some_and(|line| line.contains("add-node")));
}

#[test]
fn a_cluster_shows_its_nodes_and_ends() {
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().to_str().unwrap();
    let output = kv(&["cluster", "--port", "0", "--dir", folder, "--seconds", "6"]);
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{text}\n{}", said(&output).1);
    let header = "node  process  role       term    commit   lag  snapshot";
    assert!(text.contains(header), "{text}");
    // All have stopped in good order.
    for id in 1..=3 {
        let log = std::fs::read_to_string(dir.path().join(format!("node-{id}.log"))).unwrap();
        assert!(log.contains("node stops"), "{log}");
    }
}

/// After the cluster's own process was killed, no others are left.
#[cfg(unix)]
#[test]
fn no_node_outlives_its_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let mut command = Command::new(KV);
    command.args(["cluster", "--port", "0", "--dir"]);
    let cluster = command.arg(dir.path()).stdout(Stdio::null()).spawn();
    let mut cluster = cluster.unwrap();
    let logs = || (1..=3).map(|id| dir.path().join(format!("node-{id}.log")));
    let all_say = |what: &str| {
        let says = |log| std::fs::read_to_string(log).is_ok_and(|log| log.contains(what));
        (0..600).any(|_| {
            std::thread::sleep(std::time::Duration::from_millis(100));
            logs().all(says)
        })
    };
    assert!(all_say("listens"));
    cluster.kill().unwrap();
    cluster.wait().unwrap();
    assert!(all_say("node stops"));
}

/// A message that arrives is in the recordings of both nodes.
#[test]
fn a_cluster_records_what_its_nodes_do() {
    let dir = tempfile::tempdir().unwrap();
    let mut command = Command::new(KV);
    command.args(["cluster", "--port", "0", "--record", "--dir"]);
    let cluster = command.arg(dir.path()).stdout(Stdio::null()).spawn();
    let mut cluster = cluster.unwrap();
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
    let found = (0..600).any(|_| {
        std::thread::sleep(std::time::Duration::from_millis(100));
        is_recorded()
    });
    cluster.kill().unwrap();
    cluster.wait().unwrap();
    assert!(found);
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
    let (address, other) = (free_address(), free_address());
    let nodes = Nodes::new(&[(1, &address)]);
    // Node 2 looks for node 3 at the address of node 1.
    let mut mixed_up = Nodes {
        dir: tempfile::tempdir().unwrap(),
        peers: format!("2={other},3={address}"),
        children: [].into(),
    };
    mixed_up.start(2, &["--found", "2,3"]);
    let log = mixed_up.children.get_mut(&2).unwrap().stderr.take();
    let log = std::io::BufReader::new(log.unwrap());
    let mut lines = std::io::BufRead::lines(log).map_while(Result::ok);
    assert!(lines.any(|line| line.contains("this is node 1, not node 3")));
    drop(nodes);
}
