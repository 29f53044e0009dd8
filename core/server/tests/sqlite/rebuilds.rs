//! Steps that drop a table which other tables reference.

use std::fs;

use raftbare_kit::log::logged;
use raftbare_kit::wait::until;
use raftbare_server::sqlite::{Database, DatabaseQueries, Sqlite};
use raftbare_server::{Problem, Service, StopKind};

use crate::cluster::{
    Cluster, assert_invalid, assert_stop, database, deploy, has_problem, redeploy, refusal,
    reports, start, until_problem, until_version,
};
use crate::scripts::{GATE, script, with_steps};

const TABLES: &str = "
    CREATE TABLE items (id INTEGER PRIMARY KEY, name TEXT UNIQUE);
    CREATE TABLE parts (item REFERENCES ITEMS ON DELETE CASCADE)";
const ROWS: [&str; 2] = [
    "INSERT INTO items VALUES (1, 'bike'), (2, 'car')",
    "INSERT INTO parts VALUES (1), (1), (2)",
];
const WAITS: &str = "which fails on its rows: dropping `";

/// A step that removes `UNIQUE` from `items`.
macro_rules! rebuild {
    ($before:literal, $after:literal) => {
        concat!(
            $before,
            "CREATE TABLE new (id INTEGER PRIMARY KEY, name TEXT);
             INSERT INTO new SELECT * FROM items;
             DROP TABLE items;
             ALTER TABLE new RENAME TO items;",
            $after
        )
    };
}

with_steps!(First, TABLES);
with_steps!(Cascading, TABLES, rebuild!("", ""));
with_steps!(
    Recipe,
    TABLES,
    rebuild!(
        "-- Keeps the parts.\n /* ; */ pragma Foreign_Keys = OFF;",
        "PRAGMA foreign_key_check; PRAGMA foreign_keys=ON"
    )
);

async fn with_rows(size: u64) -> (Cluster, Vec<Service<Sqlite<First>>>) {
    let cluster = Cluster::new(size);
    let nodes = deploy::<First>(&cluster).await;
    nodes[0].write(script(&ROWS)).await.unwrap();
    (cluster, nodes)
}

/// Returns the number of parts that reference an item.
async fn parts<D>(node: &Service<Sqlite<D>>) -> String
where
    D: DatabaseQueries<Query = String, Found = String>,
{
    let count = node.query("SELECT count(item) FROM parts".into());
    count.await.unwrap()
}

#[tokio::test]
async fn a_rebuild_with_foreign_keys_off_keeps_the_child_rows() {
    let (cluster, nodes) = with_rows(3).await;
    let nodes = redeploy::<Recipe>(&cluster, nodes).await;
    for node in &nodes {
        until_version(node, 2).await;
        assert_eq!(parts(node).await, "3");
    }
    // Foreign keys are on again.
    let orphan = nodes[0].write(script(&["INSERT INTO parts VALUES (9)"]));
    assert_invalid(orphan.await, "FOREIGN KEY constraint failed");
    let delete = script(&["DELETE FROM items WHERE id = 1"]);
    nodes[0].write(delete).await.unwrap();
    assert_eq!(parts(&nodes[1]).await, "1");
}

#[tokio::test]
async fn a_step_with_foreign_keys_off_fails_if_it_leaves_orphans() {
    with_steps!(
        Orphaning,
        TABLES,
        rebuild!("PRAGMA foreign_keys=OFF;", "DELETE FROM items WHERE id = 2")
    );
    let (cluster, nodes) = with_rows(1).await;
    let nodes = redeploy::<Orphaning>(&cluster, nodes).await;
    let problem = "a row of `parts` references a row that `ITEMS` lacks";
    until("the step is held back", || reports(&nodes[0], problem)).await;

    let nodes = redeploy::<Recipe>(&cluster, nodes).await;
    assert_eq!(parts(&nodes[0]).await, "3");
}

