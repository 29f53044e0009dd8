//! The first start of a cluster, with failures in its middle, and the stores of other ways to start.

use std::fs;

use raftbare_kit::Cluster;
use raftbare_kit::log::logged;
use raftbare_kit::wait::{TIMEOUT, until};
use raftbare_server::{Service, StopKind, last_entry};

use crate::hosts::{Hosts, Numbers};

#[tokio::test]
async fn nodes_bootstrap_once_all_are_up_and_resume_alone() {
    let mut hosts: Hosts = Hosts::new(3);
    hosts.begin(0);
    hosts.begin(1);
    logged(&format!("detail=\"{}: ", hosts.addresses[2])).await;
    assert!(!hosts.has_store(0) && !hosts.has_store(1));
    hosts.start([2]).await;
    hosts.await_voters(&[1, 2, 3]).await;
    hosts[1].write(7).await.unwrap();
    hosts.assert_numbers(&[7]).await;
    for host in 0..3 {
        hosts.kill(host).await;
    }

    // All peers are on this machine, so only the data directory can say which peer this is.
    let builder = Service::with_peers(hosts.path(1), &hosts.addresses[..3]);
    hosts.begin_with(1, builder.timeout(TIMEOUT));
    hosts.start([]).await;
    assert_eq!(hosts.id(1), 2);
    hosts.start([2]).await;
    hosts.assert_numbers(&[7]).await;
}

#[tokio::test]
async fn a_single_peer_bootstraps_and_the_list_grows() {
    let mut hosts = Hosts::running(1).await;
    hosts.listed = 3;
    hosts.start([1, 2]).await;
    hosts.await_voters(&[1, 2, 3]).await;
    hosts.assert_numbers(&[7]).await;

    // The first node still lists only itself. The handshakes of the others keep it from bootstrapping again.
    hosts.listed = 1;
    hosts.lose_volume(0).await;
    hosts.begin(0);
    logged("an unlisted node of an existing cluster").await;
    hosts.kill(0).await;
    assert!(!hosts.has_store(0));
    hosts.listed = 3;
    hosts.start([0]).await;
    hosts.await_voters(&[2, 3, 4]).await;
    hosts.assert_numbers(&[7]).await;
}

/// Returns hosts of which the first has bootstrapped, while the others know nothing of it. All are down.
async fn interrupted_bootstrap() -> Hosts {
    let mut hosts: Hosts = Hosts::new(3);
    // The first node reaches its peers, but they cannot ask it for their node IDs.
    hosts.begin_with(0, hosts.builder(0).listen(&hosts.addresses[5]));
    hosts.begin(1);
    hosts.begin(2);
    // The node writes this file once it is running.
    let marker = hosts.path(0).join("store/address");
    until("the first node bootstraps", || marker.exists()).await;
    for host in 0..3 {
        hosts.kill(host).await;
    }
    assert!(!hosts.has_store(1) && !hosts.has_store(2));
    hosts
}

#[tokio::test]
async fn a_bootstrap_that_has_lost_its_majority_starts_over() {
    let mut hosts = interrupted_bootstrap().await;
    assert_eq!(last_entry(1, hosts.path(0)).unwrap().0, 0);
    hosts.start(0..3).await;
    hosts.await_voters(&[1, 2, 3]).await;
    hosts[2].write(7).await.unwrap();
}

#[tokio::test]
async fn the_store_of_an_abandoned_bootstrap_does_not_vote_in_the_next_one() {
    let mut hosts = interrupted_bootstrap().await;
    hosts.unmount(0, "abandoned").await;
    hosts.start(0..3).await;
    hosts[2].write(7).await.unwrap();
    hosts.assert_numbers(&[7]).await;
    hosts.lose_volume(0).await;
    fs::rename(hosts.path("abandoned"), hosts.path(0)).unwrap();
    hosts.start([0]).await;
    hosts.await_voters(&[2, 3, 4]).await;
    hosts.assert_numbers(&[7]).await;
}

#[tokio::test]
async fn stores_without_a_log_start_over_when_the_first_node_has_lost_its_volume() {
    let mut hosts: Hosts = Hosts::new(3);
    for host in [1, 2] {
        let initial = (1..).zip(&hosts.addresses[..3]);
        let builder = Service::<Numbers>::builder(host + 1, hosts.path(host));
        let node = builder.first_nodes(initial).start().await.unwrap();
        node.shutdown().await.unwrap();
    }
    hosts.start(0..3).await;
    hosts.await_voters(&[1, 2, 3]).await;
    hosts[2].write(7).await.unwrap();
}

#[tokio::test]
async fn a_cluster_with_node_ids_switches_to_a_peer_list() {
    let mut cluster = Cluster::<Numbers>::running(3).await;
    cluster[1].write(7).await.unwrap();
    for id in 1..=3 {
        cluster[id].read(|_| ()).await.unwrap();
    }
    cluster.kill_all().await;
    let mut hosts: Hosts = Hosts::new(3);
    for (host, id) in (0..3).zip(1..) {
        hosts.addresses[host] = cluster.address(id).to_owned();
    }
    fs::rename(cluster.path(1), hosts.path(0)).unwrap();
    fs::rename(cluster.path(2), hosts.path(1)).unwrap();
    hosts.start(0..3).await;
    hosts.await_voters(&[1, 2, 4]).await;
    hosts.assert_numbers(&[7]).await;
}

#[tokio::test]
async fn wrong_settings_fail_at_once_and_change_nothing() {
    let hosts: Hosts = Hosts::new(3);
    let with = |peers: &str| Service::<Numbers>::with_peers(hosts.path(0), [peers]);
    for (builder, reason) in [
        (with(""), "the peer list is empty"),
        (with("127.0.0.1:1, 127.0.0.1"), "`127.0.0.1` has no port"),
        (with("127.0.0.1:1 127.0.0.1:1"), "twice"),
        (with("127.0.0.1:1,localhost:2"), "set `address`"),
        (
            with("127.0.0.1:1").address("localhost:1"),
            "is not among the peers",
        ),
        (hosts.builder(0).join("127.0.0.1:1"), "leave them out"),
    ] {
        let stop = builder.start().await.unwrap_err();
        assert!(stop.to_string().contains(reason), "{stop}");
        assert_eq!(
            (stop.kind(), stop.exit_code()),
            (StopKind::InvalidSettings, 2)
        );
        assert!(!hosts.path(0).exists());
    }
}
