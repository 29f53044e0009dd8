//! The file gives its free space back.

use raftbare_kit::log::logged;
use raftbare_kit::wait::until;
use raftbare_server::sqlite::rusqlite::Connection;
use raftbare_server::sqlite::vacuum;
use raftbare_server::{StopKind, restore};

use crate::cluster::{Cluster, Node, assert_stop, database, running, start};
use crate::scripts::{Scripts, script};

/// `stamps` has no index, so a plain `VACUUM` would renumber its rows.
const FILL: &str = "WITH RECURSIVE up(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM up LIMIT 100)
                    INSERT INTO stamps SELECT zeroblob(60000), n FROM up";
const DELETE: &str = "DELETE FROM stamps WHERE rowid % 50";
const ROWIDS: &str = "SELECT group_concat(rowid) FROM stamps";

fn len(cluster: &Cluster, id: u64) -> u64 {
    database(cluster, id).metadata().unwrap().len()
}

async fn grow_and_shrink<const VERSION: usize>(
    cluster: &Cluster,
    node: Node<VERSION>,
) -> Node<VERSION> {
    let id = node.status().id;
    node.write(script(&[FILL])).await.unwrap();
    node.query(ROWIDS.into()).await.unwrap();
    // The shutdown moves the rows from the WAL into the file.
    node.shutdown().await.unwrap();
    assert!(len(cluster, id) > 6_000_000);
    let node: Node<VERSION> = start(cluster, id).await;
    node.write(script(&[DELETE])).await.unwrap();
    until("the file has shrunk", || len(cluster, id) < 1_500_000).await;
    node
}

#[tokio::test]
async fn the_file_shrinks_while_the_node_runs() {
    let (cluster, [node]) = running().await;
    let one = grow_and_shrink(&cluster, node).await;
    one.write(script(&["INSERT INTO stamps VALUES (0, 0)"]))
        .await
        .unwrap();
    assert_eq!(one.query(ROWIDS.into()).await.unwrap(), "50,100,101");
    one.backup(cluster.path("backup")).await.unwrap();
}

#[tokio::test]
async fn one_member_can_convert_its_older_file() {
    let (old, [node]) = running().await;
    let (backup, cluster) = (old.path("backup"), Cluster::new(1));
    node.backup(&backup).await.unwrap();
    let edit =
        "PRAGMA auto_vacuum = NONE; VACUUM; CREATE VIEW early AS SELECT 1; CREATE TABLE late (id)";
    Connection::open(&backup)
        .unwrap()
        .execute_batch(edit)
        .unwrap();
    restore(&backup, 1, cluster.path(1)).unwrap();
    let (one, two): (Node, Node) = (start(&cluster, 1).await, start(&cluster, 2).await);
    two.write(script(&[FILL, DELETE])).await.unwrap();
    logged("run `raftbare-ctl vacuum` once").await;
    let stop = vacuum::<Scripts>(cluster.path(2)).unwrap_err();
    assert_eq!(stop.kind(), StopKind::Locked, "{stop}");
    two.query(ROWIDS.into()).await.unwrap();
    two.shutdown().await.unwrap();
    assert!(len(&cluster, 2) > 6_000_000);
    vacuum::<Scripts>(cluster.path(2)).unwrap();
    assert!(len(&cluster, 2) < 500_000);

    let two: Node = grow_and_shrink(&cluster, start(&cluster, 2).await).await;
    for query in [
        ROWIDS,
        "SELECT group_concat(rowid || name) FROM sqlite_schema",
    ] {
        assert_eq!(
            one.query(query.into()).await.unwrap(),
            two.query(query.into()).await.unwrap()
        );
    }
}

#[tokio::test]
async fn the_file_of_a_crashed_node_keeps_its_wal_and_stays_unsealed() {
    let (cluster, [node]) = running().await;
    node.shutdown().await.unwrap();
    let node: Node = start(&cluster, 1).await;
    node.write(script(&["INSERT INTO stamps (rowid, at) VALUES (7, 0)"]))
        .await
        .unwrap();
    node.query(ROWIDS.into()).await.unwrap();
    let files = ["state.sqlite", "state.sqlite-wal"].map(|it| cluster.path(1).join(it));
    let crashed = files.map(|it| (std::fs::read(&it).unwrap(), it));
    node.shutdown().await.unwrap();
    for (bytes, path) in crashed {
        std::fs::write(path, bytes).unwrap();
    }
    vacuum::<Scripts>(cluster.path(1)).unwrap();
    let stop = restore(database(&cluster, 1), 1, cluster.path("new")).unwrap_err();
    assert_stop(&stop, StopKind::InvalidSettings, 3, "was not shut down");
    let rowids = Connection::open(database(&cluster, 1))
        .unwrap()
        .query_one(ROWIDS, [], |row| row.get(0));
    assert_eq!(rowids, Ok("7".to_owned()));
    let node: Node = start(&cluster, 1).await;
    assert_eq!(node.write(script(&[DELETE])).await, Ok(0));
}
