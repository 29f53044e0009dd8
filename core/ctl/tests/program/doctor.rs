//! `doctor`.

use std::fs;
use std::time::Duration;

use raftbare_kit::Cluster;
use raftbare_kit::log::logged;
use raftbare_kit::wait::{until, until_some};
use raftbare_server::{Error, Service, StopKind};
use serde_json::Value;

use crate::{Sum, ctl, eventually, expect, has_passed_in_own_process, paste};

#[tokio::test(flavor = "multi_thread")]
async fn the_commands_of_the_doctor_work_as_pasted() {
    if has_passed_in_own_process() {
        return;
    }
    let mut cluster = Cluster::<Sum>::running(3).await;
    let dir = cluster.path("it's $one");
    std::os::unix::fs::symlink(cluster.path(1), &dir).unwrap();
    eventually(&dir, "doctor", 0, "healthy");
    cluster.kill(3).await;
    expect(&cluster.path(3), "doctor", 1, "Run it at another node");
    expect(&cluster.path(3), "status --log-level debug", 1, "node");
    let output = eventually(&dir, "doctor", 4, "remove 3");
    assert!(paste(&dir, &output, "remove 3").contains("is removed"));
    eventually(&dir, "doctor", 0, "healthy");

    cluster.kill(2).await;
    let json = eventually(&dir, "doctor --json", 5, "cannot know");
    let json: Value = serde_json::from_str(&json).unwrap();
    let mut steps = json["steps"].as_array().unwrap().iter();
    let start = steps.find(|it| it["remedy"]["action"] == "start").unwrap();
    let recover = &start["alternatives"][1];
    assert_eq!(recover["can_lose_data"], true);
    cluster.kill(1).await;
    let said = paste(&dir, recover["command"].as_str().unwrap(), "recover");
    assert!(said.contains("removes the members [2]"), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_doctor_finds_a_restore_on_every_node() {
    if has_passed_in_own_process() {
        return;
    }
    let mut cluster = Cluster::<Sum>::running(2).await;
    eventually(&cluster.path(1), "backup b", 0, "Wrote");
    cluster.kill_all().await;
    for id in [1, 2] {
        fs::remove_dir_all(cluster.path(id)).unwrap();
        raftbare_server::restore(cluster.path("b"), id, cluster.path(id)).unwrap();
        cluster.start(id).await;
        cluster[id].write(1).await.unwrap();
    }
    for id in [1, 2] {
        let (_, output) = ctl(&cluster.path(id), "doctor");
        assert!(output.contains("Cluster 2: node 2 at"), "{output}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn without_stores_commands_are_refused_and_a_backup_has_all_writes() {
    if has_passed_in_own_process() {
        return;
    }
    let mut cluster = Cluster::<Sum>::running(3).await;
    assert_eq!(cluster[1].write(5).await, Ok(5));
    for id in 1..=3 {
        fs::remove_dir_all(cluster.path(id).join("store")).unwrap();
    }
    let is_refusal = |result| matches!(result, Err(Error::Excluded(_)));
    for node in cluster.nodes.values() {
        until("the node refuses commands", || has(node, "not_durable")).await;
        assert!(is_refusal(node.write(1).await));
        assert_eq!(node.read(|it| it.0).await, Ok(5));
    }
    let client = cluster.client([1]).await;
    assert_eq!(client.read(|it| it.0).await, Ok(5));
    let client = client.with_timeout(Duration::from_millis(500));
    until_some("the client has the reason", async || {
        let result = client.write(1).await;
        assert!(result.is_err());
        is_refusal(result).then_some(())
    })
    .await;

    eventually(&cluster.path(1), "doctor", 4, "restore BACKUP_FILE");
    eventually(&cluster.path(1), "backup b", 0, "Wrote");
    raftbare_server::restore(cluster.path("b"), 4, cluster.path(4)).unwrap();
    cluster.resume(4).await;
    assert_eq!(cluster[4].write(1).await, Ok(6));
}

fn has(node: &Service<Sum>, kind: &str) -> bool {
    node.status().findings().iter().any(|it| it.kind == kind)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_old_machine_of_a_move_is_named_once_it_runs_again() {
    if has_passed_in_own_process() {
        return;
    }
    let mut cluster = Cluster::<Sum>::running(3).await;
    let dir = cluster.path(1);
    assert_eq!(cluster[3].write(5).await, Ok(5));
    eventually(&dir, "doctor", 0, "healthy");
    cluster.kill(3).await;
    let (old_dir, old_address) = (cluster.path("old"), cluster.address(3).to_owned());
    fs::create_dir_all(old_dir.join("store")).unwrap();
    for file in fs::read_dir(cluster.path(3).join("store")).unwrap() {
        let file = file.unwrap();
        fs::copy(file.path(), old_dir.join("store").join(file.file_name())).unwrap();
    }

    cluster.relocate(3, 4);
    cluster.resume(3).await;
    eventually(&dir, "doctor", 0, "healthy");

    let old = Service::<Sum>::builder(3, &old_dir).address(&old_address);
    let old = old.start().await.unwrap();
    let mut addresses = [&old_address, cluster.address(3)];
    addresses.sort_unstable();
    let both = addresses.join(" and at ");
    for id in [1, 2] {
        until("the node is named", || has(&cluster[id], "duplicate_node")).await;
    }
    logged(&both).await;
    eventually(&dir, "status", 4, &both);
    let output = eventually(&dir, "doctor", 4, "remove 3");
    assert!(output.contains(&both), "{output}");

    assert!(paste(&dir, &output, "remove 3").contains("is removed"));
    assert_eq!(old.stopped().await.kind(), StopKind::Removed);
    assert_eq!(cluster[3].stopped().await.kind(), StopKind::Removed);
    eventually(&dir, "doctor", 0, "healthy");
    assert_eq!(cluster[1].write(1).await, Ok(6));
}
