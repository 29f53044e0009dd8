//! A node with an empty data directory does not start a second cluster unnoticed.

use std::fs;

use raftbare::NodeId;
use raftbare_kit::log::logged;
use raftbare_kit::wait::{TIMEOUT, until};
use raftbare_server::{Builder, Finding, Problem, Service, Stop, StopKind, restore};
use tokio::time::timeout;

use crate::numbers::{Cluster, Numbers, agree, prepared, push, running};

/// Grows a cluster from node 1, then stops that node and takes its volume away.
async fn without_first_volume() -> Cluster {
    let mut cluster = running(1).await;
    cluster.start(2).await;
    cluster.start(3).await;
    cluster.kill(1).await;
    fs::rename(cluster.path(1), cluster.path("volume")).unwrap();
    cluster
}

#[track_caller]
fn assert_volume_is_missing(stop: &Stop) {
    let text = stop.to_string();
    assert!(text.contains("volume is probably missing"), "{text}");
    assert_eq!((stop.kind(), stop.exit_code()), (StopKind::MissingData, 3));
}

/// A node that was slow to be reached has bootstrapped before it stops.
async fn stop_of(builder: Builder<Numbers>) -> Stop {
    match builder.start().await {
        Ok(node) => timeout(TIMEOUT, node.stopped()).await.expect("it stops"),
        Err(stop) => stop,
    }
}

fn problems_of_kind(node: &Service<Numbers>, kind: &str) -> Vec<Finding> {
    let mut findings = node.status().findings();
    findings.retain(|it| it.kind == kind);
    findings
}

#[tokio::test]
async fn a_first_node_without_its_volume_stops_and_works_again_with_it() {
    let mut cluster = without_first_volume().await;
    for builder in [cluster.builder(1), cluster.standalone(1)] {
        assert_volume_is_missing(&stop_of(builder).await);
        fs::remove_dir_all(cluster.path(1)).unwrap();
    }
    fs::rename(cluster.path("volume"), cluster.path(1)).unwrap();
    cluster.start(1).await;
    assert_eq!(agree(&cluster).await, [0]);
}

#[tokio::test]
async fn a_node_that_is_reached_late_stops_once_and_then_reports_it() {
    let mut cluster = without_first_volume().await;
    cluster.kill_all().await;
    let empty = cluster.builder(1).start().await.unwrap();
    assert_eq!(empty.write(push(9)).await, Ok(0));
    cluster.resume(2).await;
    cluster.resume(3).await;
    assert_volume_is_missing(&timeout(TIMEOUT, empty.stopped()).await.unwrap());

    let established = cluster.builder(1).start().await.unwrap();
    let is_reported = || !problems_of_kind(&established, "listed_elsewhere").is_empty();
    until("the node reports the other cluster", is_reported).await;
    assert_eq!(established.write(push(10)).await, Ok(1));
    logged("delete neither data directory").await;
    let (old, new) = (cluster.path("old backup"), cluster.path("new backup"));
    fs::write(&old, "the real data").unwrap();
    established.backup(&old).await.unwrap_err();
    assert_eq!(fs::read_to_string(old).unwrap(), "the real data");
    established.backup(new).await.unwrap();
    cluster.kill_all().await;
    until("the problem ends", || !is_reported()).await;
}

#[tokio::test]
async fn a_node_of_a_stray_cluster_does_not_stop_the_real_majority() {
    let mut cluster = running(3).await;
    cluster.kill_all().await;
    let volume = |cluster: &Cluster, id| cluster.path(format!("volume {id}"));
    for id in 1..=3 {
        fs::rename(cluster.path(id), volume(&cluster, id)).unwrap();
    }
    cluster.start_all().await;
    cluster[1].write(push(9)).await.unwrap();
    agree(&cluster).await;
    cluster.kill_all().await;
    for id in [1, 2] {
        fs::remove_dir_all(cluster.path(id)).unwrap();
        fs::rename(volume(&cluster, id), cluster.path(id)).unwrap();
    }
    for id in [3, 1, 2] {
        cluster.resume(id).await;
    }
    let refused = Problem::RefusedBy {
        node: NodeId::new(3),
    };
    for id in [1, 2] {
        let node = &cluster[id];
        let is_reported = || node.status().problems.contains(&refused);
        tokio::select! {
            stop = node.stopped() => panic!("node {id}: {stop}"),
            () = until("the node names the stray one", is_reported) => {}
        }
        assert_eq!(node.read(|it| it.0.clone()).await, Ok(vec![0]));
    }
}

