//! New steps are tried on the rows before they are finalized.

use std::fs;

use raftbare_kit::wait::until;
use raftbare_server::StopKind;
use raftbare_server::sqlite::rehearse;

use crate::cluster::{Node, assert_stop, names, redeploy, reports, running, start, until_version};
use crate::scripts::{FILLS_SAMPLE, Scripts, add, script, with_steps};

const EQUAL: &str = "INSERT INTO items (name, data) VALUES ('milk', 1), ('tea', 1)";
const REPAIR: &str = "UPDATE items SET data = id WHERE id > 0";

#[tokio::test]
async fn a_step_that_would_fail_waits_until_the_rows_are_repaired() {
    let (cluster, [one, two, three]) = running().await;
    one.write(script(&[EQUAL])).await.unwrap();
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
    until_version(&nodes[0], 2).await;
    assert_eq!(nodes[0].write(add("rice")).await, Ok(3));
    assert_eq!(nodes[0].status().version, 2);
    nodes[0].write(script(&[REPAIR])).await.unwrap();
    for node in &nodes {
        until_version(node, 3).await;
        until("the problem ends", || !reports(node, "step 3")).await;
    }
}

#[tokio::test]
async fn the_leader_sees_rows_that_were_written_during_the_upgrade() {
    let (cluster, [one, two, three]) = running().await;
    one.shutdown().await.unwrap();
    two.shutdown().await.unwrap();
    let (one, two): (Node<3>, Node<3>) = (start(&cluster, 1).await, start(&cluster, 2).await);
    assert_eq!(names(&one).await, names(&two).await);
    three.shutdown().await.unwrap();
    one.write(script(&[EQUAL])).await.unwrap();
    let three: Node<3> = start(&cluster, 3).await;
    until_version(&three, 2).await;
    assert_eq!(three.write(add("rice")).await, Ok(3));
}

#[tokio::test]
async fn a_failure_on_the_sample_counts_only_if_the_whole_database_confirms_it() {
    with_steps!(
        Sampled,
        Scripts::<1>::SCHEMA[0],
        // The sample lacks the milk. The update makes the trial spill into the WAL.
        "CREATE TABLE best (item NOT NULL); INSERT INTO best VALUES ((SELECT id FROM items WHERE name = 'milk'));
         UPDATE items SET data = zeroblob(12000000) WHERE id = 0",
        "ALTER TABLE stamps ADD COLUMN size NOT NULL"
    );
    let (cluster, [node]) = running().await;
    let rows = [
        FILLS_SAMPLE,
        EQUAL,
        "INSERT INTO stamps VALUES (CAST(x'ff' AS TEXT), 0)",
    ];
    node.write(script(&rows)).await.unwrap();
    let nodes = redeploy::<Sampled>(&cluster, vec![node]).await;
    until_version(&nodes[0], 2).await;
    assert_eq!(nodes[0].write(add("rice")).await, Ok(4));
    assert!(reports(&nodes[0], "Cannot add a NOT NULL column"));

    // A step that has run on an empty table is not tried again.
    nodes[0]
        .write(script(&["DELETE FROM stamps"]))
        .await
        .unwrap();
    until_version(&nodes[0], 3).await;
    nodes[0]
        .write(script(&["INSERT INTO stamps VALUES (0, 0, 0)"]))
        .await
        .unwrap();
    let nodes = redeploy::<Sampled>(&cluster, nodes).await;
    assert_eq!(nodes[0].write(add("salt")).await, Ok(5));
    assert!(!reports(&nodes[0], "SCHEMA"));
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
    node.write(script(&[FILLS_SAMPLE, EQUAL])).await.unwrap();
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
