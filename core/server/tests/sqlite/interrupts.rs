//! Commands that never end.

use raftbare_kit::wait::until_some;

use crate::cluster::{Node, assert_invalid, names, reports, running, start};
use crate::scripts::{add, script};

const ENDLESS: &str = "WITH n (i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n";

/// Waits until a node names a long command. Returns that node, and the index.
async fn blocked(nodes: &[Node]) -> (&Node, u64) {
    let find = async || {
        nodes
            .iter()
            .find_map(|it| Some((it, it.status().long_command?)))
    };
    until_some("a node names its command", find).await
}

#[tokio::test]
async fn one_call_interrupts_a_command_on_all_nodes_even_if_it_ignores_the_error() {
    let (_cluster, nodes) = running::<3>().await;
    nodes[0].write(add("before")).await.unwrap();
    let write = nodes[0].write([add("half"), vec![format!("?{ENDLESS}")]].concat());
    let (result, index) = tokio::join!(write, async {
        let (node, index) = blocked(&nodes).await;
        assert!(reports(node, &format!("applying command {index}")));
        node.skip_command(index).await.unwrap();
        index
    });
    assert_invalid(result, "skip");
    nodes[0].write(add("after")).await.unwrap();
    for node in &nodes {
        assert_eq!(names(node).await, "before,after");
        let status = node.status();
        assert_eq!(
            (status.skipped_commands, status.long_command),
            (vec![index], None)
        );
    }
}

#[tokio::test]
async fn a_command_that_another_node_has_completed_is_kept() {
    let (_cluster, nodes) = running::<3>().await;
    let command = [add("kept"), script(&["loop at 3"])].concat();
    assert_eq!(nodes[0].write(command).await, Ok(1));
    let (node, index) = blocked(&nodes[2..]).await;
    assert_invalid(node.skip_command(index).await, "already past it");
    assert_eq!(names(node).await, "kept");
}

#[tokio::test]
async fn a_silent_server_needs_a_second_call_and_does_not_hang_when_it_returns() {
    let (cluster, [one, two, three]) = running().await;
    three.shutdown().await.unwrap();
    let nodes = [one, two];
    nodes[0].write(add("before")).await.unwrap();
    let (result, ()) = tokio::join!(nodes[0].write(script(&[ENDLESS])), async {
        let (node, index) = blocked(&nodes).await;
        assert_invalid(
            node.skip_command(index).await,
            "node 3 may still complete it",
        );
        node.skip_command(index).await.unwrap();
    });
    assert_invalid(result, "skip");
    assert_eq!(names::<1>(&start(&cluster, 3).await).await, "before");
}
