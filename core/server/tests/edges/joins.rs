//! Joins and removals that are disturbed.

use std::time::Duration;

use raftbare_server::{Error, Problem, Service, Stop};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::cluster::{Cluster, FOREVER, Numbers, push, until};
use crate::wire::Wire;

/// Lets node 4 join at node 1, but keeps it from catching up.
async fn stalled_join(cluster: &Cluster) -> JoinHandle<Result<Service<Numbers>, Stop>> {
    cluster.nodes[&1]
        .write((1, "x".repeat(900_000)))
        .await
        .unwrap();
    cluster.wires[4].set_rate(20_000);
    let joining = tokio::spawn(cluster.joining(4, 4).start());
    let has_begun = |node: &Service<Numbers>| node.status().members.iter().any(|it| it.id == 4);
    until("the change has begun", || {
        cluster.nodes.values().all(has_begun)
    })
    .await;
    joining
}

#[tokio::test]
async fn an_interrupted_join_continues_at_another_address() {
    let mut cluster = Cluster::new(3).await;
    for (id, after_ms) in (4..).zip([0, 100, 200]) {
        let before = cluster.nodes[&1].status().applied;
        cluster
            .interrupt_join(id, 0, Duration::from_millis(after_ms))
            .await;
        cluster.join(id, id as usize).await;
        cluster.agree().await;
        let entries = cluster.nodes[&1].status().applied - before;
        assert!(
            entries < 100,
            "two requests have fought in {entries} entries"
        );
    }
}

#[tokio::test]
async fn a_join_continues_when_the_asked_member_goes_silent() {
    let mut cluster = Cluster::new(3).await;
    let joining = stalled_join(&cluster).await;
    cluster.wires[1].set_rate(Wire::SILENT);
    cluster.kill(1).await;
    cluster.wires[4].set_rate(Wire::WIDE);
    let fourth = timeout(FOREVER, joining).await.unwrap().unwrap().unwrap();
    assert_eq!(fourth.write(push(2)).await, Ok(2));
}

#[tokio::test]
async fn a_node_that_is_removed_while_it_joins_stops() {
    let cluster = Cluster::new(3).await;
    let joining = stalled_join(&cluster).await;
    assert_eq!(cluster.nodes[&2].remove_node(4).await, Ok(()));
    let stop = timeout(FOREVER, joining)
        .await
        .unwrap()
        .unwrap()
        .unwrap_err();
    assert!(stop.to_string().contains("was removed"), "{stop}");
    cluster.agree().await;
}

#[tokio::test]
async fn a_node_that_has_not_finished_its_join_says_so() {
    let mut cluster = Cluster::new(1).await;
    let joining = stalled_join(&cluster).await;
    until("node 4 has heard the answer", || {
        cluster.path("4/store/joined").exists()
    })
    .await;
    joining.abort();
    cluster.places.insert(4, 4);
    cluster.kill(4).await;
    cluster.kill(1).await;
    let fourth = cluster.at(4, 4).timeout(Duration::from_millis(100));
    let fourth = fourth.start().await.unwrap();
    assert!(fourth.status().problems.contains(&Problem::NotJoined));
    assert_eq!(
        fourth.write(push(2)).await,
        Err(Error::Excluded(Problem::NotJoined.to_string()))
    );
}

#[tokio::test]
async fn followers_and_leaders_remove_themselves() {
    let mut cluster = Cluster::new(3).await;
    for leads in [false, true] {
        let mut chosen = None;
        until("a node has this role", || {
            chosen = cluster
                .nodes
                .iter()
                .find(|it| it.1.status().role.is_leader() == leads);
            chosen.is_some()
        })
        .await;
        let (&id, node) = chosen.unwrap();
        assert_eq!(node.remove_node(id).await, Ok(()));
        let stop = timeout(FOREVER, node.stopped()).await.unwrap();
        assert!(stop.to_string().contains("was removed"), "{stop}");
        cluster.kill(id).await;
        cluster.agree().await;
    }
}
