//! Empty nodes that cannot know what to do, and how their wait ends.

use std::fs;

use raftbare_kit::log::logged;
use raftbare_kit::ports;
use raftbare_kit::wait::{TIMEOUT, until};
use raftbare_server::{Client, Context, Service, StateMachine, StopKind, recover, restore};
use serde::{Deserialize, Serialize};

use crate::hosts::{Hosts, Numbers};

#[tokio::test]
async fn after_the_loss_of_two_volumes_nodes_wait_until_the_survivor_is_recovered() {
    let mut hosts = Hosts::running(3).await;
    hosts.unmount(0, "old").await;
    hosts.lose_volume(1).await;
    hosts.begin(0);
    hosts.begin(1);
    let detail = format!("detail=\"{}: node 3 has data", hosts.addresses[2]);
    logged(&format!("has a leader {detail}")).await;
    hosts.kill(2).await;
    assert!(!hosts.has_store(0) && !hosts.has_store(1));
    recover(3, hosts.path(2), &[1, 2]).unwrap();
    hosts.start([2]).await;
    hosts.await_voters(&[3, 4, 5]).await;
    hosts.assert_numbers(&[7]).await;

    hosts.lose_volume(0).await;
    fs::rename(hosts.path("old"), hosts.path(0)).unwrap();
    assert_eq!(hosts.refusal(0).await.kind(), StopKind::Removed);
}

#[tokio::test]
async fn a_waiting_node_resumes_when_its_volume_appears() {
    let mut hosts = Hosts::running(3).await;
    hosts.kill(0).await;
    hosts.kill(1).await;
    hosts.unmount(2, "volume").await;
    hosts.begin(2);
    until("the node waits", || !ports::is_free(hosts.port(2))).await;
    fs::rename(
        hosts.path("volume").join("store"),
        hosts.path(2).join("store"),
    )
    .unwrap();
    hosts.start([0]).await;
    assert_eq!(hosts.id(2), 3);
    hosts.assert_numbers(&[7]).await;
}

#[tokio::test]
async fn without_a_bootstrap_empty_nodes_wait_for_a_restore() {
    let mut hosts = Hosts::running(1).await;
    hosts[0].backup(hosts.path("backup")).await.unwrap();
    hosts.lose_volume(0).await;
    hosts.listed = 3;
    hosts.begin(0);
    hosts.begin(1);
    hosts.begin_with(2, hosts.builder(2).allow_bootstrap(false));
    logged(&format!("{} does not allow it", hosts.addresses[2])).await;
    restore(hosts.path("backup"), 1, hosts.path(1)).unwrap();
    hosts.start([]).await;
    hosts.await_voters(&[1, 2, 3]).await;
    hosts.assert_numbers(&[7]).await;
}

#[tokio::test]
async fn different_lists_do_not_bootstrap() {
    let mut hosts: Hosts = Hosts::new(2);
    hosts.begin(0);
    hosts.listed = 3;
    hosts.begin(1);
    hosts.begin(2);
    let addresses = &hosts.addresses;
    logged(&format!(
        "but {} lists {}",
        addresses[1],
        addresses[..3].join(",")
    ))
    .await;
    hosts.kill(0).await;
    assert!((0..3).all(|host| !hosts.has_store(host)));
    hosts.start([0]).await;
    hosts.await_voters(&[1, 2, 3]).await;
}

#[tokio::test]
async fn a_node_joins_neither_of_two_clusters() {
    let mut hosts = Hosts::running(1).await;
    hosts[0].backup(hosts.path("backup")).await.unwrap();
    restore(hosts.path("backup"), 1, hosts.path(1)).unwrap();
    hosts.listed = 3;
    let builder = hosts.builder(1);
    let restored = builder.monitor();
    hosts.begin_with(1, builder);
    let is_reported = || format!("{:?}", restored.status()).contains("two different clusters");
    until("the restored node reports it", is_reported).await;
    assert!(restored.ready().await.is_err());
    let both = format!("{}, {}", hosts.addresses[1], hosts.addresses[0]);
    let client = Client::<Numbers>::open([both]).await.unwrap();
    client.with_timeout(TIMEOUT).write(8).await.unwrap();
    hosts.assert_numbers(&[7, 8]).await;

    let builder = hosts.builder(2);
    let empty = builder.monitor();
    hosts.begin_with(2, builder);
    let is_reported = || format!("{:?}", empty.status()).contains("two different clusters");
    until("the empty node reports it", is_reported).await;
    logged(&format!(
        "{} and {} belong to different",
        hosts.addresses[0], hosts.addresses[1]
    ))
    .await;
    assert!(hosts.is_waiting(1) && !hosts.has_store(2));
    hosts.kill(1).await;
    hosts.start([]).await;
    hosts.await_voters(&[1, 2]).await;
}

#[tokio::test]
async fn a_restored_node_serves_no_client_before_it_has_asked_its_peers() {
    let mut hosts = Hosts::running(1).await;
    hosts[0].backup(hosts.path("backup")).await.unwrap();
    restore(hosts.path("backup"), 1, hosts.path(1)).unwrap();
    hosts.listed = 3;
    // A peer that never answers prolongs the first round.
    let _silent = std::net::TcpListener::bind(&hosts.addresses[2]).unwrap();
    hosts.begin(1);
    let listens = || std::net::TcpStream::connect(&hosts.addresses[1]).is_ok();
    until("the restored node listens", listens).await;
    let both = [&hosts.addresses[1], &hosts.addresses[0]];
    let client = Client::<Numbers>::open(both).await.unwrap();
    client.with_timeout(TIMEOUT).write(8).await.unwrap();
    hosts.assert_numbers(&[7, 8]).await;
}

#[derive(Default, Serialize, Deserialize)]
struct Other;

impl StateMachine for Other {
    type Command = ();
    type Answer = ();
    const SERVICE_NAME: &str = "other";

    fn apply(&mut self, (): (), _: &Context) {}
}

#[tokio::test]
async fn a_node_of_another_service_is_not_a_peer() {
    let mut hosts: Hosts = Hosts::new(2);
    let other = Service::<Other>::with_peers(hosts.path(1), [&hosts.addresses[1]]);
    let other = other.start().await.unwrap();
    hosts.begin(0);
    logged(&format!(
        "{}: this is a node of the service",
        hosts.addresses[1]
    ))
    .await;
    hosts.kill(0).await;
    assert!(!hosts.has_store(0));
    assert_eq!(other.status().members.len(), 1);
}
