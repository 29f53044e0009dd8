//! Clients that stay open while their cluster changes.

use std::sync::Arc;
use std::time::Duration;

use raftbare_kit::wait::TIMEOUT;
use raftbare_kit::{Link, Proxy};
use raftbare_server::{Client, Error, recover, restore};
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::numbers::{Cluster, Numbers, agree, assert_invalid, prepared, push, running};

/// The new cluster has a lower index than the clients have seen, the same one, and a higher one.
#[tokio::test]
async fn clients_continue_after_a_restore() {
    let mut cluster = running(1).await;
    cluster[1].backup(cluster.path("backup")).await.unwrap();
    let writer = cluster.client([1]).await;
    for number in 1..=10 {
        writer.write(push(number)).await.unwrap();
    }
    let mut watch = writer.watch();
    assert_eq!(watch.next().await.unwrap().0.len(), 11);
    let mut readers = Vec::new();
    for _ in 0..12 {
        let reader = cluster.client([1]).await;
        assert_eq!(reader.read(|it| it.0.len()).await, Ok(11));
        readers.push(reader);
    }

    cluster.kill(1).await;
    restore(cluster.path("backup"), 2, cluster.path(2)).unwrap();
    cluster.relocate(2, 1);
    cluster.resume(2).await;
    let mut expected = vec![0];
    assert_eq!(
        timeout(TIMEOUT, watch.next()).await.unwrap().unwrap().0,
        expected
    );
    for (number, reader) in (100..).zip(readers) {
        assert_eq!(reader.read(|it| it.0.clone()).await.unwrap(), expected);
        assert_eq!(writer.write(push(number)).await, Ok(expected.len()));
        expected.push(number);
    }
}

#[tokio::test]
async fn clients_continue_after_the_recovery_of_a_node_that_lagged() {
    let mut cluster = running(3).await;
    cluster.kill(3).await;
    cluster[1].write(push(1)).await.unwrap();
    let client = cluster.client([1, 3]).await;
    for number in 2..10 {
        client.write(push(number)).await.unwrap();
    }
    assert_eq!(client.read(|it| it.0.len()).await, Ok(10));
    cluster.kill_all().await;
    recover(3, cluster.path(3), &[1, 2]).unwrap();
    cluster.resume(3).await;
    let kept = agree(&cluster).await;
    assert!(kept.len() <= 1, "{kept:?}");
    assert_eq!(client.write(push(10)).await, Ok(kept.len()));
    assert_eq!(
        client.read(|it| it.0.clone()).await,
        Ok([kept, vec![10]].concat())
    );
}

#[tokio::test]
async fn a_client_follows_its_cluster_to_new_nodes() {
    let mut cluster = running(1).await;
    let client = cluster.client([1]).await;
    for old in [1, 2] {
        cluster.start(old + 1).await;
        client.write(push(old)).await.unwrap();
        cluster[old + 1].remove_node(old).await.unwrap();
        cluster.kill(old).await;
    }
    assert_eq!(client.read(|it| it.0.clone()).await, Ok(vec![0, 1, 2]));
}

#[tokio::test]
async fn dead_connections_cost_no_attempts() {
    let mut cluster = running(1).await;
    // There is time for 20 attempts per second. Under Wine, hundreds of sockets are too slow.
    let (connections, seconds) = if cfg!(windows) { (50, 2) } else { (300, 10) };
    let client = Client::<Numbers>::open([&cluster.host(1).listen]);
    let client = Arc::new(client.await.unwrap().with_timeout(TIMEOUT));
    let read = |client: Arc<Client<_>>| async move { client.read(|_| ()).await.unwrap() };
    JoinSet::from_iter((0..connections).map(|_| read(client.clone())))
        .join_all()
        .await;
    let client = Arc::into_inner(client)
        .unwrap()
        .with_timeout(Duration::from_secs(seconds));
    cluster.kill(1).await;
    cluster.resume(1).await;
    // The restart must not use up the time of the client.
    cluster[1].read(|_| ()).await.unwrap();
    assert_eq!(client.write(push(1)).await, Ok(1));
}

#[tokio::test]
async fn a_client_backs_off_in_an_outage_and_returns_after_it() {
    let mut cluster = running(1).await;
    let address = cluster.host(1).listen.clone();
    let client = Client::<Numbers>::open([&address]).await.unwrap();
    let client = client.with_timeout(TIMEOUT);
    cluster.kill(1).await;
    let outage = async {
        // It closes each connection, as a load balancer without a server does.
        let listener = TcpListener::bind(&address).await.unwrap();
        let mut connections = 0;
        let count = timeout(Duration::from_secs(3), async {
            while listener.accept().await.is_ok() {
                connections += 1;
            }
        });
        count.await.unwrap_err();
        drop(listener);
        cluster.resume(1).await;
        connections
    };
    let (written, connections) = tokio::join!(client.write(push(1)), outage);
    assert_eq!(written, Ok(1));
    assert!((1..=10).contains(&connections), "{connections}");
}

#[tokio::test]
async fn a_read_continues_while_bytes_arrive() {
    let cluster = running(1).await;
    cluster[1].write((1, "x".repeat(300_000))).await.unwrap();
    let client = cluster.client([1]).await;
    cluster.proxy(1).set(Link::Throttled(100_000));
    assert_eq!(client.read(|it| it.1.len()).await, Ok(300_000));
}

/// A node with a higher limit could have applied the first attempt.
#[tokio::test]
async fn the_refusal_of_a_retry_is_an_unknown_outcome() {
    let mut cluster = prepared(1).configure(|_, it| it.max_command(1_000));
    cluster.start(1).await;
    let long = (1, " ".repeat(2_000));
    assert_eq!(retry(&cluster, long.clone()).await, Err(Error::TimedOut));
    assert_invalid(cluster.client([1]).await.write(long).await, "longer than");
}

#[tokio::test]
async fn a_retry_learns_that_its_command_was_skipped() {
    let cluster = running(1).await;
    assert_invalid(retry(&cluster, (1, "panic at 1".into())).await, "skipped");
}

/// Writes with a client whose first attempt gets no response.
async fn retry(cluster: &Cluster, command: (u64, String)) -> Result<usize, Error> {
    let proxy = Proxy::new(cluster.address(1));
    let client = Client::<Numbers>::open([proxy.address(), cluster.address(1)]).await?;
    proxy.set(Link::Stalled);
    client.with_timeout(TIMEOUT).write(command).await
}