#[tokio::test]
async fn the_pragma_is_refused_where_it_would_have_no_effect() {
    with_steps!(
        Late,
        TABLES,
        rebuild!("SELECT 1; PRAGMA foreign_keys=OFF;", "")
    );
    let stop = refusal::<Late>(&Cluster::new(1), 1).await;
    assert_stop(
        &stop,
        StopKind::InvalidSettings,
        2,
        "`PRAGMA foreign_keys=OFF` is allowed as the first statement",
    );
}

#[tokio::test]
async fn a_drop_that_would_cascade_is_not_finalized() {
    let (cluster, nodes) = with_rows(3).await;
    let nodes = redeploy::<Cascading>(&cluster, nodes).await;
    assert_eq!(
        nodes[0]
            .write(script(&["INSERT INTO parts VALUES (2)"]))
            .await,
        Ok(2)
    );
    for node in &nodes {
        assert_eq!(parts(node).await, "4");
        until("the problem is reported", || reports(node, WAITS)).await;
        assert_eq!(node.status().version, 1);
        let early = node.write(script(&["SELECT 1 -- needs step 2"]));
        assert_invalid(early.await, "needs version 2");
    }
    assert!(reports(
        &nodes[0],
        "dropping `items` would delete or change rows of `parts`"
    ));

    for node in &redeploy::<Recipe>(&cluster, nodes).await {
        until_version(node, 2).await;
        assert_eq!(parts(node).await, "4");
        assert_eq!(node.status().problems, []);
    }
}

#[tokio::test]
async fn rows_that_are_only_in_the_log_hold_back_a_drop() {
    let cluster = Cluster::new(1);
    let node = start::<First>(&cluster, 1).await;
    node.write(script(&ROWS[..1])).await.unwrap();
    node.shutdown().await.unwrap();
    fs::copy(database(&cluster, 1), cluster.path("older")).unwrap();
    let node = start::<First>(&cluster, 1).await;
    node.write(script(&ROWS[1..])).await.unwrap();
    node.shutdown().await.unwrap();
    // As after a power failure.
    fs::rename(cluster.path("older"), database(&cluster, 1)).unwrap();

    let node = start::<Cascading>(&cluster, 1).await;
    assert_eq!(parts(&node).await, "3");
    until("the problem is reported", || reports(&node, WAITS)).await;
    assert_eq!(node.write(script(&[])).await, Ok(2));
    assert_eq!(node.status().version, 1);
}

#[tokio::test]
async fn a_drop_is_finalized_once_no_row_references_the_table() {
    let (cluster, nodes) = with_rows(1).await;
    let node = &redeploy::<Cascading>(&cluster, nodes).await[0];
    until("the problem is reported", || reports(node, WAITS)).await;
    let detach = script(&["UPDATE parts SET item = NULL"]);
    node.write(detach).await.unwrap();
    until_version(node, 2).await;
    assert!(!reports(node, WAITS));
}

#[tokio::test]
async fn the_steps_before_a_cascading_drop_are_held_back_too() {
    with_steps!(
        Copying,
        TABLES,
        "CREATE TABLE stock (item REFERENCES items ON DELETE SET NULL);
         INSERT INTO stock SELECT item FROM parts;
         DROP TABLE parts",
        "ALTER TABLE stock RENAME TO parts; ALTER TABLE items RENAME TO old; DROP TABLE old"
    );
    let (cluster, nodes) = with_rows(1).await;
    let node = &redeploy::<Copying>(&cluster, nodes).await[0];
    until("the problem is reported", || reports(node, WAITS)).await;
    node.write(script(&[])).await.unwrap();
    assert_eq!(node.status().version, 1);
    assert_eq!(parts(node).await, "3");
}

