//! Mistakes in a state machine: it panics, or does not do the same on all nodes.

use std::time::Duration;

use raftbare_server::Problem;
use tokio::time::{sleep, timeout};

use crate::cluster::{Cluster, FOREVER, assert_invalid, push, until};
use crate::log::logged;

#[tokio::test]
async fn a_command_that_panics_everywhere_is_named_and_skipped() {
    let mut cluster = Cluster::new(3).await;
    let client = cluster.client([2]).await;
    // The second time, the nodes have snapshots.
    for number in [1, 2] {
        assert_invalid(client.write((71, "panic at 1 2 3".into())).await, "skipped");
        client.write(push(number)).await.unwrap();
    }
    logged(r#"command=(71, "panic at 1 2 3")"#).await;
    cluster.kill(2).await;
    cluster.start(2, 2).await;
    assert_eq!(cluster.agree().await, [0, 1, 2]);
    assert_eq!(client.read(|it| it.0.clone()).await, Ok(vec![0, 1, 2]));
    let skipped = |id| cluster.nodes[&id].status().skipped_commands;
    assert_eq!(skipped(2).len(), 2);
    assert_eq!([skipped(1), skipped(3)], [skipped(2), skipped(2)]);
}

#[tokio::test]
async fn nodes_that_panic_take_the_state_of_one_that_does_not() {
    let cluster = Cluster::new(3).await;
    // The state needs several frames.
    let text = format!("panic at 1 2{}", " ".repeat(600_000));
    assert_eq!(cluster.nodes[&3].write((1, text)).await, Ok(1));
    assert_eq!(cluster.agree().await, [0, 1]);
    assert_eq!(cluster.nodes[&1].write(push(2)).await, Ok(2));
    assert_eq!(cluster.client([1]).await.read(|it| it.0.len()).await, Ok(3));
}

#[tokio::test]
async fn an_operator_skips_a_command_while_a_member_is_down() {
    let mut cluster = Cluster::new(3).await;
    cluster.kill(3).await;
    let node = &cluster.nodes[&2];
    assert_invalid(node.skip_command(1).await, "does not wait");
    let stalled = || {
        node.status().problems.into_iter().find_map(|it| match it {
            Problem::CommandPanicked { index } => Some(index),
            _ => None,
        })
    };
    let skip = async {
        until("the node names the command", || stalled().is_some()).await;
        assert_eq!(node.peek(|it| it.0.clone()).await, Ok(vec![0]));
        node.skip_command(stalled().unwrap()).await.unwrap();
    };
    assert_invalid(
        tokio::join!(node.write((1, "panic at 1 2".into())), skip).0,
        "skipped",
    );
    cluster.start(3, 3).await;
    assert_eq!(cluster.agree().await, [0]);
}

#[tokio::test]
async fn a_node_with_another_state_is_found() {
    let cluster = Cluster::new(3).await;
    let first = &cluster.nodes[&1];
    let before = first.status().applied;
    first.write((1, "differ at 3".into())).await.unwrap();
    let search = async {
        loop {
            first.write(push(2)).await.unwrap();
            if let [Problem::StatesDiffer { node, after, at }] = first.status().problems[..] {
                return (node.get(), after, at);
            }
            sleep(Duration::from_millis(20)).await;
        }
    };
    let (node, after, at) = timeout(FOREVER, search).await.unwrap();
    assert!(node == 3 && after < at && before < at);
    assert!(
        first
            .metrics()
            .await
            .contains("raftbare_differing_members 1")
    );
    logged("node 3 has another state").await;
}
