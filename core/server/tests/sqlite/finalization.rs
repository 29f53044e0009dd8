//! The comparison of the steps before a version is finalized.

use raftbare_kit::log::logged;
use raftbare_kit::wait::until;
use raftbare_server::sqlite::{Database, Sqlite};
use raftbare_server::{Problem, Service, StopKind};

use crate::cluster::{
    Cluster, assert_invalid, assert_stop, blames, deploy, has_problem, redeploy, refusal, running,
    start, until_problem, until_version,
};
use crate::scripts::{DECEIVES, Scripts, add, script, with_steps};

const TABLES: &str = Scripts::<1>::SCHEMA[0];
const DIFFERS: &str = "step_differs";

with_steps!(Plain, TABLES, "CREATE INDEX by_data ON items (data)");
with_steps!(
    Unique,
    TABLES,
    "CREATE UNIQUE INDEX by_data ON items (data)"
);

#[tokio::test]
async fn a_step_is_not_finalized_while_its_texts_differ() {
    with_steps!(
        Spaced,
        TABLES,
        " CREATE UNIQUE INDEX by_data\n\tON items (data)"
    );
    let (cluster, nodes) = running::<3>().await;
    for node in nodes {
        node.shutdown().await.unwrap();
    }
    let one = start::<Plain>(&cluster, 1).await;
    let (two, three) = (
        start::<Unique>(&cluster, 2).await,
        start::<Unique>(&cluster, 3).await,
    );
    assert_eq!(two.write(add("milk")).await, Ok(1));
    assert_eq!(two.status().version, 1);
    until("the problem is reported", || {
        has_problem(&one, DIFFERS) && blames(&two, 1, DIFFERS) && blames(&three, 1, DIFFERS)
    })
    .await;
    logged("step 2 of SCHEMA has a different text on node 1").await;
    assert_eq!(two.status().version, 1);

    one.shutdown().await.unwrap();
    let one = start::<Spaced>(&cluster, 1).await;
    until_version(&one, 2).await;
    until("the problem ends", || !has_problem(&two, DIFFERS)).await;
}

#[tokio::test]
async fn a_cluster_reaches_only_the_versions_of_its_binaries() {
    const EQUAL: &str = "CREATE TABLE equal (id)";
    with_steps!(Left, TABLES, EQUAL, "CREATE TABLE left_side (id)");
    with_steps!(Right, TABLES, EQUAL, "CREATE TABLE right_side (id)");
    with_steps!(Longer, TABLES, EQUAL, Left::SCHEMA[2], "DROP TABLE equal");
    let (cluster, nodes) = running::<2>().await;
    for node in nodes {
        node.shutdown().await.unwrap();
    }
    let one = start::<Left>(&cluster, 1).await;
    let two = start::<Right>(&cluster, 2).await;
    until("the problem is reported", || has_problem(&one, DIFFERS)).await;
    assert_eq!(one.write(add("milk")).await, Ok(1));
    assert_eq!(one.status().version, 1);

    two.shutdown().await.unwrap();
    let two = start::<Longer>(&cluster, 2).await;
    until_version(&two, 3).await;
}

#[tokio::test]
async fn a_binary_that_has_panicked_is_not_finalized() {
    let (cluster, [one, two, three]) = running().await;
    one.write(add("milk")).await.unwrap();
    two.shutdown().await.unwrap();
    let two = start::<Plain>(&cluster, 2).await;
    one.write(script(&["panic at 2"])).await.unwrap();
    let holds = || has_problem(&two, "replay_failed");
    until("node 2 holds the upgrade", holds).await;

    one.shutdown().await.unwrap();
    let one = start::<Plain>(&cluster, 1).await;
    three.shutdown().await.unwrap();
    let three = start::<Plain>(&cluster, 3).await;
    assert_eq!(three.write(add("tea")).await, Ok(2));
    assert!(two.finalize_upgrade().await.is_err());
    assert_eq!(one.status().version, 1);
}