#[tokio::test]
async fn a_step_that_drops_the_child_table_first_is_finalized() {
    with_steps!(
        Both,
        TABLES,
        "CREATE TABLE new_items (id INTEGER PRIMARY KEY, name TEXT);
         CREATE TABLE new_parts (item REFERENCES new_items ON DELETE CASCADE);
         INSERT INTO new_items SELECT * FROM items;
         INSERT INTO new_parts SELECT * FROM parts;
         DROP TABLE parts;
         DROP TABLE items;
         ALTER TABLE new_items RENAME TO items;
         ALTER TABLE new_parts RENAME TO parts"
    );
    let (cluster, nodes) = with_rows(1).await;
    let node = &redeploy::<Both>(&cluster, nodes).await[0];
    until_version(node, 2).await;
    assert_eq!(parts(node).await, "3");
}

/// Such steps have run in other clusters, so they cannot be edited.
#[tokio::test]
async fn a_new_cluster_runs_all_steps_even_if_they_cascade_into_their_own_rows() {
    with_steps!(Seeded, TABLES, ROWS[0], ROWS[1], rebuild!("", ""));
    let cluster = Cluster::new(1);
    let node = start::<Seeded>(&cluster, 1).await;
    assert_eq!(parts(&node).await, "0");
    assert_eq!(node.status().version, 4);
}

#[tokio::test]
async fn the_correction_of_a_failed_step_cannot_cascade() {
    with_steps!(
        Failing,
        TABLES,
        "UPDATE items SET name = 'same' WHERE is_live(0)"
    );
    let has_failed = |it: &Problem| matches!(it, Problem::CommandPanicked { .. });
    let (cluster, nodes) = with_rows(3).await;
    let nodes = redeploy::<Failing>(&cluster, nodes).await;
    for node in &nodes {
        until_problem(node, has_failed).await;
    }

    let nodes = redeploy::<Cascading>(&cluster, nodes).await;
    for node in &nodes {
        let has_run = || node.status().version == 2;
        until("the step has run", || {
            has_run() || node.status().problems.iter().any(has_failed)
        })
        .await;
        assert!(!has_run());
    }
    logged("step 2 of SCHEMA has failed: dropping `items` would delete or change rows of `parts`")
        .await;

    for node in &redeploy::<Recipe>(&cluster, nodes).await {
        assert_eq!(parts(node).await, "3");
    }
}

#[tokio::test]
async fn a_drop_that_would_violate_a_foreign_key_is_not_finalized() {
    const PLAIN: &str = "
        CREATE TABLE items (id INTEGER PRIMARY KEY, name TEXT UNIQUE);
        CREATE TABLE parts (item REFERENCES items)";
    with_steps!(Before, PLAIN);
    with_steps!(Violating, PLAIN, rebuild!("", ""));
    with_steps!(Split, PLAIN, "DELETE FROM parts", rebuild!("", ""));
    let cluster = Cluster::new(1);
    let nodes = deploy::<Before>(&cluster).await;
    nodes[0].write(script(&ROWS)).await.unwrap();

    let nodes = redeploy::<Violating>(&cluster, nodes).await;
    assert_held_back(&nodes[0]).await;
    let cause = "dropping `items` would fail, because rows of `parts`";
    assert!(reports(&nodes[0], cause));
    until_version(&redeploy::<Split>(&cluster, nodes).await[0], 3).await;
}

#[tokio::test]
async fn a_step_can_delete_the_rows_that_reference_the_table_which_it_drops() {
    with_steps!(Emptying, TABLES, rebuild!("DELETE FROM parts;", ""));
    let (cluster, nodes) = with_rows(1).await;
    until_version(&redeploy::<Emptying>(&cluster, nodes).await[0], 2).await;
}

