//! Watches at a node that is partitioned.

use std::time::{Duration, Instant};

use raftbare_kit::log::logged;
use raftbare_kit::wait::TIMEOUT;
use raftbare_kit::{Link, Proxy};
use raftbare_server::{Client, Error};
use tokio::time::timeout;

use crate::numbers::{Cluster, Numbers, push, running};
use crate::queries::Query;

/// After 20 s, a long poll ends even if nobody notices the partition.
const BEFORE_RENEWAL: Duration = Duration::from_secs(19);

#[tokio::test]
async fn watches_notice_that_their_node_has_lost_the_quorum() {
    for is_leader in [false, true] {
        let cluster = running(3).await;
        let leader = cluster.leader().await;
        let id = if is_leader { leader } else { leader % 3 + 1 };
        let other = id % 3 + 1;
        // The client bypasses the node's proxy.
        let client = Client::<Numbers>::open([&cluster.host(id).listen, cluster.address(other)]);
        let client = client.await.unwrap().with_timeout(TIMEOUT);
        let (mut state, mut query) = (client.watch(), client.watch_query(Query::Highest));
        let mut local = cluster[id].watch(|it| it.0[0]);
        tokio::try_join!(state.next(), query.next(), local.next()).unwrap();

        cluster.proxy(id).set(Link::Stalled);
        assert_eq!(
            timeout(TIMEOUT, local.next()).await,
            Ok(Err(Error::TimedOut))
        );
        cluster[other].write(push(1)).await.unwrap();
        let state = async { while state.next().await.unwrap().0 != [0, 1] {} };
        let moved = timeout(BEFORE_RENEWAL, async {
            tokio::join!(query.next(), state).0
        });
        assert_eq!(moved.await, Ok(Ok("1".into())));

        cluster.proxy(id).set(Link::Open);
        assert_eq!(timeout(TIMEOUT, local.next()).await, Ok(Ok(&0)));
    }
}

#[tokio::test]
async fn a_client_tells_a_quiet_state_from_a_lost_link() {
    let cluster = running(1).await;
    let link = Proxy::new(cluster.address(1));
    let client = Client::<Numbers>::open([link.address(), cluster.address(1)]);
    let client = client.await.unwrap().with_timeout(TIMEOUT);
    let mut remote = client.watch_query(Query::Highest);
    let mut local = cluster[1].watch_query(Query::Highest);
    tokio::try_join!(remote.next(), local.next()).unwrap();
    let cut = async {
        // A slow call that blocks the node is not a quorum loss either.
        let block = cluster[1].peek(|_| std::thread::sleep(Duration::from_secs(2)));
        let (quiet, _) = tokio::join!(timeout(Duration::from_secs(3), local.next()), block);
        assert!(quiet.is_err(), "{quiet:?}");
        link.set(Link::Stalled);
        cluster[1].write(push(1)).await.unwrap();
    };
    let (found, ()) = tokio::join!(timeout(BEFORE_RENEWAL, remote.next()), cut);
    assert_eq!(found, Ok(Ok("1".into())));
}

#[tokio::test]
async fn a_stale_read_includes_the_index_that_was_waited_for() {
    let cluster = running(3).await;
    let leader = cluster.leader().await;
    let id = leader % 3 + 1;
    cluster.proxy(id).set(Link::Stalled);
    cluster[leader].write(push(1)).await.unwrap();
    let index = cluster[leader].status().applied;
    let early = timeout(
        Duration::from_millis(100),
        cluster[id].wait_for_applied(index),
    );
    assert!(early.await.is_err());
    cluster.proxy(id).set(Link::Open);
    cluster[id].wait_for_applied(index).await.unwrap();
    assert_eq!(cluster[id].peek(|it| it.0.clone()).await, Ok(vec![0, 1]));
    let (waited, _) = tokio::join!(
        cluster[id].wait_for_applied(u64::MAX),
        cluster[id].shutdown()
    );
    assert!(matches!(waited, Err(Error::Stopped(_))), "{waited:?}");
}

#[tokio::test]
async fn a_watch_that_is_cancelled_sooner_than_its_response_still_gets_each_change() {
    async fn with_ticks(mut next: impl AsyncFnMut() -> String) -> String {
        let begun = Instant::now();
        loop {
            match timeout(Duration::from_millis(20), next()).await {
                Ok(value) => return value,
                Err(_) => assert!(begun.elapsed() < TIMEOUT, "the watch starves"),
            }
        }
    }
    let cluster = running(1).await;
    let link = Proxy::new(cluster.address(1));
    let slow = Client::<Numbers>::open([link.address()]).await.unwrap();
    let (slow, client) = (slow.with_timeout(TIMEOUT), cluster.client([1]).await);
    link.set(Link::Throttled(100_000));
    let mut local = cluster[1].watch_query(Query::Slow);
    let (mut query, mut state) = (client.watch_query(Query::Slow), slow.watch());
    for number in 1..=2 {
        cluster[1]
            .write((number, "x".repeat(20_000)))
            .await
            .unwrap();
        let highest = async || state.next().await.unwrap().0.last().unwrap().to_string();
        let found = tokio::join!(
            with_ticks(async || local.next().await.unwrap().clone()),
            with_ticks(async || query.next().await.unwrap()),
            with_ticks(highest),
        );
        assert_eq!(<[_; 3]>::from(found), [(); 3].map(|()| number.to_string()));
    }
}

#[tokio::test]
async fn the_log_tells_why_an_index_was_not_reached() {
    let cluster = Cluster::new(1);
    let node = cluster
        .base::<Numbers>(1)
        .timeout(Duration::from_millis(50));
    let node = node.start().await.unwrap();
    assert_eq!(node.wait_for_applied(987_654).await, Err(Error::TimedOut));
    logged("for index 987654, because this node has applied only").await;
}
