//! Steps of the schema: upgrades, the way back, and steps that fail.

use raftbare_kit::log::logged;
use raftbare_kit::wait::{TIMEOUT, until};
use raftbare_server::sqlite::rusqlite::Connection;
use raftbare_server::sqlite::{Database, Sqlite};
use raftbare_server::{Problem, Service, StopKind};
use tokio::time::timeout;

use crate::cluster::{
    Cluster, Node, assert_invalid, assert_stop, database, deploy, names, redeploy, refusal,
    reports, running, start, until_problem, until_version,
};
use crate::scripts::{DECEIVES, Scripts, add, script, with_steps};

const STOCK: &str = "SELECT sum(stock) FROM items";

#[tokio::test]
async fn a_step_runs_when_the_last_member_has_it() {
    let (cluster, [one, two, three]) = running().await;
    one.write(add("milk")).await.unwrap();
    one.shutdown().await.unwrap();
    two.shutdown().await.unwrap();
    let (one, two): (Node<2>, Node<2>) = (start(&cluster, 1).await, start(&cluster, 2).await);
    assert_eq!(one.write(add("tea")).await, Ok(2));
    assert_invalid(two.query(STOCK.into()).await, "no such column");

    three.shutdown().await.unwrap();
    let three: Node<2> = start(&cluster, 3).await;
    for node in [&one, &two, &three] {
        until("the version is finalized", || node.status().version == 2).await;
        assert_eq!(node.query(STOCK.into()).await.unwrap(), "14");
    }

    // The old program keeps its vote.
    three.shutdown().await.unwrap();
    two.shutdown().await.unwrap();
    let three: Node<1> = start(&cluster, 3).await;
    until_problem(&three, |it| matches!(it, Problem::Outdated { version: 2 })).await;
    assert_eq!(one.write(add("rice")).await, Ok(3));
}

const STEPS: &[&str] = Scripts::<2>::SCHEMA;

#[tokio::test]
async fn wrong_steps_are_refused_at_the_start() {
    with_steps!(Misspelt, STEPS[0], "CREATE INDEX by_name ON itmes (name)");
    with_steps!(
        Deferred,
        STEPS[0],
        "CREATE TABLE parts (item REFERENCES items DEFERRABLE INITIALLY DEFERRED)"
    );
    with_steps!(Edited, "CREATE TABLE items (id)");
    let (cluster, [node]) = running().await;
    node.shutdown().await.unwrap();
    assert_stop(
        &refusal::<Misspelt>(&cluster, 1).await,
        StopKind::InvalidSettings,
        2,
        "step 2 of SCHEMA has failed: no such table: main.itmes",
    );
    assert_stop(
        &refusal::<Deferred>(&cluster, 1).await,
        StopKind::InvalidSettings,
        2,
        "remove INITIALLY DEFERRED",
    );
    assert_stop(
        &refusal::<Edited>(&cluster, 1).await,
        StopKind::WrongData,
        3,
        "step 1 of SCHEMA has changed since it has run",
    );
    assert_eq!(names(&start::<Scripts>(&cluster, 1).await).await, "");
}

#[tokio::test]
async fn a_refused_step_names_its_statement() {
    macro_rules! expect {
        ($step:literal, $text:literal) => {{
            with_steps!(Refused, STEPS[0], $step);
            let stop = refusal::<Refused>(&Cluster::new(1), 1).await;
            assert_stop(&stop, StopKind::InvalidSettings, 2, $text);
        }};
    }
    expect!(
        "SELECT ';';;\n-- a comment;\n PRAGMA user_version = 2; SELECT 1",
        "(line 3: `PRAGMA user_version = 2`). Remove it"
    );
    expect!(
        "PRAGMA foreign_keys='off';\nBEGIN; COMMIT",
        "(line 2: `BEGIN`). Remove it"
    );
    expect!(
        "CREATE TEMPORARY TABLE t\n(id)",
        "(line 1: `CREATE TEMPORARY TABLE t (id)`). Create it without TEMP"
    );
    expect!(
        "SELECT * FROM pragma_table_info('items')",
        "(line 1: `SELECT * FROM pragma_table_info('items')`). Use no"
    );
    expect!(
        "INSERT INTO items (data) VALUES (randomblob(16))",
        "add the column in this step, fill it with commands"
    );
}

#[tokio::test]
async fn a_node_with_a_peer_list_finds_invalid_sql_before_it_waits_for_its_peers() {
    with_steps!(Misspelt, "CREATE TALBE items (id)");
    let cluster = Cluster::new(2);
    let peers = [cluster.address(1), cluster.address(2)];
    let builder = Service::<Sqlite<Misspelt>>::with_peers(cluster.path(1), peers);
    let started = timeout(TIMEOUT, builder.address(cluster.address(1)).start()).await;
    let stop = started.expect("the start ends").unwrap_err();
    assert_stop(&stop, StopKind::InvalidSettings, 2, "step 1 of SCHEMA");
}