#[tokio::test]
async fn a_node_serves_during_a_long_rehearsal_and_notices_the_first_row_that_a_drop_would_change()
{
    with_steps!(
        Slow,
        TABLES,
        rebuild!("SELECT gate() FROM items LIMIT 1;", "")
    );
    let cluster = Cluster::new(1);
    let nodes = deploy::<First>(&cluster).await;
    let large = "INSERT INTO items VALUES (1, zeroblob(9000000))";
    let rows = script(&[large, "INSERT INTO parts VALUES (NULL)"]);
    nodes[0].write(rows).await.unwrap();
    let gate = GATE.write().await;
    let node = &redeploy::<Slow>(&cluster, nodes).await[0];
    let has_begun = || cluster.path(1).join("state.new-rehearsal").exists();
    until("the copy has begun", has_begun).await;
    let child = node.write(script(&["INSERT INTO parts VALUES (1)"])).await;
    let is_rehearsing = has_problem(node, "rehearsing");
    // The shutdown of a node would wait for the gate.
    drop(gate);
    assert!(child.is_ok() && is_rehearsing, "{child:?}");
    assert_held_back(node).await;
}

#[tokio::test]
async fn a_table_that_restricts_its_own_deletion_holds_back_a_drop() {
    const TREE: &str =
        "CREATE TABLE items (id INTEGER PRIMARY KEY, parent REFERENCES items ON DELETE RESTRICT)";
    with_steps!(Before, TREE);
    with_steps!(Violating, TREE, rebuild!("", ""));
    let cluster = Cluster::new(1);
    let nodes = deploy::<Before>(&cluster).await;
    let rows = script(&["INSERT INTO items VALUES (1, NULL), (2, 1)"]);
    nodes[0].write(rows).await.unwrap();
    assert_held_back(&redeploy::<Violating>(&cluster, nodes).await[0]).await;
}

async fn assert_held_back<D: Database<Command = Vec<String>>>(node: &Service<Sqlite<D>>) {
    let has_failed = |it: &Problem| matches!(it, Problem::CommandPanicked { .. });
    until("the step is checked", || {
        reports(node, WAITS) || node.status().problems.iter().any(has_failed)
    })
    .await;
    assert!(reports(node, WAITS), "the step was finalized");
    node.write(script(&[])).await.unwrap();
    assert_eq!(node.status().version, 1);
}

#[tokio::test]
async fn a_rebuild_that_leaves_a_reference_to_a_missing_table_is_refused() {
    with_steps!(
        RenamedFirst,
        TABLES,
        "PRAGMA foreign_keys=OFF;
         ALTER TABLE items RENAME TO old;
         CREATE TABLE items (id INTEGER PRIMARY KEY, name TEXT);
         INSERT INTO items SELECT * FROM old;
         DROP TABLE old"
    );
    let stop = refusal::<RenamedFirst>(&Cluster::new(1), 1).await;
    assert_stop(
        &stop,
        StopKind::InvalidSettings,
        2,
        "`parts` references the missing table `old`",
    );
    assert_stop(
        &stop,
        StopKind::InvalidSettings,
        2,
        "drop the old table, and then rename the new table",
    );
}

#[tokio::test]
async fn a_rebuild_refuses_a_double_quoted_name_that_is_not_a_column() {
    with_steps!(
        Misspelt,
        TABLES,
        rebuild!(
            "PRAGMA foreign_keys=OFF;",
            r#"UPDATE items SET name = "full_name""#
        )
    );
    let stop = refusal::<Misspelt>(&Cluster::new(1), 1).await;
    assert_stop(
        &stop,
        StopKind::InvalidSettings,
        2,
        r#"no such column: "full_name""#,
    );
}

#[tokio::test]
async fn other_steps_keep_their_missing_tables_and_double_quoted_strings() {
    with_steps!(
        Lax,
        TABLES,
        "CREATE TABLE notes (author REFERENCES authors)",
        rebuild!("PRAGMA foreign_keys=OFF;", ""),
        r#"INSERT INTO items (name) VALUES ("bike")"#
    );
    let cluster = Cluster::new(1);
    let node = start::<Lax>(&cluster, 1).await;
    let insert = script(&[r#"INSERT INTO items (name) VALUES ("car")"#]);
    assert_eq!(node.write(insert).await, Ok(2));
}
