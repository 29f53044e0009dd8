//! Key-value servers of 0.1.13 that are upgraded under load. The two versions do not talk to each other.

use raftbare_kit::ports;

use crate::clients::{Clients, RetriedWrite};
use crate::nodes::End::{self, Killed, Stopped};
use crate::nodes::{Nodes, expect_success};
use crate::versions::Version::{Released, Today};

/// Three nodes of 0.1.13, with a write to retry, and clients that have made progress.
async fn cluster_under_load() -> (Nodes, RetriedWrite, Clients) {
    let nodes = Nodes::released(3).await;
    let retried = RetriedWrite::write(&nodes).await;
    let clients = Clients::start(&nodes);
    clients.expect_progress().await;
    (nodes, retried, clients)
}

/// Lets each node lead and serve, and then compares their stores.
async fn expect_whole(nodes: Nodes, retried: &RetriedWrite, clients: Clients) {
    for leader in 1..=3 {
        nodes.hand_over_to(leader).await;
        retried.retry(&nodes).await;
        clients.expect_progress().await;
    }
    clients.stop().await;
    nodes.expect_voters(&[1, 2, 3]).await;
    nodes.expect_equal_states().await;
}

#[tokio::test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
async fn all_nodes_are_stopped_and_then_started() {
    upgrade_all_at_once(Stopped).await;
}

#[tokio::test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
async fn all_nodes_are_killed_and_then_started() {
    upgrade_all_at_once(Killed).await;
}

async fn upgrade_all_at_once(end: End) {
    let (mut nodes, retried, clients) = cluster_under_load().await;
    nodes.end_all(end);
    nodes.start(&[1, 2, 3]);
    expect_whole(nodes, &retried, clients).await;
}

/// The old majority serves until the second node stops, and the new majority once that node is back.
#[tokio::test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
async fn an_upgrade_of_one_node_at_a_time_loses_no_write() {
    let (mut nodes, retried, clients) = cluster_under_load().await;
    for (id, end) in [(1, Killed), (2, Stopped), (3, Killed)] {
        nodes.end(id, end);
        nodes.start(&[id]);
        nodes.until_status(id, "the node runs", |_| true).await;
        clients.expect_progress().await;
        retried.retry(&nodes).await;
        assert_eq!(nodes.processes.running(), [1, 2, 3]);
    }
    expect_whole(nodes, &retried, clients).await;
}

/// Both versions compact their logs in the meantime, so the node needs a snapshot.
#[tokio::test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
async fn a_node_that_is_down_during_the_upgrade_returns_later() {
    let (mut nodes, retried, clients) = cluster_under_load().await;
    nodes.end(3, Killed);
    for _ in 0..3 {
        clients.expect_progress().await;
    }
    nodes.end_all(Stopped);
    nodes.start(&[1, 2]);
    for _ in 0..3 {
        clients.expect_progress().await;
    }
    assert_eq!(nodes.version(1).await, 0);
    nodes.start(&[3]);
    expect_whole(nodes, &retried, clients).await;
}

#[tokio::test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
async fn the_released_binary_refuses_an_adopted_directory() {
    let mut nodes = Nodes::released(1).await;
    let retried = RetriedWrite::write(&nodes).await;
    nodes.end(1, Killed);
    nodes.start(&[1]);
    retried.retry(&nodes).await;
    nodes.end(1, Stopped);
    nodes.expect_refusal(1, Released, "node-1.redb cannot be used");
    nodes.start(&[1]);
    retried.retry(&nodes).await;
}

#[tokio::test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
async fn a_node_that_was_away_takes_the_address_of_a_new_member_from_its_handshake() {
    let mut nodes = Nodes::released(3).await;
    let retried = RetriedWrite::write(&nodes).await;
    nodes.end(2, Stopped);
    let address = ports::address();
    nodes.processes.addresses.insert(4, address.clone());
    nodes.start_node(4, Released);
    for line in [
        &format!("add-node 4={address}"),
        "remove-node 3",
        "transfer 4",
    ] {
        expect_success(&mut nodes.command(Released, line));
    }
    nodes.end_all(Killed);

    // A write now needs nodes 2 and 4, and node 2 has no other source for the address.
    nodes.start(&[4]);
    nodes.processes.addresses.remove(&4);
    nodes.start(&[2]);
    nodes.processes.addresses.insert(4, address);
    retried.retry(&nodes).await;

    nodes.start(&[1]);
    nodes.expect_applied(1).await;
    nodes.expect_refusal(3, Today, "was removed from the cluster");
    nodes.expect_voters(&[1, 2, 4]).await;
    nodes.expect_equal_states().await;
}
