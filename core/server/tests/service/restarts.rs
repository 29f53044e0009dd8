//! A start directly after a `drop` or a cancelled start, as in an application's integration tests.

use std::time::Duration;

use futures_util::FutureExt as _;
use raftbare_kit::ports;
use raftbare_kit::wait::until;
use raftbare_server::{Service, Witness};
use tokio::time::sleep;

use crate::cluster::{Cluster, Texts};

/// Drops `predecessor` only after `start` has begun, as if its threads were slow.
async fn overlapping<T>(predecessor: impl Sized, start: impl Future<Output = T>) -> T {
    let release = async {
        sleep(Duration::from_millis(200)).await;
        drop(predecessor);
    };
    tokio::join!(start, release).0
}

#[tokio::test]
async fn a_start_waits_for_the_lock_of_a_dropped_node() {
    let cluster = Cluster::new(1);
    let node = cluster.builder(1).start().await.unwrap();
    node.write("first".into()).await.unwrap();
    let node = overlapping(node, cluster.builder(1).start()).await.unwrap();
    assert_eq!(node.write("second".into()).await, Ok(2));
}

#[tokio::test]
async fn a_start_waits_for_each_of_its_ports() {
    let cluster = Cluster::new(1);
    let [http, web] = [ports::address(), ports::address()];
    for address in [cluster.address(1), &http, &web] {
        let taken = std::net::TcpListener::bind(address).unwrap();
        let builder = cluster
            .builder(1)
            .http(&http)
            .web(&web, ["http://127.0.0.1"]);
        let node = overlapping(taken, builder.start()).await.unwrap();
        node.shutdown().await.unwrap();
    }
}

#[tokio::test]
async fn a_witness_waits_for_its_predecessor() {
    let cluster = Cluster::new(1);
    let start = || Witness::builder(cluster.address(1), cluster.path(1)).start();
    overlapping(start().await.unwrap(), start()).await.unwrap();
}

#[tokio::test]
async fn a_cancelled_start_can_be_repeated() {
    let cluster = Cluster::new(1);
    let port = ports::port();
    let peers = [format!("127.0.0.1:{port}"), ports::address()];
    let start = |index: usize| {
        let dir = cluster.path(format!("peer-{index}"));
        Service::<Texts>::with_peers(dir, &peers)
            .address(&peers[index])
            .start()
    };
    tokio::select! {
        started = start(0) => panic!("{started:?}"),
        () = until("the node listens", || !ports::is_free(port)) => {}
    }
    let (first, _second) = tokio::try_join!(start(0), start(1)).unwrap();
    assert_eq!(first.write("first".into()).await, Ok(1));

    // The thread of this start is still creating the store when the next start begins.
    assert!(cluster.builder(1).start().now_or_never().is_none());
    let node = cluster.builder(1).start().await.unwrap();
    assert_eq!(node.write("first".into()).await, Ok(1));
    node.shutdown().await.unwrap();

    // This start has opened its store by the time that it is cancelled.
    let joining = || cluster.base::<Texts>(3).address(cluster.address(3));
    let mut cancelled = Box::pin(joining().join(ports::address()).start());
    tokio::select! {
        started = &mut cancelled => panic!("{started:?}"),
        () = until("the node runs", || std::net::TcpStream::connect(cluster.address(3)).is_ok()) => {}
    }
    let repeated = joining().join(&peers[0]).start();
    let third = overlapping(cancelled, repeated).await.unwrap();
    assert_eq!(third.write("second".into()).await, Ok(2));
}
