//! Databases that go to another node, and logs that spare a copy.

use std::fs;

use raftbare_kit::wait::{TIMEOUT, until};
use raftbare_server::sqlite::rusqlite::Connection;
use raftbare_server::{Service, StopKind, recover, restore, restore_unsealed};

use crate::cluster::{
    Cluster, Node, assert_stop, compact, database, has_problem, names, running, start,
};
use crate::scripts::{Scripts, add, script};

#[tokio::test]
async fn a_new_node_copies_the_database_while_writes_go_on() {
    let (cluster, [one]) = running().await;
    one.write(script(&[
        "INSERT INTO items VALUES (1, 'big', zeroblob(5000000))",
    ]))
    .await
    .unwrap();
    compact(&cluster, &one, &[1]).await;
    let mut count = 1;
    let write = async {
        loop {
            count += 1;
            assert_eq!(one.write(add(&count.to_string())).await, Ok(count));
        }
    };
    let two: Node =
        tokio::select! { two = start(&cluster, 2) => two, () = write => unreachable!() };
    two.write(add("last")).await.unwrap();
    assert_eq!(names(&two).await, names(&one).await);
    assert_eq!(
        two.query("SELECT length(data) FROM items".into())
            .await
            .unwrap(),
        "5000000"
    );

    two.shutdown().await.unwrap();
    let two: Node = start(&cluster, 2).await;
    assert_eq!(names(&two).await, names(&one).await);
}

#[cfg(unix)]
#[tokio::test]
async fn a_member_that_was_away_gets_the_log_and_one_without_a_database_a_copy() {
    let (cluster, [one, two, three]) = running().await;
    one.write(add("milk")).await.unwrap();
    compact(&cluster, &one, &[1, 2, 3]).await;
    three.shutdown().await.unwrap();
    // A copy would be another file.
    let link = cluster.path("link");
    fs::hard_link(database(&cluster, 3), &link).unwrap();
    one.write(add("tea")).await.unwrap();
    // Only the leader keeps its log.
    let follower = if two.status().role.is_leader() { 1 } else { 2 };
    compact(&cluster, &one, &[follower]).await;
    let three: Node = start(&cluster, 3).await;
    assert_eq!(names(&three).await, "milk,tea");
    assert_eq!(
        std::os::unix::fs::MetadataExt::nlink(&link.metadata().unwrap()),
        2
    );

    three.shutdown().await.unwrap();
    fs::remove_file(database(&cluster, 3)).unwrap();
    let three: Node = start(&cluster, 3).await;
    assert_eq!(names(&three).await, "milk,tea");
    assert_eq!(three.write(add("rice")).await, Ok(3));
}

#[tokio::test]
async fn a_backup_is_a_sqlite_file_that_begins_a_new_cluster() {
    let (old, [one, two, _three]) = running().await;
    one.write(add("milk")).await.unwrap();
    let backup = old.path("backup.sqlite");
    two.backup(&backup).await.unwrap();
    one.write(add("too late")).await.unwrap();

    let new = Cluster::new(1);
    let (bytes, cut) = (fs::read(&backup).unwrap(), old.path("cut.sqlite"));
    fs::write(&cut, &bytes[..bytes.len() / 2]).unwrap();
    assert_stop(
        &restore(&cut, 1, new.path(1)).unwrap_err(),
        StopKind::Damaged,
        3,
        "take another backup",
    );
    restore(&backup, 1, new.path(1)).unwrap();
    let first: Node = start(&new, 1).await;
    until("the restored node is healthy", || {
        first.status().problems.is_empty()
    })
    .await;
    assert_eq!(first.write(add("tea")).await, Ok(2));
    assert_eq!(names(&start::<Scripts>(&new, 2).await).await, "milk,tea");
}

#[tokio::test]
async fn the_last_node_goes_on_alone_unless_its_database_is_not_that_of_its_log() {
    let (cluster, [one, two]) = running().await;
    one.write(add("milk")).await.unwrap();
    assert_eq!(names(&two).await, "milk");
    two.shutdown().await.unwrap();
    one.shutdown().await.unwrap();
    recover(1, cluster.path(1), &[2]).unwrap();
    let one: Node = cluster.base(1).start().await.unwrap();
    for name in 0..10 {
        one.write(add(&name.to_string())).await.unwrap();
    }
    assert!(names(&one).await.starts_with("milk,0,1"));
    one.shutdown().await.unwrap();

    // As after a crash between a copy and its snapshot.
    fs::copy(database(&cluster, 1), database(&cluster, 2)).unwrap();
    assert_stop(
        &recover(2, cluster.path(2), &[1]).unwrap_err(),
        StopKind::MissingData,
        3,
        "has all writes of this node: call `restore` with",
    );
    restore(database(&cluster, 2), 2, cluster.path("new")).unwrap();
    let two: Node = Service::builder(2, cluster.path("new"))
        .timeout(TIMEOUT)
        .start()
        .await
        .unwrap();
    assert_eq!(two.write(add("tea")).await, Ok(12));
}

