//! The file of a node, and other programs that open it.

use std::fs;

#[cfg(unix)]
use raftbare_kit::wait::TIMEOUT;
use raftbare_server::sqlite::rusqlite::Connection;
use raftbare_server::{Context, Error, Service, StateMachine, StopKind};
use raftbare_service::engine::Hooks;
use serde::{Deserialize, Serialize};
#[cfg(unix)]
use tokio::time::timeout;

use crate::cluster::{Node, assert_stop, compact, database, names, refusal, running, start};
use crate::scripts::{NAMES, Scripts, add};

#[tokio::test]
async fn other_programs_can_read_the_file_of_a_stopped_node_but_not_change_it() {
    let (cluster, [node]) = running().await;
    node.write(add("milk")).await.unwrap();
    node.shutdown().await.unwrap();
    assert_eq!(
        cluster.path(1).read_dir().unwrap().count(),
        2,
        "the store and one file"
    );

    let other = Connection::open(database(&cluster, 1)).unwrap();
    assert_eq!(
        other.query_one(NAMES, [], |row| row.get(0)),
        Ok("milk".to_owned())
    );
    let error = other.execute("DELETE FROM items", []).unwrap_err();
    assert!(error.to_string().contains("readonly"), "{error}");
    drop(other);

    let node: Node = start(&cluster, 1).await;
    assert_eq!(node.write(add("tea")).await, Ok(2));
}

#[tokio::test]
async fn a_node_whose_file_is_changed_while_it_runs_stops_and_gets_a_copy() {
    let (cluster, [one, _two, three]) = running().await;
    one.write(add("milk")).await.unwrap();
    assert_eq!(names(&three).await, "milk");
    Connection::open(database(&cluster, 3))
        .unwrap()
        .execute("DELETE FROM items", [])
        .unwrap();
    assert_eq!(one.write(add("tea")).await, Ok(2));
    assert_stop(
        &three.stopped().await,
        StopKind::Damaged,
        3,
        "another program has changed it. A failing disk can look the same",
    );
    assert!(matches!(
        three.write(add("lost")).await,
        Err(Error::Stopped(_))
    ));

    fs::remove_file(database(&cluster, 3)).unwrap();
    assert_eq!(
        names(&start::<Scripts>(&cluster, 3).await).await,
        "milk,tea"
    );
}

#[cfg(unix)]
#[tokio::test]
async fn a_node_whose_wal_is_unlinked_stops_and_keeps_its_writes() {
    let (cluster, [node]) = running().await;
    node.write(add("milk")).await.unwrap();
    // From here on, only the WAL has the row.
    compact(&cluster, &node, &[1]).await;
    fs::remove_file(cluster.path(1).join("state.sqlite-wal")).unwrap();
    let stop = timeout(TIMEOUT, node.stopped()).await;
    assert_stop(
        &stop.expect("the node stops"),
        StopKind::Io,
        3,
        "`state.sqlite-wal` was deleted",
    );
    assert_eq!(names(&start::<Scripts>(&cluster, 1).await).await, "milk");
}

#[derive(Default, Serialize, Deserialize)]
struct InMemory;

impl StateMachine for InMemory {
    type Command = ();
    type Answer = ();
    const SERVICE_NAME: &str = "scripts";

    fn apply(&mut self, (): (), _: &Context) {}
}

#[tokio::test]
async fn a_directory_that_is_not_whole_or_of_another_kind_is_refused() {
    let (cluster, [node]) = running().await;
    compact(&cluster, &node, &[1]).await;
    node.shutdown().await.unwrap();
    let stop = cluster
        .builder_for::<InMemory>(1)
        .start()
        .await
        .unwrap_err();
    assert_stop(
        &stop,
        StopKind::WrongData,
        3,
        "its state in a database, but this binary has it in memory",
    );

    let whole = cluster.path("whole");
    fs::rename(database(&cluster, 1), &whole).unwrap();
    fs::write(
        database(&cluster, 1),
        "not a database, but long enough to have a header",
    )
    .unwrap();
    assert_stop(
        &refusal::<Scripts>(&cluster, 1).await,
        StopKind::Damaged,
        3,
        "file is not a database",
    );
    fs::remove_file(database(&cluster, 1)).unwrap();
    assert_stop(
        &start::<Scripts>(&cluster, 1).await.stopped().await,
        StopKind::MissingData,
        3,
        "missing or older than the log",
    );

    fs::rename(&whole, database(&cluster, 1)).unwrap();
    fs::remove_dir_all(cluster.path(1).join("store")).unwrap();
    assert_stop(
        &refusal::<Scripts>(&cluster, 1).await,
        StopKind::MissingData,
        3,
        "has no log: put the directory `store` back",
    );

    fs::remove_dir_all(cluster.path(1)).unwrap();
    let node = cluster.builder_for::<InMemory>(1).start().await.unwrap();
    node.write(()).await.unwrap();
    node.shutdown().await.unwrap();
    assert_stop(
        &refusal::<Scripts>(&cluster, 1).await,
        StopKind::WrongData,
        3,
        "its state in memory, but this binary has it in a database",
    );
}

/// Claims to be a database, but has no backend.
#[derive(Default, Serialize, Deserialize)]
struct NoBackend;

impl StateMachine for NoBackend {
    type Command = ();
    type Answer = ();
    const HOOKS: Hooks<Self> = Hooks::Database {
        apply: |_, _, _, _| Ok(()),
        migrate: |_, _, _| {},
        flags: |_| Default::default(),
        backend: &(),
    };

    fn apply(&mut self, (): (), _: &Context) {}
}

#[tokio::test]
#[should_panic = "has no backend"]
async fn a_database_without_a_backend_does_not_run_in_memory() {
    let data_dir = tempfile::tempdir().unwrap();
    let builder = Service::<NoBackend>::builder(1, data_dir.path());
    drop(builder.start().await);
}
