//! `finalize-upgrade` with a step that takes longer than the timeout of a request.
#![cfg(unix)]

use std::fs;
use std::time::Duration;

use raftbare_kit::wait::{until, until_some};
use raftbare_server::Service;
use raftbare_server::sqlite::Sqlite;
use tokio::time::sleep;

use crate::cluster::{Cluster, assert_invalid, has_problem, names, running};
use crate::ctl;
use crate::scripts::{LARGE, script, with_steps};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(4);

// The step waits while the cluster's directory has the file `rehearsal`, or in its real run the file `migration`.
with_steps!(
    Slow,
    Scripts::<1>::SCHEMA[0],
    "SELECT dawdle(note || iif(is_live(0), 'migration', 'rehearsal')) FROM stamps;
     CREATE UNIQUE INDEX one_each ON items (data)"
);

type Node = Service<Sqlite<Slow>>;

/// Returns a cluster that holds the step, and has written since its rehearsal. The next rehearsal waits.
async fn held<const SIZE: usize>() -> (Cluster, Vec<Node>) {
    let (cluster, old) = running::<SIZE>().await;
    let dir = cluster.path("");
    let note = format!("INSERT INTO stamps VALUES ('{}', '')", dir.display());
    old[0].write(script(&[LARGE, &note])).await.unwrap();
    for node in &old {
        names(node).await;
    }
    for node in old {
        node.shutdown().await.unwrap();
    }
    fs::write(cluster.path("rehearsal"), "").unwrap();
    let mut nodes = Vec::new();
    for &id in &cluster.initial {
        let builder = cluster.builder_for(id).hold_upgrades(true);
        nodes.push(builder.timeout(REQUEST_TIMEOUT).start().await.unwrap());
    }
    until("all nodes rehearse", || nodes.iter().all(rehearses)).await;
    end_rehearsals(&cluster, &nodes).await;
    write(&nodes[0], "REPLACE INTO items (id, data) VALUES (1, 1)").await;
    fs::write(cluster.path("rehearsal"), "").unwrap();
    (cluster, nodes)
}

fn rehearses(node: &Node) -> bool {
    has_problem(node, "rehearsing")
}

async fn end_rehearsals(cluster: &Cluster, nodes: &[Node]) {
    fs::remove_file(cluster.path("rehearsal")).unwrap();
    until("the rehearsals end", || !nodes.iter().any(rehearses)).await;
}

/// Repeats the statement after a timeout, which is short for a busy machine.
async fn write(node: &Node, sql: &str) {
    let write = async || node.write(script(&[sql])).await.ok();
    until_some("the write succeeds", write).await;
}

async fn outlast_timeout() {
    sleep(REQUEST_TIMEOUT + Duration::from_secs(1)).await;
}

#[tokio::test]
async fn a_call_at_a_follower_outlasts_the_rehearsal_and_shows_it() {
    let (cluster, nodes) = held::<2>().await;
    let leader = until_some("a node leads", async || nodes[0].status().leader).await;
    let mut call = ctl::start(&cluster, 3 - leader, &["finalize-upgrade"]);
    until("the call shows the rehearsal, or ends", || {
        call.log().contains("rehearses the new steps") || call.status().is_some()
    })
    .await;
    outlast_timeout().await;
    end_rehearsals(&cluster, &nodes).await;
    assert!(ctl::succeeds(&mut call).await);
    assert_eq!(call.read_line(), "Version 2 is finalized.");
}

#[tokio::test]
async fn calls_at_all_nodes_outlast_the_step_itself() {
    let (cluster, nodes) = held::<2>().await;
    fs::rename(cluster.path("rehearsal"), cluster.path("migration")).unwrap();
    let delay = async {
        let migrates = |it| has_problem(it, "long_work");
        until("the step runs", || nodes.iter().any(migrates)).await;
        sleep(REQUEST_TIMEOUT / 2).await;
        fs::remove_file(cluster.path("migration")).unwrap();
    };
    let calls = (nodes[0].finalize_upgrade(), nodes[1].finalize_upgrade());
    assert_eq!(tokio::join!(calls.0, calls.1, delay), (Ok(2), Ok(2), ()));
}

#[tokio::test]
async fn a_call_does_not_trust_the_rehearsal_of_an_interrupted_call() {
    let (cluster, nodes) = held::<1>().await;
    let node = &nodes[0];
    let call = ctl::start(&cluster, 1, &["finalize-upgrade"]);
    until("the call starts a rehearsal", || rehearses(node)).await;
    drop(call);
    until("the order has ended", || node.status().is_upgrade_held).await;
    end_rehearsals(&cluster, &nodes).await;

    write(node, "REPLACE INTO items (id, data) VALUES (2, 1)").await;
    assert_invalid(node.finalize_upgrade().await, "fails its checks");
    write(node, "DELETE FROM alarms").await;
    assert_eq!(node.status().version, 1);
}
