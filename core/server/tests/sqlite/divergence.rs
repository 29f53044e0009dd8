//! A node whose database has diverged.

use std::time::Duration;

use raftbare_kit::wait::{until, until_some};
use raftbare_server::sqlite::rusqlite::Connection;
use tokio::time::timeout;

use crate::cluster::{Node, assert_invalid, blames, compact, has_problem, names, running, start};
use crate::scripts::{add, script};

const DATA: &str = "SELECT data FROM items WHERE name = 'milk'";

/// No write follows the mistake, and the answers are equal.
async fn diverge_at_2(node: &Node) {
    node.write(add("milk")).await.unwrap();
    node.write(script(&["differ at 2"])).await.unwrap();
}

#[tokio::test]
async fn a_replacement_does_not_copy_a_diverged_leader() {
    let (cluster, [one, two, three]) = running().await;
    diverge_at_2(&one).await;
    let is_named = |it: &Node| blames(it, 2, "diverged");
    until("node 2 is named", || {
        [&one, &two, &three].into_iter().all(is_named)
    })
    .await;
    compact(&cluster, &one, &[1, 2]).await;
    one.remove_node(3).await.unwrap();
    two.shutdown().await.unwrap();
    // A quarantined node would not stay the leader.
    let builder = cluster.builder_for(2).queries().quarantine(false);
    let two: Node = builder.start().await.unwrap();
    assert!(is_named(&two));
    // The leader gives up a transfer if its link to the restarted node is not back yet. The call then waits for its timeout.
    until_some("node 2 leads", async || {
        let attempt = timeout(Duration::from_secs(5), one.transfer_leadership(2));
        attempt.await.ok()?.ok()
    })
    .await;
    let four: Node = start(&cluster, 4).await;
    assert_eq!(four.query(DATA.into()).await.unwrap(), "0");

    let load = async {
        loop {
            one.write(Vec::new()).await.unwrap();
        }
    };
    let file = tokio::select! { file = four.resync(2) => file.unwrap(), never = load => never };
    let old = Connection::open(file).unwrap();
    assert_eq!(old.query_one(DATA, [], |row| row.get(0)), Ok(1));
    assert_eq!(two.query(DATA.into()).await.unwrap(), "0");
    let is_clear = |it: &Node| !is_named(it) && !has_problem(it, "states_differ");
    until("the alarms end", || {
        [&one, &two, &four].into_iter().all(is_clear)
    })
    .await;
    assert_eq!(names(&two).await, names(&one).await);
}

#[tokio::test]
async fn of_two_databases_the_operator_names_the_right_one() {
    let (cluster, [one, two]) = running().await;
    diverge_at_2(&one).await;
    until("nobody can tell", || {
        has_problem(&one, "divergence_undecided")
    })
    .await;
    assert_invalid(two.resync(1).await, "--from");
    let mut watch = one.watch_query(DATA.into());
    assert_eq!(watch.next().await.unwrap(), "0");
    two.resync_from(1, 2).await.unwrap();
    assert_eq!(watch.next().await.unwrap(), "1");
    one.shutdown().await.unwrap();
    let one: Node = start(&cluster, 1).await;
    assert_eq!(one.query(DATA.into()).await.unwrap(), "1");
    until("the alarm ends", || !has_problem(&two, "states_differ")).await;
}
