//! `take-snapshot` compacts the log now.

use std::fs;
use std::path::Path;

use raftbare_kit::Cluster;
use raftbare_kit::wait::until;
use raftbare_server::{Error, Service};
use tempfile::TempDir;

use crate::nodes::*;
use crate::shop::*;

const SECRET: &str = "a customer who has left";

fn has_secret(dir: impl AsRef<Path>) -> bool {
    let has = |bytes: &Vec<u8>| String::from_utf8_lossy(bytes).contains(SECRET);
    files(dir).values().any(has)
}

#[tokio::test]
async fn a_deleted_customer_leaves_the_files_of_each_node_under_writes() {
    let mut cluster = Cluster::<V0>::running(3).await;
    let node = &cluster[1];
    // These fill more than one file of the log, and cause a snapshot, after which a file is kept for reuse.
    let long_name = SECRET.repeat(40_000);
    for _ in 0..25 {
        node.write(Command::Forget(long_name.clone()))
            .await
            .unwrap();
    }
    node.write(V0::order(SECRET, 5)).await.unwrap();
    node.write(Command::Forget(SECRET.into())).await.unwrap();
    assert!(has_secret(cluster.path(1)));
    let mut written = 0;
    let is_done = std::cell::Cell::new(false);
    let writes = async {
        while !is_done.get() {
            node.write(V0::order("ann", 1)).await.unwrap();
            written += 1;
        }
    };
    let snapshots = async {
        for id in 1..=3 {
            cluster[id].take_snapshot().await.unwrap();
            assert!(!has_secret(cluster.path(id)), "node {id}");
        }
        is_done.set(true);
    };
    tokio::join!(writes, snapshots);
    cluster.kill_all().await;
    cluster.start_all().await;
    assert_eq!(cluster[2].read(V0::sales).await, Ok(written));
}

#[tokio::test]
async fn it_lets_a_cluster_deploy_code_whose_results_have_changed() {
    type Changed = Shop<0, FEE, ()>;
    let mut cluster = Cluster::<V0>::running(3).await;
    cluster[1].write(V0::order("ann", 1_000)).await.unwrap();
    stop(cluster.nodes.remove(&1).unwrap()).await;
    let refusal = cluster.builder_for::<Changed>(1).start().await.unwrap_err();
    assert!(refusal.to_string().contains("`take-snapshot`"), "{refusal}");
    cluster.start(1).await;

    for id in 1..=3 {
        cluster[id].take_snapshot().await.unwrap();
    }
    for id in 1..=3 {
        cluster.stop(id).await;
    }
    let mut nodes = Vec::new();
    for id in 1..=3 {
        nodes.push(cluster.builder_for::<Changed>(id).start().await.unwrap());
    }
    nodes[0].write(Changed::order("ann", 10)).await.unwrap();
    for node in &nodes {
        assert_eq!(node.read(Changed::sales).await, Ok(1_160));
    }
}

#[tokio::test]
async fn it_keeps_the_rollback_window_open() {
    let dir = &deployed().await;
    let node = start::<V2>(dir).await;
    let refusal = node.take_snapshot().await.unwrap_err();
    assert!(
        matches!(&refusal, Error::Invalid(text) if text.contains("not finalized")),
        "{refusal}"
    );
    stop(node).await;
    assert_eq!(run::<V0>(dir).await, SALES);

    let node = start::<V2>(dir).await;
    node.finalize_upgrade().await.unwrap();
    let index = node.take_snapshot().await.unwrap();
    // Nothing is new, so the snapshot stays.
    assert_eq!(node.take_snapshot().await, Ok(index));
    stop(node).await;
    assert_eq!(run::<V3>(dir).await, SALES);
}

#[tokio::test]
async fn a_new_cluster_of_a_later_version_has_no_window() {
    let dir = &TempDir::new().unwrap();
    let node = start::<V2>(dir).await;
    node.take_snapshot().await.unwrap();
}

#[cfg(unix)]
#[tokio::test]
async fn the_tool_takes_a_snapshot() {
    let dir = &TempDir::new().unwrap();
    let node = open_shop(dir).await;
    node.write(Command::Forget(SECRET.into())).await.unwrap();
    let text = format!("up to log index {}", node.status().applied);
    crate::check_upgrade::expect("tool", "take-snapshot", dir.path(), 0, &text).await;
    assert!(!has_secret(dir));
}

#[tokio::test]
async fn a_deleted_snapshot_is_noticed_and_the_next_one_replaces_it() {
    let dir = &TempDir::new().unwrap();
    let node = open_shop(dir).await;
    node.take_snapshot().await.unwrap();
    stop(node).await;
    let node = start::<V0>(dir).await;
    node.write(V0::order("ann", 1)).await.unwrap();
    let is_missing = |node: &Service<V0>| {
        let findings = node.status().findings();
        findings.iter().any(|it| it.kind == "store_missing")
    };
    let is_snapshot = |path: &std::path::PathBuf| path.to_string_lossy().contains("snapshot-");
    fs::remove_file(files(dir).into_keys().find(is_snapshot).unwrap()).unwrap();
    until("the node has noticed", || is_missing(&node)).await;
    node.take_snapshot().await.unwrap();
    until("the store is complete", || !is_missing(&node)).await;
    stop(node).await;
    assert_eq!(run::<V0>(dir).await, SALES + 1);
}
