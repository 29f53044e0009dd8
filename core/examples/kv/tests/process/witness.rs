//! Two servers and a witness, as an operator sees them.

use std::net::TcpStream;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use raftbare_kv::protocol::{Hello, Welcome, encode};
use raftbare_server::internal::links::connect;

use crate::nodes::Nodes;
use crate::{KV, free_address, kv, said};

impl Nodes {
    /// Starts servers 1 and 2 as a cluster, each with these arguments. Server 3 has an address.
    pub(crate) fn pair(arguments: [&[&str]; 2]) -> Self {
        let peers = [1, 2, 3].map(|id| format!("{id}={}", free_address()));
        let mut nodes = Self {
            dir: tempfile::tempdir().unwrap(),
            peers: peers.join(","),
            children: [].into(),
        };
        nodes.start(1, &[arguments[0], &["--create-cluster", "1,2"]].concat());
        nodes.start(2, arguments[1]);
        nodes
    }

    pub(crate) fn address(&self, id: usize) -> String {
        self.peers.split(',').nth(id - 1).unwrap()[2..].to_owned()
    }

    pub(crate) fn start_witness(&mut self, id: u64, address: &str, arguments: &[&str]) {
        let mut command = Command::new(KV);
        command.args(["witness", "--address", address, "--dir"]);
        command.arg(self.dir.path()).args(arguments);
        self.children
            .insert(id, command.stderr(Stdio::piped()).spawn().unwrap());
    }

    pub(crate) fn kill(&mut self, id: u64) {
        let mut child = self.children.remove(&id).unwrap();
        child.kill().unwrap();
        child.wait().unwrap();
    }

    /// Repeats a command until its output or its error has this text. Returns its exit code.
    pub(crate) fn until(&self, arguments: &[&str], expected: &str) -> Option<i32> {
        let begun = Instant::now();
        loop {
            let (code, text, error) = self.client(arguments);
            if text.contains(expected) || error.contains(expected) {
                return code;
            }
            assert!(
                begun.elapsed().as_secs() < 60,
                "no `{expected}` in:\n{text}\n{error}"
            );
            std::thread::sleep(Duration::from_millis(100));
        }
    }
}

#[test]
fn status_says_when_a_witness_stands_in_and_when_a_server_must_wait() {
    let address = free_address();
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
    nodes.peers += &format!(",0={address}");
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

    nodes.kill(2);
    assert_eq!(nodes.client(&["put", "color", "red"]).0, Some(0));
    nodes.until(&["status"], "stands in for a server; it stores no commands");
    nodes.kill(1);
    nodes.start(2, &witness);
    nodes.until(&["status"], "so the cluster waits: start node 1");
    nodes.start(1, &witness);
    nodes.until(&["get", "color"], "red");
    nodes.until(&["remove-node", "2"], "node 2 is ");
    nodes.until(&["remove-node", "1"], "the last server cannot be removed");
}

#[test]
fn a_witness_replaces_the_third_server_and_back() {
    let mut nodes = Nodes::pair([&[]; 2]);
    let (address, third) = (free_address(), format!("3={}", nodes.address(3)));
    nodes.start(3, &[]);
    nodes.until(&["add-node", &third], "node 3 is a voter");
    nodes.start_witness(4, &address, &["--id", "4", "--join", &nodes.address(2)]);
    nodes.until(&["status"], "voters [1, 2, 3, 4]");
    nodes.until(&["remove-node", "3"], "node 3 is ");
    nodes.until(&["status"], "voters [1, 2, 4]");
    nodes.until(
        &["add-node", &format!("5={address}")],
        "is the address of a witness",
    );
    nodes.until(&["transfer", "1"], "node 1 leads");
    nodes.kill(2);
    assert_eq!(nodes.client(&["put", "color", "red"]).0, Some(0));
    nodes.start(2, &[]);

    nodes.until(&["add-node", &third], "node 3 is a voter");
    nodes.until(&["remove-node", "4"], "node 4 is ");
    nodes.kill(4);
    nodes.kill(1);
    nodes.until(&["get", "color"], "red");
    let (_, text, _) = nodes.client(&["status"]);
    assert!(
        text.contains("voters [1, 2, 3]") && !text.contains("witness"),
        "{text}"
    );
    nodes.start_witness(4, &address, &["--id", "4", "--join", &nodes.address(2)]);
    let ended = nodes
        .children
        .remove(&4)
        .unwrap()
        .wait_with_output()
        .unwrap();
    let (code, error) = said(&ended);
    assert!(
        code == Some(3) && error.contains("removed"),
        "{code:?}: {error}"
    );
}