#[tokio::test]
async fn the_file_of_a_killed_node_is_restored_only_if_the_loss_is_accepted() {
    let (old, [node]) = running().await;
    node.write(add("milk")).await.unwrap();
    node.shutdown().await.unwrap();
    let node: Node = start(&old, 1).await;
    node.write(add("tea")).await.unwrap();
    assert_eq!(names(&node).await, "milk,tea");

    // The files of an idle node are those that a kill leaves.
    let (new, copy) = (Cluster::new(1), old.path("copy"));
    fs::copy(database(&old, 1), &copy).unwrap();
    for file in [&copy, &database(&old, 1)] {
        let stop = restore(file, 1, new.path(1)).unwrap_err();
        for text in [
            "may lack acknowledged writes",
            "`recover`",
            "`restore_unsealed`",
        ] {
            assert_stop(&stop, StopKind::InvalidSettings, 3, text);
        }
    }
    restore_unsealed(&copy, 1, new.path(1)).unwrap();
    assert_eq!(names(&start::<Scripts>(&new, 1).await).await, "milk");
}

#[tokio::test]
async fn nodes_report_that_no_member_has_a_database_that_is_new_enough() {
    let (cluster, nodes) = running::<3>().await;
    nodes[0].write(add("milk")).await.unwrap();
    compact(&cluster, &nodes[0], &[1, 2, 3]).await;
    for node in nodes {
        node.shutdown().await.unwrap();
    }
    let mut nodes: Vec<Node> = Vec::new();
    for id in 1..=3 {
        fs::rename(database(&cluster, id), cluster.path(format!("aside-{id}"))).unwrap();
        nodes.push(start(&cluster, id).await);
    }
    for node in &nodes {
        until("the problem is reported", || has_problem(node, "no_donor")).await;
        assert!(!has_problem(node, "fetching_database"));
    }

    // The file must survive although it comes back too early, under the running node. Windows refuses that.
    let put_back = || fs::rename(cluster.path("aside-3"), database(&cluster, 3));
    let early = put_back();
    nodes.pop().unwrap().shutdown().await.unwrap();
    match early {
        Err(_) if cfg!(windows) => put_back().unwrap(),
        early => early.unwrap(),
    }
    nodes.push(start(&cluster, 3).await);
    for node in &nodes {
        assert_eq!(names(node).await, "milk");
        assert!(!has_problem(node, "no_donor"));
    }
}

#[tokio::test]
async fn the_file_of_a_young_node_is_refused_without_its_wal() {
    let cluster = Cluster::new(1);
    // Until the first checkpoint, the file of a node has only this header.
    let copy = cluster.path("copy");
    let young = Connection::open(&copy).unwrap();
    young.pragma_update(None, "journal_mode", "wal").unwrap();
    drop(young);
    let stop = restore_unsealed(&copy, 1, cluster.path("new")).unwrap_err();
    assert_stop(&stop, StopKind::MissingData, 3, "copy-wal");
}

/// After a restart, the leader's database is ahead of the commit index that it knows, until the copy has arrived.
#[tokio::test]
async fn a_restarted_leader_sends_the_copy_that_its_majority_needs() {
    let (cluster, [one, two, three]) = running().await;
    two.shutdown().await.unwrap();
    one.write(add("milk")).await.unwrap();
    // Only the leader keeps its log, so the follower survives.
    let id = if one.status().role.is_leader() { 3 } else { 1 };
    compact(&cluster, &one, &[id]).await;
    one.write(add("tea")).await.unwrap();
    assert_eq!(names(&one).await, names(&three).await);
    let (survivor, lost) = if id == 1 { (one, three) } else { (three, one) };
    survivor.shutdown().await.unwrap();
    lost.shutdown().await.unwrap();

    let survivor: Node = start(&cluster, id).await;
    let two: Node = start(&cluster, 2).await;
    two.write(add("eggs")).await.unwrap();
    assert_eq!(names(&two).await, "milk,tea,eggs");
    assert_eq!(names(&survivor).await, "milk,tea,eggs");
}