#[tokio::test]
async fn a_new_cluster_finalizes_only_the_steps_that_are_equal() {
    let cluster = Cluster::new(2);
    let (one, two) = (
        start::<Plain>(&cluster, 1).await,
        start::<Unique>(&cluster, 2).await,
    );
    assert_eq!(one.write(add("milk")).await, Ok(1));
    assert_eq!(one.status().version, 1);
    until("the problem is reported", || has_problem(&two, DIFFERS)).await;
}

#[tokio::test]
async fn different_corrections_of_a_failed_step_are_reported() {
    with_steps!(Empty, TABLES, "");
    with_steps!(Failing, TABLES, DECEIVES);
    let cluster = Cluster::new(2);
    let nodes = deploy::<Scripts>(&cluster).await;
    let equal = script(&["INSERT INTO items (data) VALUES (1), (1)"]);
    nodes[0].write(equal).await.unwrap();
    let nodes = redeploy::<Failing>(&cluster, nodes).await;
    for node in &nodes {
        until_problem(node, |it| matches!(it, Problem::CommandPanicked { .. })).await;
    }
    for node in nodes {
        node.shutdown().await.unwrap();
    }

    let (one, two) = (
        start::<Plain>(&cluster, 1).await,
        start::<Empty>(&cluster, 2).await,
    );
    until_version(&one, 2).await;
    until_version(&two, 2).await;
    until("the problem is reported", || {
        has_problem(&one, DIFFERS) && has_problem(&two, DIFFERS)
    })
    .await;
    two.shutdown().await.unwrap();
    let stop = refusal::<Plain>(&cluster, 2).await;
    assert_stop(
        &stop,
        StopKind::WrongData,
        3,
        "move the files `state.sqlite*` aside",
    );
}

#[tokio::test]
async fn white_space_that_changes_the_meaning_of_a_step_is_a_difference() {
    async fn assert_differ<A: Database, B: Database>() {
        let cluster = Cluster::new(2);
        let start = (
            cluster.builder_for(1).start(),
            cluster.builder_for(2).start(),
        );
        let one: Service<Sqlite<A>> = start.0.await.unwrap();
        let _two: Service<Sqlite<B>> = start.1.await.unwrap();
        until("the comparison has a result", || {
            has_problem(&one, DIFFERS) || one.status().version == 2
        })
        .await;
        assert!(one.status().version < 2);
    }
    with_steps!(Narrow, TABLES, "UPDATE items SET name = 'a b'");
    with_steps!(Wide, TABLES, "UPDATE items SET name = 'a  b'");
    with_steps!(One, TABLES, "DELETE FROM items -- old\n WHERE id = 1");
    with_steps!(All, TABLES, "DELETE FROM items -- old WHERE id = 1");
    assert_differ::<Narrow, Wide>().await;
    assert_differ::<One, All>().await;
}

#[tokio::test]
async fn a_held_step_waits_for_the_operator() {
    let cluster = Cluster::new(2);
    let one = cluster
        .builder(1)
        .hold_upgrades(true)
        .start()
        .await
        .unwrap();
    let two = start::<Plain>(&cluster, 2).await;
    assert_eq!(one.write(add("milk")).await, Ok(1));
    one.shutdown().await.unwrap();

    let one = cluster
        .builder_for::<Sqlite<Unique>>(1)
        .hold_upgrades(true)
        .start()
        .await
        .unwrap();
    assert_invalid(
        one.finalize_upgrade().await,
        "step of SCHEMA fails its checks",
    );
    one.shutdown().await.unwrap();

    let one = cluster
        .builder_for::<Sqlite<Plain>>(1)
        .hold_upgrades(true)
        .start()
        .await
        .unwrap();
    until("the steps are equal", || {
        !has_problem(&two, DIFFERS) && one.status().is_upgrade_held
    })
    .await;
    assert_eq!(two.write(add("tea")).await, Ok(2));
    assert_eq!(two.status().version, 1);
    assert_eq!(two.finalize_upgrade().await, Ok(2));
    until_version(&one, 2).await;
}