#[test]
fn recover_gives_up_the_writes_of_a_lost_server() {
    let address = free_address();
    let witness = ["--witness", &format!("4={address}")];
    let mut nodes = Nodes::pair([&witness; 2]);
    nodes.start_witness(4, &address, &[]);
    nodes.until(&["status"], "voters [1, 2, 4]");
    assert_eq!(nodes.client(&["put", "color", "red"]).0, Some(0));
    // A server that has been elected has all writes.
    nodes.until(&["transfer", "2"], "node 2 leads");
    nodes.until(&["transfer", "1"], "node 1 leads");
    nodes.kill(2);
    assert_eq!(nodes.client(&["put", "color", "blue"]).0, Some(0));
    nodes.kill(1);
    nodes.kill(4);

    let dir = nodes.dir.path().to_str().unwrap().to_owned();
    let recover = |id, others| {
        let arguments = ["recover", "--id", id, "--others", others, "--dir", &dir];
        said(&kv(&[&arguments[..], &witness].concat()))
    };
    for (id, others, expected) in [
        ("3", "1,2,4", "there is no store"),
        ("2", "4", "cannot be recovered"),
        ("2", "1,4", "add --without-witness"),
    ] {
        let (code, error) = recover(id, others);
        assert!(code != Some(0) && error.contains(expected), "{error}");
    }
    nodes.start_witness(4, &address, &[]);
    // `recover` calls the witness only once.
    let begun = Instant::now();
    while TcpStream::connect(&address).is_err() {
        assert!(
            begun.elapsed().as_secs() < 60,
            "the witness does not listen"
        );
        std::thread::sleep(Duration::from_millis(10));
    }
    assert_eq!(recover("2", "1,4"), (Some(0), String::new()));
    nodes.start(2, &[]);
    nodes.until(&["get", "color"], "red");
    nodes.start(3, &[]);
    let third = format!("3={}", nodes.address(3));
    nodes.until(&["add-node", &third], "node 3 is a voter");
}

#[test]
fn a_witness_waits_for_the_new_format() {
    let address = free_address();
    let witness = ["--witness", &format!("4={address}")];
    let mut nodes = Nodes::pair([&witness, &["--keep-old-format"]]);
    nodes.start_witness(4, &address, &[]);
    assert_eq!(nodes.client(&["put", "color", "red"]).0, Some(0));
    nodes.until(&["status"], "a witness needs the format of version 0.1.4");
    nodes.stop(2);
    nodes.start(2, &witness);
    nodes.until(&["status"], "voters [1, 2, 4]");
}

/// Released clients read the answer in this way, and turn to the next node after any error.
#[tokio::test]
async fn a_witness_welcomes_no_client() {
    let address = free_address();
    let mut nodes = Nodes {
        dir: tempfile::tempdir().unwrap(),
        peers: format!("3={address}"),
        children: [].into(),
    };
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
    let folder = dir.path().join("data");
    let peers = format!("1={},3={}", free_address(), free_address());
    let serve = [
        "serve",
        "--id",
        "1",
        "--peers",
        &peers,
        "--dir",
        folder.to_str().unwrap(),
    ];
    for (arguments, expected) in [
        ("--witness COM3", "is not ID=PLACE"),
        ("--witness 3=ttyACM0", "give a device"),
        ("--witness 1=./line", "has the number of a server"),
        (
            "--witness 3=./line --create-cluster 1,3",
            "leave it out of --create-cluster",
        ),
        (
            "--witness 3=./line --keep-old-format",
            "needs the format of version 0.1.4",
        ),
        (
            "--witness 3=./line --store redb",
            "needs the format of version 0.1.4",
        ),
    ] {
        let arguments: Vec<_> = serve.into_iter().chain(arguments.split(' ')).collect();
        let (code, error) = said(&kv(&arguments));
        assert!(
            code == Some(2) && error.contains(expected),
            "{code:?}: {error}"
        );
        assert!(!folder.exists());
    }
}

#[test]
fn cluster_refuses_a_folder_with_the_other_kind_of_node() {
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
