//! Nodes that must not become members: those of other clusters, copies, and those that have lost their data.

use std::io::{BufRead as _, BufReader};
use std::process::Command;
use std::time::{Duration, Instant};

use crate::nodes::Nodes;
use crate::{free_address, said};

/// The leader logs this when its cluster gets an identity.
pub(crate) const LISTED: &str = "lists the stores";

impl Nodes {
    fn stopped(peers: String) -> Self {
        Self {
            dir: tempfile::tempdir().unwrap(),
            peers,
            children: [].into(),
        }
    }

    /// Waits for a text in the log of a node.
    pub(crate) fn wait_for(&mut self, id: u64, text: &str) {
        let log = self.children.get_mut(&id).unwrap().stderr.as_mut().unwrap();
        let mut lines = BufReader::with_capacity(1, log)
            .lines()
            .map_while(Result::ok);
        assert!(
            lines.any(|line| line.contains(text)),
            "node {id} has ended without `{text}`"
        );
    }

    fn expect_success(&self, arguments: &[&str]) {
        let (code, _, error) = self.client(arguments);
        assert_eq!(code, Some(0), "{arguments:?}: {error}");
    }

    fn expect_refusal(&self, node: &str, reason: &str) {
        let (code, _, error) = self.client(&["add-node", node]);
        assert!(
            code == Some(1) && error.contains(reason),
            "{code:?}: {error}"
        );
    }
}

/// Starts a cluster of node 1, which has the value "red".
fn first_alone() -> Nodes {
    let mut nodes = Nodes::new(&[(1, &free_address())]);
    nodes.wait_for(1, LISTED);
    nodes.expect_success(&["put", "color", "red"]);
    nodes
}

/// Starts node 2 with a new address, of which the cluster knows nothing. Returns its argument for `add-node`.
fn start_second(second: &mut Nodes, first: &Nodes, arguments: &[&str]) -> String {
    let node = format!("2={}", free_address());
    second.peers = format!("{},{node}", first.peers);
    second.start(2, arguments);
    node
}

/// Starts a cluster of two nodes, with a folder each.
fn two() -> (Nodes, Nodes, String) {
    let (first, mut second) = (first_alone(), Nodes::stopped(String::new()));
    let node = start_second(&mut second, &first, &[]);
    first.expect_success(&["add-node", &node]);
    (first, second, node)
}

#[test]
fn a_node_of_another_cluster_is_not_added_and_both_keep_their_writes() {
    let (first, mut other) = (first_alone(), Nodes::stopped(String::new()));
    other.peers = start_second(&mut other, &first, &["--create-cluster", "2"]);
    other.expect_success(&["put", "color", "blue"]);
    first.expect_refusal(&other.peers, "node 2 belongs to another cluster");
    other.expect_refusal(&first.peers, "node 1 belongs to another cluster");
    const SPLIT: &str = "different clusters, of the nodes [1] and [2]";
    assert!(!first.client(&["status"]).1.contains("different clusters"));
    let both = Nodes::stopped(format!("{},{}", first.peers, other.peers));
    // A cluster gets its identity a moment after its first write.
    both.until(&["status"], SPLIT);
    both.expect_success(&["status"]);
    assert_eq!(
        [first, other].map(|it| it.client(&["get", "color"]).1),
        ["red", "blue"]
    );
}

#[test]
fn two_nodes_that_each_create_a_cluster_do_not_share_a_third() {
    let mut nodes = Nodes::stopped(
        [1, 2, 3]
            .map(|id| format!("{id}={}", free_address()))
            .join(","),
    );
    // The fourth founder never comes, so the first cluster gets no identity.
    nodes.peers += &format!(",4={}", free_address());
    nodes.start(1, &["--create-cluster", "1,3,4"]);
    nodes.start(3, &[]);
    nodes.expect_success(&["put", "color", "red"]);
    nodes.start(2, &["--create-cluster", "2,3"]);
    nodes.wait_for(2, "node 2 belongs to another cluster than node 3");
    assert_eq!(nodes.client(&["get", "color"]).1, "red");
}

#[test]
fn a_member_with_an_emptied_folder_stops_and_says_why() {
    let (_first, mut second, _) = two();
    second.stop(2);
    second.dir = tempfile::tempdir().unwrap();
    second.start(2, &[]);
    let (code, error) = said(
        &second
            .children
            .remove(&2)
            .unwrap()
            .wait_with_output()
            .unwrap(),
    );
    assert!(
        code == Some(3) && error.contains("the cluster knows another node 2"),
        "{code:?}: {error}"
    );
}

#[test]
fn the_first_node_without_its_volume_does_not_create_a_second_cluster() {
    let (mut first, second, _) = two();
    first.stop(1);
    let volume = std::mem::replace(&mut first.dir, tempfile::tempdir().unwrap());
    // Node 1 refuses node 2 if its `--peers` does not name it.
    for peers in [first.peers.clone(), second.peers.clone()] {
        (first.peers, first.dir) = (peers, tempfile::tempdir().unwrap());
        first.start(1, &["--create-cluster", "1"]);
        let node = first.children.get_mut(&1).unwrap();
        let deadline = Instant::now() + Duration::from_secs(60);
        while node.try_wait().unwrap().is_none() {
            assert!(Instant::now() < deadline, "node 1 keeps running");
            std::thread::sleep(Duration::from_millis(20));
        }
        let node = first.children.remove(&1).unwrap();
        let (code, error) = said(&node.wait_with_output().unwrap());
        let is_explained = error.contains("volume is probably missing");
        assert!(code == Some(3) && is_explained, "{code:?}: {error}");
    }
    first.dir = volume;
    first.start(1, &["--create-cluster", "1"]);
    assert_eq!(first.client(&["get", "color"]).1, "red");
}

#[test]
fn a_copy_and_a_wrong_number_are_refused_and_a_node_that_has_moved_is_found() {
    let (first, mut second, node) = two();
    first.expect_refusal(
        &node.replace("2=", "3="),
        "is the address of node 2, not of node 3",
    );
    second.expect_success(&["remove-node", "2"]);
    second.stop(2);
    let mut copy = Nodes::stopped(String::new());
    assert!(
        Command::new("cp")
            .arg("-R")
            .args([&second.dir.path().join("."), copy.dir.path()])
            .status()
            .unwrap()
            .success()
    );
    second.start(2, &[]);
    first.expect_success(&["add-node", &node]);
    let moved = start_second(&mut copy, &first, &[]);
    first.expect_refusal(&moved, "another node 2 is running at");
    copy.stop(2);

    second.expect_success(&["remove-node", "2"]);
    second.stop(2);
    let moved = start_second(&mut second, &first, &[]);
    first.expect_success(&["add-node", &moved]);
    second.expect_success(&["transfer", "2"]);
}

#[test]
fn a_member_stays_itself_when_its_store_is_converted() {
    let (_first, mut second, _) = two();
    for form in ["redb", "log"] {
        second.stop(2);
        second.start(2, &["--store", form]);
        second.expect_success(&["put", "form", form]);
    }
}
