//! Reads that are concurrent with writes, and reads that never end.

use std::future::pending;
use std::iter::repeat_with;
use std::sync::mpsc::channel;
use std::time::{Duration, Instant};

use raftbare_kit::wait::{TIMEOUT, until_some};
use raftbare_server::sqlite::Sqlite;
use raftbare_server::sqlite::rusqlite::ErrorCode;
use raftbare_server::{Error, Service};
use tokio::sync::mpsc::unbounded_channel;
use tokio::sync::oneshot;

use crate::cluster::{Node, assert_invalid, names, running};
use crate::scripts::{Scripts, add, script};

const ENDLESS: &str =
    "WITH RECURSIVE up(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM up) SELECT max(n) FROM up";

#[tokio::test]
async fn a_long_read_has_snapshot_isolation_and_blocks_no_other_request() {
    let (_cluster, [node]) = running().await;
    let ((begin, begun), (end, ended)) = (oneshot::channel(), channel());
    let report = node.read(move |db| {
        let count = || db.query_one("SELECT count(*) FROM items", [], |row| row.get::<_, u64>(0));
        let first = count();
        begin.send(()).unwrap();
        ended.recv().unwrap();
        (first, count())
    });
    let others = async {
        begun.await.unwrap();
        node.write(add("milk")).await.unwrap();
        assert_eq!(names(&node).await, "milk");
        end.send(()).unwrap();
    };
    assert_eq!(tokio::join!(report, others).0, Ok((Ok(0), Ok(0))));
    let written = node
        .read(|db| db.execute("DELETE FROM items", []))
        .await
        .unwrap();
    assert!(written.unwrap_err().to_string().contains("readonly"));
}

#[tokio::test]
async fn an_endless_query_is_interrupted_and_the_error_suggests_a_fix() {
    let (cluster, [node]) = running().await;
    let client = cluster.client([1]).await;
    assert_invalid(
        client.query(ENDLESS.into()).await,
        "interrupted after 1.5s: add an index, or run it through `Service`",
    );
    assert_invalid(
        client.query("SELECT 1 FROM missing".into()).await,
        "no such table: missing",
    );
    node.shutdown().await.unwrap();

    let builder = Service::builder(1, cluster.path(1)).timeout(Duration::from_secs(2));
    let node: Node = builder.start().await.unwrap();
    // The interrupt comes 200 ms before the timeout. If the query waits longer than that for a leader or a processor,
    // `TimedOut` is the correct result.
    let query =
        async || Some(node.query(ENDLESS.into()).await).filter(|it| *it != Err(Error::TimedOut));
    let result = until_some("a query is interrupted before its timeout", query).await;
    assert_invalid(result, "raise `Builder::timeout`");
}

#[tokio::test]
async fn counting_is_interrupted_at_the_deadline_and_at_a_shutdown() {
    let (cluster, [node]) = running().await;
    let fill = "WITH RECURSIVE up(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM up LIMIT 2000)
                INSERT INTO stamps SELECT zeroblob(3000), n FROM up";
    node.write(script(&[fill])).await.unwrap();
    node.shutdown().await.unwrap();
    for (limit, shuts_down) in [(Duration::from_secs(1), false), (TIMEOUT * 10, true)] {
        let builder = Service::builder(1, cluster.path(1)).timeout(limit);
        let node: Node = builder.start().await.unwrap();
        // A read that has timed out can still run, so several reads can begin.
        let ((begin, mut begun), (events, mut received)) =
            (unbounded_channel(), unbounded_channel());
        let count = move |db: &Sqlite<Scripts>| {
            let _ = begin.send(());
            // Each statement has too few instructions for the progress handler.
            let (end, sql) = (Instant::now() + TIMEOUT, "SELECT count(*) FROM stamps");
            let counts = repeat_with(|| db.query_one(sql, [], |_| Ok(())));
            let error = counts
                .take_while(|_| Instant::now() < end)
                .find_map(Result::err);
            let _ = events.send(error.and_then(|it| it.sqlite_error_code()));
        };
        let read = async {
            while node.read(count.clone()).await == Err(Error::TimedOut) {}
            pending::<()>().await;
        };
        tokio::select! { biased; _ = begun.recv() => {}, () = read => {} }
        if shuts_down {
            node.shutdown().await.unwrap();
        }
        assert_eq!(
            received.recv().await,
            Some(Some(ErrorCode::OperationInterrupted))
        );
        node.shutdown().await.unwrap();
    }
}

#[tokio::test]
async fn the_wal_is_reused_while_commands_and_reads_go_on() {
    let (cluster, [node]) = running().await;
    let wal = cluster.path(1).join("state.sqlite-wal");
    // The number of restarts is in the header.
    let restarts = || {
        let mut header = [0; 16];
        std::io::Read::read_exact(&mut std::fs::File::open(&wal).unwrap(), &mut header).unwrap();
        header[15]
    };
    node.write(add("big")).await.unwrap();
    let before = restarts();
    let write = async |mut size: u64| {
        while restarts() == before {
            size += 2;
            let sql = format!("UPDATE items SET data = zeroblob({size})");
            node.write(script(&[&sql])).await.unwrap();
            node.query("SELECT length(data) FROM items".into())
                .await
                .unwrap();
            assert!(size < 1_002_000, "the WAL grows without end");
        }
    };
    tokio::join!(write(1_000_000), write(1_000_001));
    assert_eq!(node.write(add("small")).await, Ok(2));
}

#[tokio::test]
async fn a_pragma_does_not_outlive_its_read() {
    let (_cluster, [node]) = running().await;
    node.write(add("milk")).await.unwrap();
    let count = |first: &'static str| {
        node.read(move |db| {
            db.execute_batch(first)?;
            let sql = "SELECT count(*) FROM items, pragma_table_info('alarms') WHERE items.name LIKE 'MILK'";
            db.query_one(sql, [], |row| row.get::<_, u64>(0))
        })
    };
    assert_eq!(count("PRAGMA case_sensitive_like = ON").await, Ok(Ok(0)));
    for _ in 0..20 {
        assert_eq!(count("").await, Ok(Ok(1)));
    }
}
