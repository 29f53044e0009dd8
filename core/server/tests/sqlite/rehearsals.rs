//! New steps are tried on the rows before they are finalized.

use std::fs;

use raftbare_kit::wait::until;
use raftbare_server::StopKind;
use raftbare_server::sqlite::rehearse;

use crate::cluster::{
    Node, assert_invalid, assert_stop, has_problem, names, redeploy, reports, running, start,
    until_version,
};
use crate::scripts::{LARGE, Scripts, add, script, with_steps};

const EQUAL: &str = "INSERT INTO items (name, data) VALUES ('milk', 1), ('tea', 1)";
const REPAIR: &str = "UPDATE items SET data = id WHERE id > 0";
const HELD_BACK: &str = "step_held_back";

/// Step 2 passes, and step 3 fails on two equal rows.
async fn hold_back_and_release(rows: &[&str], count: u64) {
    let (cluster, [one, two, three]) = running().await;
    one.write(script(rows)).await.unwrap();
    assert_eq!(names(&one).await, "milk,tea");
    one.shutdown().await.unwrap();
    let one: Node<3> = start(&cluster, 1).await;
    let problem = "holds back step 3 of SCHEMA, which fails on its rows: UNIQUE constraint failed: items.data";
    until("the first upgraded node reports the step", || {
        reports(&one, problem)
    })
    .await;
    one.shutdown().await.unwrap();

    let nodes = redeploy::<Scripts<3>>(&cluster, vec![two, three]).await;
    until("all nodes report the step", || {
        nodes.iter().all(|it| has_problem(it, HELD_BACK))
    })
    .await;
    assert_eq!(nodes[0].write(add("rice")).await, Ok(count + 1));
    assert_eq!(nodes[0].status().version, 1);
    assert!(!nodes[0].status().is_upgrade_held);

    let old = redeploy::<Scripts<1>>(&cluster, nodes).await;
    assert_eq!(old[0].write(add("salt")).await, Ok(count + 2));

    let nodes = redeploy::<Scripts<3>>(&cluster, old).await;
    until("the step is held back", || {
        has_problem(&nodes[0], HELD_BACK)
    })
    .await;
    nodes[0].write(script(&[REPAIR])).await.unwrap();
    for node in &nodes {
        until_version(node, 3).await;
        until("the problem ends", || !has_problem(node, HELD_BACK)).await;
    }
}

#[tokio::test]
async fn no_step_of_a_release_runs_until_the_rows_are_repaired() {
    hold_back_and_release(&[EQUAL], 2).await;
}

#[tokio::test]
async fn a_unique_index_on_duplicates_does_not_halt_a_large_database() {
    hold_back_and_release(&[LARGE, EQUAL], 3).await;
}

#[tokio::test]
async fn the_leader_sees_rows_that_were_written_during_the_upgrade() {
    for first in ["INSERT INTO items (id) VALUES (0)", LARGE] {
        let (cluster, [node]) = running().await;
        node.write(script(&[first])).await.unwrap();
        node.shutdown().await.unwrap();
        let builder = cluster.builder_for(1).hold_upgrades(true);
        let node: Node<3> = builder.start().await.unwrap();
        // The rehearsal begins before the node takes a command.
        node.write(add("rice")).await.unwrap();
        until("the rehearsal has ended", || {
            !has_problem(&node, "rehearsing")
        })
        .await;
        node.write(script(&[EQUAL])).await.unwrap();
        assert!(node.finalize_upgrade().await.is_err());
        until("the step is held back", || has_problem(&node, HELD_BACK)).await;
        assert_eq!(node.write(add("salt")).await, Ok(5));
    }
}

#[tokio::test]
async fn any_member_holds_back_the_steps_that_the_others_have_passed() {
    let (cluster, [one, two]) = running().await;
    one.write(script(&[EQUAL])).await.unwrap();
    assert_eq!(names(&two).await, "milk,tea");
    two.shutdown().await.unwrap();
    let two: Node<3> = start(&cluster, 2).await;
    until("the step is held back", || has_problem(&two, HELD_BACK)).await;
    one.shutdown().await.unwrap();
    let one: Node<2> = start(&cluster, 1).await;
    one.write(add("rice")).await.unwrap();
    assert_invalid(one.finalize_upgrade().await, "fails its checks");
    until("node 2 knows the version of node 1", || {
        reports(&two, "waits for node 1")
    })
    .await;
    assert!(!has_problem(&two, "not_upgraded"));
    assert_eq!(one.status().version, 1);
    assert!(!one.status().is_upgrade_held);
}

#[tokio::test]
async fn pending_steps_are_tried_on_a_backup() {
    with_steps!(Edited, "CREATE TABLE items (id)");
    with_steps!(
        RollsBack,
        Scripts::<1>::SCHEMA[0],
        "UPDATE OR ROLLBACK items SET name = 'same'"
    );
    let (cluster, [node]) = running().await;
    let backup = cluster.path("backup");
    node.write(script(&[EQUAL])).await.unwrap();
    node.backup(&backup).await.unwrap();
    let before = fs::read(&backup).unwrap();
    assert_eq!(rehearse::<Scripts<1>>(&backup), Ok(0));
    assert_eq!(rehearse::<Scripts<2>>(&backup), Ok(1));
    let stop = rehearse::<Scripts<3>>(&backup).unwrap_err();
    for text in ["step 3 of SCHEMA", "UNIQUE constraint failed: items.data"] {
        assert_stop(&stop, StopKind::InvalidSettings, 2, text);
    }
    let stop = rehearse::<RollsBack>(&backup).unwrap_err();
    assert_stop(&stop, StopKind::InvalidSettings, 2, "step 2 of SCHEMA");
    let stop = rehearse::<Edited>(&backup).unwrap_err();
    assert_stop(
        &stop,
        StopKind::WrongData,
        3,
        "step 1 of SCHEMA has changed",
    );
    assert!(fs::read(&backup).unwrap() == before);
}
