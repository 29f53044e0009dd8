//! A cluster whose round trips take 300 ms. With TLS, a connection needs the most round trips.

use std::time::{Duration, Instant};

use raftbare_kit::proxy::Link;
use raftbare_kit::wait::until_ok;

use super::{connect, prepared, start};

const ONE_WAY: Duration = Duration::from_millis(150);
const ELECTION_TIMEOUT: Duration = Duration::from_millis(1_500);

#[tokio::test(flavor = "multi_thread")]
async fn a_distant_cluster_is_healthy_and_fails_over() {
    let (cluster, authority) = prepared(3);
    let cluster = cluster.with_proxies();
    let mut cluster = cluster.configure(|_, it| it.election_timeout(ELECTION_TIMEOUT));
    for id in 1..=3 {
        cluster.proxy(id).set(Link::Delayed(ONE_WAY));
    }
    let tls = start(&mut cluster, &authority, 1).await;
    start(&mut cluster, &authority, 2).await;
    start(&mut cluster, &authority, 3).await;
    let client = connect(&cluster, tls).await.unwrap();
    assert_eq!(client.write(vec![1]).await, Ok(1));
    for node in cluster.nodes.values() {
        until_ok("the node is healthy", async || {
            node.monitor().ready().await.map_err(|it| it.to_string())?;
            let status = node.status();
            let is_healthy =
                status.problems.is_empty() && status.fault_tolerance.survives_any_loss();
            is_healthy.then_some(()).ok_or(format!("{status:?}"))
        })
        .await;
    }

    let leader = cluster.leader().await;
    cluster.kill(leader).await;
    assert_eq!(client.write(vec![2]).await, Ok(2));

    // Without a quorum, the probe gives an election its time. A slow machine only makes that time longer.
    let successor = cluster.leader().await;
    cluster.kill(successor).await;
    let last = cluster.nodes.values().next().unwrap();
    until_ok("the replies in flight have arrived", async || {
        let status = last.status();
        status
            .leader
            .is_none()
            .then_some(())
            .ok_or(format!("{status:?}"))
    })
    .await;
    let begun = Instant::now();
    last.monitor().ready().await.unwrap_err();
    assert!(begun.elapsed() >= 2 * ELECTION_TIMEOUT);
}
