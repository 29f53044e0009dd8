//! Checkpoints by another process.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use raftbare_kit::Link;
use raftbare_kit::process::{Process, child_settings, this_test};
use raftbare_kit::wait::{until, until_some};
use raftbare_server::sqlite::rusqlite::Connection;

use crate::cluster::{Cluster, database, names};
use crate::joins::{Newcomer, donor};
use crate::scripts::script;

#[tokio::test]
async fn another_process_does_not_tear_a_join() {
    const COUNTERS: &str =
        "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 2000)
         INSERT INTO items (data) SELECT 10 FROM n";
    if let Some((path, mode)) = child_settings::<(PathBuf, String)>() {
        let connection = Connection::open(path).unwrap();
        connection.busy_timeout(Duration::ZERO).unwrap();
        let sql = format!("PRAGMA wal_checkpoint({mode})");
        return connection.query_one(&sql, [], |_| Ok(())).unwrap();
    }
    let cluster = Cluster::new(1).with_proxies();
    let one = donor(&cluster, 20_000_000).await;
    // The applied index is at the beginning of the file, and these rows are at its end.
    one.write(script(&[COUNTERS])).await.unwrap();
    cluster.proxy(1).set(Link::Throttled(1_000_000));
    let two = Newcomer::start(&cluster, 2);
    until("the beginning has arrived", || {
        fs::metadata(cluster.path(2).join("state.new")).is_ok_and(|it| it.len() > 0)
    })
    .await;
    for mode in ["PASSIVE", "FULL", "RESTART"] {
        let increment = script(&["UPDATE items SET data = data + 1"]);
        one.write(increment).await.unwrap();
        // A read commits the transaction.
        names(&one).await;
        let test = "checkpoints::another_process_does_not_tear_a_join";
        let mut other = Process::start(&mut this_test(test, &(database(&cluster, 1), mode)));
        let status = until_some("the checkpoint ends", async || other.status()).await;
        assert!(status.success());
    }
    cluster.proxy(1).set(Link::Open);
    let wrong = "SELECT count(*) FROM items WHERE data != 13";
    assert_eq!(two.joined().await.query(wrong.into()).await.unwrap(), "0");
}
