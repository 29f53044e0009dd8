//! Joins and removals that are disturbed.

use std::time::Duration;

use raftbare_kit::Link;
use raftbare_kit::log::logged;
use raftbare_kit::wait::{TIMEOUT, until};
use raftbare_server::{Error, Finding, Problem, Service, Stop, StopKind};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::numbers::{Cluster, Numbers, agree, interrupt_join, push, running};

/// Lets node 4 join at node 1, but keeps it from catching up.
async fn stalled_join(cluster: &Cluster) -> JoinHandle<Result<Service<Numbers>, Stop>> {
    cluster[1].write((1, "x".repeat(900_000))).await.unwrap();
    cluster.proxy(4).set(Link::Throttled(20_000));
    let joining = tokio::spawn(cluster.builder(4).start());
    let has_begun = |node: &Service<Numbers>| node.status().members.iter().any(|it| it.id == 4);
    until("the change has begun", || {
        cluster.nodes.values().all(has_begun)
    })
    .await;
    joining
}

#[tokio::test]
async fn an_interrupted_join_continues_at_another_address() {
    let mut cluster = running(3).await;
    for (id, after_ms) in (4..).zip([0, 100, 200]) {
        let before = cluster[1].status().applied;
        cluster.relocate(id, 9);
        interrupt_join(&mut cluster, id, Duration::from_millis(after_ms)).await;
        cluster.relocate(id, id);
        cluster.start(id).await;
        agree(&cluster).await;
        let entries = cluster[1].status().applied - before;
        assert!(
            entries < 100,
            "two requests have fought in {entries} entries"
        );
    }
}

#[tokio::test]
async fn a_join_continues_when_the_asked_member_goes_silent() {
    let mut cluster = running(3).await;
    let joining = stalled_join(&cluster).await;
    cluster.proxy(1).set(Link::Stalled);
    cluster.kill(1).await;
    cluster.proxy(4).set(Link::Open);
    let fourth = timeout(TIMEOUT, joining).await.unwrap().unwrap().unwrap();
    assert_eq!(fourth.write(push(2)).await, Ok(2));
}

#[tokio::test]
async fn a_join_continues_after_the_leader_has_given_up_on_the_node() {
    let cluster = running(1).await;
    let joining = stalled_join(&cluster).await;
    let has_arrived = || cluster.proxy(4).bytes_to_target() > 60_000;
    until("node 4 has heard the leader for a while", has_arrived).await;
    cluster.proxy(4).set(Link::Stalled);
    tokio::select! {
        () = logged("asks to join again") => {}
        () = until("the join has ended", || joining.is_finished()) => {}
    }
    cluster.proxy(4).set(Link::Open);
    let fourth = timeout(TIMEOUT, joining).await.unwrap().unwrap().unwrap();
    assert_eq!(fourth.write(push(2)).await, Ok(2));
}

#[tokio::test]
async fn a_node_that_is_removed_while_it_joins_stops() {
    let cluster = running(3).await;
    let joining = stalled_join(&cluster).await;
    assert_eq!(cluster[2].remove_node(4).await, Ok(()));
    let stop = timeout(TIMEOUT, joining)
        .await
        .unwrap()
        .unwrap()
        .unwrap_err();
    assert!(stop.to_string().contains("was removed"), "{stop}");
    agree(&cluster).await;
}

#[tokio::test]
async fn a_node_that_has_not_finished_its_join_says_so() {
    let mut cluster = running(1).await;
    let joining = stalled_join(&cluster).await;
    until("node 4 has heard the answer", || {
        cluster.path("4/store/joined").exists()
    })
    .await;
    joining.abort();
    cluster.kill(4).await;
    cluster.kill(1).await;
    let fourth = cluster.standalone(4).timeout(Duration::from_millis(100));
    let fourth = fourth.start().await.unwrap();
    assert!(fourth.status().problems.contains(&Problem::NotJoined));
    assert_eq!(
        fourth.write(push(2)).await,
        Err(Error::Excluded(Finding::of(Problem::NotJoined).to_string()))
    );
}

#[tokio::test]
async fn followers_and_leaders_remove_themselves() {
    let mut cluster = running(3).await;
    for leads in [false, true] {
        let leader = cluster.leader().await;
        let has_role = |it: &(&u64, _)| (*it.0 == leader) == leads;
        let (&id, node) = cluster.nodes.iter().find(has_role).unwrap();
        assert_eq!(node.remove_node(id).await, Ok(()));
        let stop = timeout(TIMEOUT, node.stopped()).await.unwrap();
        assert!(stop.to_string().contains("was removed"), "{stop}");
        cluster.kill(id).await;
        agree(&cluster).await;
    }
}

#[tokio::test]
async fn a_join_at_the_own_address_is_refused_and_leaves_the_store_usable() {
    let mut cluster = running(1).await;
    // This address is not the advertised one, so only the handshake shows whose it is.
    let builder = cluster.standalone(2).join(&cluster.host(2).listen);
    let stop = builder.start().await.unwrap_err();
    assert!(stop.to_string().contains("own address"), "{stop}");
    assert_eq!(
        (stop.kind(), stop.exit_code()),
        (StopKind::InvalidSettings, 2)
    );
    assert!(!cluster.path("2/store/joined").exists());
    cluster.kill(2).await;
    cluster.start(2).await;
}
