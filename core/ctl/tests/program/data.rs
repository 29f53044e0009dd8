//! The subcommands for backups and data directories.

use std::fs;

use raftbare_kit::Cluster;
use raftbare_server::sqlite::rusqlite::Connection;
use raftbare_server::sqlite::{Database as _, Sqlite};
use raftbare_server::{Service, StopKind};

use crate::{Rows, Sum, eventually, expect, has_passed_in_own_process};

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_is_verified_and_restored() {
    if has_passed_in_own_process() {
        return;
    }
    let cluster = Cluster::<Sum>::running(1).await;
    let (dir, new) = (cluster.path(1), cluster.path("new"));
    assert_eq!(cluster[1].write(5).await, Ok(5));
    expect(&dir, "backup b", 0, "the service \"sum\"");
    expect(&dir, "backup b", 2, "--replace");
    expect(&dir, "backup 1/store/log-9 --replace", 2, "data of a node");
    fs::write(cluster.path("notes"), "mine").unwrap();
    expect(&dir, "backup notes --replace", 2, "not a valid backup");
    assert_eq!(cluster[1].write(2).await, Ok(7));
    expect(&dir, "backup b --replace", 0, "Wrote");
    let empty = Cluster::<Sum>::running(1).await;
    let replace = format!("backup {} --replace", cluster.path("b").display());
    expect(&empty.path(1), &replace, 1, "is further ahead");
    expect(&dir, "verify b", 0, "Only its checksum was checked");
    expect(&dir, "verify b --service other", 3, "\"sum\"");
    let bytes = fs::read(cluster.path("b")).unwrap();
    for len in [0, 15, 16, bytes.len() - 1] {
        fs::write(cluster.path("cut"), &bytes[..len]).unwrap();
        expect(&dir, "verify cut", 3, "not complete");
    }

    expect(&dir, "restore b --accept-data-loss", 3, "is running");
    expect(&new, "restore b", 2, "lacks all later writes");
    assert!(!new.exists());
    expect(&new, "restore b --accept-data-loss", 0, "Restored");
    let restored = Service::<Sum>::builder(1, new).start().await.unwrap();
    assert_eq!(restored.write(0).await, Ok(7));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_database_is_backed_up_and_restored() {
    if has_passed_in_own_process() {
        return;
    }
    let cluster = Cluster::<Sqlite<Rows>>::running(1).await;
    let (dir, new) = (cluster.path(1), cluster.path("new"));
    for count in 1..=3 {
        assert_eq!(cluster[1].write(()).await, Ok(count));
    }
    expect(&dir, "backup b", 0, "the database of the service \"rows\"");
    expect(&dir, "backup 1/state.sqlite --replace", 2, "data of a node");
    expect(&dir, "verify 1/state.sqlite", 3, "it is not a backup");
    let bytes = fs::read(cluster.path("b")).unwrap();
    fs::write(cluster.path("cut"), &bytes[..bytes.len() / 2]).unwrap();
    expect(&dir, "verify cut", 3, "not complete");
    expect(&new, "restore b --accept-data-loss", 0, "Restored");
    let restored = Service::<Sqlite<Rows>>::builder(1, new).start().await;
    assert_eq!(restored.unwrap().write(()).await, Ok(4));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_saves_the_state_of_a_deleted_store() {
    if has_passed_in_own_process() {
        return;
    }
    let cluster = Cluster::<Sum>::running(1).await;
    let (dir, new) = (cluster.path(1), cluster.path("new"));
    assert_eq!(cluster[1].write(5).await, Ok(5));
    // Moved in one step, because the node creates its socket again while the directory exists.
    fs::rename(&dir, cluster.path("deleted")).unwrap();
    fs::remove_dir_all(cluster.path("deleted")).unwrap();
    expect(&dir, "backup b", 1, "create it empty");
    fs::create_dir(&dir).unwrap();
    eventually(&dir, "status", 4, "take a backup there");
    expect(&dir, "backup b", 0, "Wrote");
    expect(&new, "restore b --accept-data-loss", 0, "Restored");
    let restored = Service::<Sum>::builder(1, new).start().await.unwrap();
    assert_eq!(restored.write(0).await, Ok(5));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_is_imported_and_vacuumed() {
    if has_passed_in_own_process() {
        return;
    }
    let cluster = Cluster::<Sqlite<Rows>>::new(1);
    let (dir, other) = (cluster.path(1), cluster.path("other"));
    let file = Connection::open(cluster.path("app.db")).unwrap();
    file.execute(Rows::SCHEMA[0], []).unwrap();
    file.execute("INSERT INTO numbers VALUES (1, 2)", [])
        .unwrap();
    expect(&dir, "vacuum", 3, "it has no database");
    expect(&dir, "restore app.db", 3, "`import`");
    expect(&dir, "import app.db", 0, "imported-schema.sql");
    let step = fs::read_to_string(dir.join("imported-schema.sql")).unwrap();
    assert_eq!(step, format!("{};\n", Rows::SCHEMA[0]));
    for count in [2, 3] {
        let node = Service::<Sqlite<Rows>>::builder(1, &dir)
            .start()
            .await
            .unwrap();
        assert_eq!(node.write(()).await, Ok(count));
        expect(&dir, "backup b --replace", 0, "the service \"rows\"");
        expect(&dir, "vacuum", 3, "stop it first");
        node.shutdown().await.unwrap();
        expect(&dir, "vacuum", 0, "shrinks by itself");
    }
    let deferred = "CREATE TABLE t (n REFERENCES numbers DEFERRABLE INITIALLY DEFERRED)";
    Connection::open(cluster.path("b"))
        .unwrap()
        .execute(deferred, [])
        .unwrap();
    expect(&dir, "verify b", 3, "`t` cannot be deferred");

    file.execute("CREATE TABLE extra (id)", []).unwrap();
    expect(&other, "import app.db", 0, "Imported");
    let stop = Service::<Sqlite<Rows>>::builder(1, other)
        .start()
        .await
        .unwrap_err();
    assert!(stop.to_string().contains("the table `extra`"), "{stop}");
}

#[tokio::test(flavor = "multi_thread")]
async fn recover_needs_stopped_members_and_the_flag() {
    if has_passed_in_own_process() {
        return;
    }
    let mut cluster = Cluster::<Sum>::running(3).await;
    let dir = cluster.path(1);
    assert_eq!(cluster[1].write(5).await, Ok(5));
    eventually(&dir, "status", 0, "healthy");
    expect(&dir, "recover --accept-data-loss", 3, "stop it first");
    cluster.kill(3).await;
    cluster.kill(2).await;
    eventually(&dir, "status", 5, "not serving");
    cluster.start(2).await;
    cluster.kill(1).await;
    eventually(&dir, "recover", 1, "node 2 is running");
    cluster.kill(2).await;
    expect(&dir, "recover", 2, "removes the members [2, 3]");
    expect(&dir, "recover --accept-data-loss", 0, "only member");
    cluster.resume(1).await;
    assert_eq!(cluster[1].write(1).await, Ok(6));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_node_is_not_recovered() {
    if has_passed_in_own_process() {
        return;
    }
    let mut cluster = Cluster::<Sum>::running(3).await;
    eventually(&cluster.path(3), "status", 0, "healthy");
    cluster[3].write(1).await.unwrap();
    cluster.kill(3).await;
    cluster[1].write(1).await.unwrap();
    cluster[1].remove_node(3).await.unwrap();
    cluster.start(3).await;
    assert_eq!(cluster[3].stopped().await.kind(), StopKind::Removed);
    cluster.kill_all().await;
    let dir = cluster.path(3);
    expect(&dir, "recover --accept-data-loss", 3, "was removed");
    fs::remove_file(dir.join("store/removed")).unwrap();
    expect(&dir, "recover --accept-data-loss", 0, "the only member");
}