#[tokio::test]
async fn a_restored_node_with_join_says_that_it_has_not_joined() {
    let mut cluster = running(1).await;
    let backup = cluster.path("backup");
    cluster[1].backup(&backup).await.unwrap();
    restore(backup, 2, cluster.path(2)).unwrap();
    cluster.start(2).await;
    assert_eq!(problems_of_kind(&cluster[2], "never_joined").len(), 1);
}

#[tokio::test]
async fn a_restored_node_is_not_stopped_by_its_former_cluster() {
    let mut cluster = without_first_volume().await;
    let backup = cluster.path("backup");
    cluster[2].backup(&backup).await.unwrap();
    restore(backup, 1, cluster.path(1)).unwrap();
    cluster.start(1).await;
    let node = &cluster[1];
    until("the node reports the former cluster", || {
        !problems_of_kind(node, "listed_elsewhere").is_empty()
    })
    .await;
    assert_eq!(node.write(push(1)).await, Ok(1));
}

#[tokio::test]
async fn a_node_that_must_not_bootstrap_only_continues_or_joins() {
    let mut cluster = prepared(1);
    let two = [1, 2].map(|id| (id, cluster.address(id).to_owned()));
    let refused = async |builder: Builder<Numbers>| {
        let stop = builder.allow_bootstrap(false).start().await.unwrap_err();
        assert!(stop.to_string().contains("mount"), "{stop}");
        assert_eq!((stop.kind(), stop.exit_code()), (StopKind::MissingData, 3));
    };
    refused(Service::builder(1, cluster.path(1))).await;
    refused(cluster.builder(1)).await;
    refused(cluster.standalone(1).first_nodes(two.clone())).await;
    assert!(!cluster.path(1).exists());

    // This start leaves a store without a cluster.
    let waiting = cluster.standalone(1).first_nodes(two);
    cluster.start_with(1, waiting).await;
    cluster.kill(1).await;
    refused(cluster.standalone(1)).await;

    cluster.resume(1).await;
    cluster[1].write(push(0)).await.unwrap();
    cluster.kill(1).await;
    let existing = cluster.standalone(1).allow_bootstrap(false);
    cluster.start_with(1, existing).await;
    let joining = cluster.builder(2).allow_bootstrap(false);
    cluster.start_with(2, joining).await;
    assert_eq!(agree(&cluster).await, [0]);
}

#[tokio::test]
async fn first_nodes_that_a_restored_cluster_lacks_are_reported_on_both_sides() {
    let mut cluster = running(3).await;
    let backup = cluster.path("backup");
    cluster[1].backup(&backup).await.unwrap();
    cluster.kill_all().await;
    (1..=3).for_each(|id| fs::remove_dir_all(cluster.path(id)).unwrap());
    restore(backup, 1, cluster.path(1)).unwrap();
    cluster.start_all().await;
    let strangers = |cluster: &Cluster| problems_of_kind(&cluster[1], "never_a_member");
    until("node 1 names both", || strangers(&cluster).len() == 2).await;
    until("node 2 knows that it must join", || {
        let problems = cluster[2].status().problems;
        problems.contains(&Problem::NotJoined) && !problems.contains(&Problem::NotFounded)
    })
    .await;

    cluster.initial = vec![1];
    for id in [2, 3] {
        assert_eq!(strangers(&cluster)[0].node, Some(id));
        cluster.kill(id).await;
        cluster.start(id).await;
    }
    until("node 1 names neither", || strangers(&cluster).is_empty()).await;
    assert_eq!(agree(&cluster).await, [0]);
}

#[tokio::test]
async fn a_node_with_an_address_beyond_loopback_does_not_bootstrap_unasked() {
    let cluster = Cluster::new(1);
    // The node stops before it uses the advertised address.
    let builder = cluster
        .standalone(1)
        .address("192.0.2.1:7100")
        .listen(cluster.address(1));
    let stop = builder.start().await.unwrap_err();
    assert!(
        stop.exit_code() == 3 && stop.to_string().contains("`allow_bootstrap(true)`"),
        "{stop}"
    );
    assert!(!cluster.path(1).join("store").exists());
}