#[tokio::test]
async fn steps_can_rebuild_tables_that_are_larger_than_the_cache() {
    with_steps!(
        Rebuilt,
        STEPS[0],
        "CREATE TABLE new (id INTEGER PRIMARY KEY, title TEXT, data BLOB, old);
         INSERT INTO new SELECT *, 0 FROM items;
         DROP TABLE items;
         ALTER TABLE new RENAME TO items",
        "ALTER TABLE items RENAME COLUMN title TO name; ALTER TABLE items DROP COLUMN old",
        "",
        "CREATE VIEW short AS SELECT name FROM items; CREATE VIRTUAL TABLE words USING fts5 (name); ANALYZE"
    );
    let (cluster, [node]) = running().await;
    let big = "INSERT INTO items VALUES (1, 'big', zeroblob(20000000))";
    node.write(script(&[big])).await.unwrap();
    node.shutdown().await.unwrap();
    let node = cluster
        .builder_for::<Sqlite<Rebuilt>>(1)
        .start()
        .await
        .unwrap();
    until_version(&node, 5).await;
    let index = script(&["INSERT INTO words SELECT name FROM short"]);
    assert_eq!(node.write([add("tea"), index].concat()).await, Ok(2));
    let found =
        node.read(|db| db.query_one("SELECT name FROM words ('tea')", [], |row| row.get(0)));
    assert_eq!(found.await, Ok(Ok("tea".to_owned())));
    assert_eq!(node.write(add("rice")).await, Ok(3));
}

const EQUAL: &str = "INSERT INTO items (name, data) VALUES ('milk', 1), ('tea', 1)";

with_steps!(Failing, STEPS[0], STEPS[1], DECEIVES);

#[tokio::test]
async fn a_step_that_fails_on_the_data_waits_for_a_corrected_program() {
    with_steps!(
        Corrected,
        STEPS[0],
        STEPS[1],
        "UPDATE items SET data = id; CREATE UNIQUE INDEX one_each ON items (data)"
    );
    let (cluster, [node]) = running().await;
    node.write(script(&[EQUAL])).await.unwrap();
    node.shutdown().await.unwrap();
    let node = start::<Failing>(&cluster, 1).await;
    until_problem(&node, |it| matches!(it, Problem::CommandPanicked { .. })).await;
    logged("step 3 of SCHEMA has failed: UNIQUE constraint failed: items.data").await;
    let client = cluster.client([1]).await;
    let count = client.query_old("SELECT count(*) FROM items".into()).await;
    assert_eq!(count.unwrap(), "2");
    let named = "has halted at step 3 of SCHEMA: UNIQUE constraint failed: items.data";
    until("the status names the step", || reports(&node, named)).await;
    assert!(reports(&node, "Unless it is a migration, `skip_command("));
    let status = serde_json::to_string(&node.status()).unwrap();
    assert!(status.contains("step_failed"), "{status}");
    for text in [
        status,
        node.monitor().ready().await.unwrap_err().to_string(),
    ] {
        assert!(
            text.contains(named) && !text.contains("skip_command("),
            "{text}"
        );
    }
    node.shutdown().await.unwrap();

    let node = cluster
        .builder_for::<Sqlite<Corrected>>(1)
        .start()
        .await
        .unwrap();
    assert_eq!(node.write(add("rice")).await, Ok(3));
    assert_eq!(node.status().version, 3);
}

#[tokio::test]
async fn a_node_at_which_a_step_fails_takes_the_database_of_another() {
    let (cluster, nodes) = running::<3>().await;
    nodes[0]
        .write([add("milk"), add("tea")].concat())
        .await
        .unwrap();
    assert_eq!(names(&nodes[2]).await, "milk,tea");
    // Node 3 gets two rows with equal data, and stops before it notices.
    Connection::open(database(&cluster, 3))
        .unwrap()
        .execute("UPDATE items SET data = 1 WHERE id > 0", [])
        .unwrap();
    for node in nodes.iter().rev() {
        let _ = node.shutdown().await;
    }
    let nodes = deploy::<Failing>(&cluster).await;
    until("the step has run", || {
        nodes.iter().all(|it| it.status().version == 3)
    })
    .await;
    assert_eq!(nodes[2].write(add("rice")).await, Ok(3));
    assert_eq!(
        nodes[2]
            .query("SELECT count(data) FROM items WHERE id > 0".into())
            .await
            .unwrap(),
        "0"
    );
}

#[tokio::test]
async fn a_failed_step_cannot_be_skipped_but_can_be_emptied() {
    with_steps!(Emptied, STEPS[0], STEPS[1], "");
    let cluster = Cluster::new(1);
    let nodes = deploy::<Scripts<2>>(&cluster).await;
    nodes[0].write(script(&[EQUAL])).await.unwrap();
    let nodes = redeploy::<Failing>(&cluster, nodes).await;
    let stalled = || {
        let mut problems = nodes[0].status().problems.into_iter();
        problems.find_map(|it| match it {
            Problem::CommandPanicked { index } => Some(index),
            _ => None,
        })
    };
    until("the step has failed", || stalled().is_some()).await;
    let skip = nodes[0].skip_command(stalled().unwrap()).await;
    assert_invalid(skip, "a step cannot be skipped");

    let nodes = redeploy::<Emptied>(&cluster, nodes).await;
    assert_eq!(nodes[0].write(add("rice")).await, Ok(3));
}

#[tokio::test]
async fn a_node_warns_of_a_table_that_its_steps_leave_broken() {
    with_steps!(
        Dropped,
        "CREATE TABLE folders (id INTEGER PRIMARY KEY); CREATE TABLE links (folder REFERENCES folders)",
        "DROP TABLE folders"
    );
    let cluster = Cluster::new(1);
    let _node = start::<Dropped>(&cluster, 1).await;
    logged("commands cannot change the table `links` (no such table: main.folders)").await;
}

#[tokio::test]
async fn a_step_is_told_how_to_drop_the_table_of_a_migration_tool() {
    with_steps!(Tidy, "CREATE TABLE a (b)", "DROP TABLE _sqlx_migrations");
    let stop = refusal::<Tidy>(&Cluster::new(1), 1).await;
    assert_stop(&stop, StopKind::InvalidSettings, 2, "`IF EXISTS`");
}
