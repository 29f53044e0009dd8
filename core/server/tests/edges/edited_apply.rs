//! A binary with an edited `apply`, or with equal results, starts on an existing data directory.

use std::fs;
use std::path::{Path, PathBuf};

use raftbare_kit::Cluster;
use raftbare_kit::wait::{TIMEOUT, until, until_ok};
use raftbare_server::{
    Builder, Context, Service, StateMachine, StopKind, decode, recover, restore,
};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use self::stock::Command::{Add, Label, Pad, Poison, Tag};
use self::stock::*;
use crate::edited_commands::files;

pub(crate) mod stock;

fn builder<M: Edition>(dir: impl AsRef<Path>) -> Builder<M> {
    Service::builder(1, dir.as_ref())
        .timeout(TIMEOUT)
        .hold_upgrades(true)
}

fn record(dir: impl AsRef<Path>) -> PathBuf {
    dir.as_ref().join("store/replay-check-1")
}

/// Runs a node for these commands, and returns its count.
async fn run<M: Edition>(
    dir: impl AsRef<Path>,
    commands: impl IntoIterator<Item = Command>,
) -> u64 {
    let node = builder::<M>(dir).start().await.unwrap();
    for command in commands {
        node.write(command).await.unwrap();
    }
    stop(node).await
}

/// Returns the count. The watch waits for the read copy, so the shutdown has little left to do.
async fn stop<M: Edition>(node: Service<M>) -> u64 {
    let count = *node.watch(M::count).next().await.unwrap();
    node.shutdown().await.unwrap();
    count
}

/// Writes until the node has a snapshot.
async fn cause_snapshot<M: Edition>(node: &Service<M>, dir: impl AsRef<Path>) {
    for _ in 0..22 {
        node.write(Pad("x".repeat(1_000_000))).await.unwrap();
    }
    let files = || dir.as_ref().join("store").read_dir().unwrap().flatten();
    let is_stored =
        || files().any(|file| file.file_name().to_string_lossy().starts_with("snapshot-"));
    until("the snapshot is stored", is_stored).await;
}

async fn assert_refused<M: Edition>(dir: impl AsRef<Path>, difference: &str) {
    let before = files(dir.as_ref());
    let stop = builder::<M>(&dir).start().await.unwrap_err();
    assert_eq!(
        (stop.kind(), stop.exit_code()),
        (StopKind::UnreadableData, 3)
    );
    for part in [
        difference,
        "previous binary",
        "`context.version`",
        "replay-check-1",
    ] {
        assert!(stop.to_string().contains(part), "{part}: {stop}");
    }
    assert!(files(dir.as_ref()) == before);
}

#[tokio::test]
async fn each_edit_of_old_results_is_refused_before_anything_is_changed() {
    let dir = &TempDir::new().unwrap();
    run::<Old>(dir, [Tag(50), Add(500)]).await;
    assert_refused::<Limited>(dir, "other responses").await;
    assert_refused::<LimitedV1>(dir, "other responses").await;
    assert_refused::<LimitedWithField>(dir, "other responses").await;
    assert_refused::<DoubledV1>(dir, "another state").await;
    assert_eq!(run::<Old>(dir, []).await, 500);

    // The way on for a developer.
    fs::remove_file(record(dir)).unwrap();
    assert_eq!(run::<Limited>(dir, []).await, 0);
}

/// Defines a state machine whose responses show nothing.
macro_rules! silent {
    ($name:ident { $field:ident: $type:ty }, $version:literal, $factor:literal $(, $upgrade:expr)?) => {
        #[derive(Default, Serialize, Deserialize)]
        struct $name {
            $field: $type,
        }

        impl StateMachine for $name {
            type Command = u8;
            type Answer = ();
            const VERSION: u32 = $version;

            fn apply(&mut self, items: u8, _: &Context) {
                self.$field += <$type>::from(items) * $factor;
            }

            $(fn upgrade(_: u32, state: &[u8]) -> Option<Self> {
                $upgrade(state)
            })?
        }
    };
}

#[tokio::test]
async fn a_renaming_hides_no_edit_and_no_correct_upgrade_is_taken_for_one() {
    silent!(Items { items: u32 }, 0, 1);
    silent!(Renamed { count: u64 }, 0, 1);
    silent!(Edited { count: u32 }, 0, 2);
    silent!(EditedV1 { count: u32 }, 1, 2);
    silent!(
        Replaced { alarms: u32 },
        1,
        0,
        |_| Some(Replaced::default())
    );
    silent!(Trusting { grams: u32 }, 1, 1_000, |state| Some(Trusting {
        grams: 1_000 * decode::<u32>(state).unwrap()
    }));
    async fn starts<M: StateMachine<Command = u8> + Send>(dir: &TempDir) -> bool {
        let start = Service::<M>::builder(1, dir.path())
            .hold_upgrades(true)
            .timeout(TIMEOUT);
        let Ok(node) = start.start().await else {
            return false;
        };
        node.write(5).await.unwrap();
        node.watch(|_| ()).next().await.unwrap();
        node.shutdown().await.unwrap();
        true
    }
    let dir = &TempDir::new().unwrap();
    assert!(starts::<Items>(dir).await);
    assert!(!starts::<Edited>(dir).await);
    assert!(!starts::<EditedV1>(dir).await);
    assert!(!starts::<EditedV1>(dir).await);
    assert!(starts::<Renamed>(dir).await);
    assert!(starts::<Replaced>(dir).await);
    assert!(starts::<Items>(dir).await);
    assert!(starts::<Trusting>(dir).await);
}

#[tokio::test]
async fn the_commands_after_a_snapshot_are_checked() {
    let dir = &TempDir::new().unwrap();
    let node = builder::<Old>(dir).start().await.unwrap();
    node.write(Add(500)).await.unwrap();
    cause_snapshot(&node, dir).await;
    node.write(Add(200)).await.unwrap();
    stop(node).await;
    assert_refused::<Limited>(dir, "other responses").await;
    // This process loads the snapshot that the first process has taken.
    assert_eq!(run::<Old>(dir, [Add(1)]).await, 701);
    assert_refused::<Limited>(dir, "other responses").await;
    assert_eq!(run::<GramsV1>(dir, []).await, 701_000);
    assert_eq!(run::<Old>(dir, []).await, 701);
}

#[tokio::test]
async fn a_running_node_records_its_results_for_a_start_after_a_crash() {
    let dir = &TempDir::new().unwrap();
    let node = builder::<Old>(dir).start().await.unwrap();
    node.write(Add(500)).await.unwrap();
    let is_refused_after_crash = async || {
        let crashed = TempDir::new().unwrap();
        fs::create_dir(crashed.path().join("store")).unwrap();
        for (path, bytes) in files(dir.path()) {
            fs::write(crashed.path().join(path.strip_prefix(dir).unwrap()), bytes).unwrap();
        }
        match builder::<Limited>(&crashed).start().await {
            Err(stop) if stop.to_string().contains("other responses") => Ok(()),
            other => Err(format!("{:?}", other.err())),
        }
    };
    until_ok("the record has the write", is_refused_after_crash).await;
}

#[tokio::test]
async fn rebuilds_correct_upgrades_and_their_rollbacks_start() {
    let dir = &TempDir::new().unwrap();
    run::<Old>(dir, [Tag(50), Add(500)]).await;
    assert_eq!(run::<GramsV1>(dir, [Add(1)]).await, 501_000);
    assert_eq!(run::<Old>(dir, []).await, 501);
    assert_eq!(run::<GatedWithField>(dir, [Add(500)]).await, 1_001);
    assert_eq!(run::<Old>(dir, [Pad(String::new())]).await, 1_001);
    assert_eq!(run::<Rebuilt>(dir, [Label(50)]).await, 1_001);
    assert_refused::<Limited>(dir, "other responses").await;
}

#[tokio::test]
async fn a_state_whose_digest_depends_on_a_hidden_order_is_judged_by_its_responses() {
    let dir = &TempDir::new().unwrap();
    run::<Old>(dir, [Label(50), Add(500)]).await;
    assert_eq!(run::<Rebuilt>(dir, []).await, 500);
    assert_refused::<Limited>(dir, "other responses").await;
}

#[tokio::test]
async fn a_faulty_held_upgrade_can_be_rolled_back() {
    let dir = &TempDir::new().unwrap();
    run::<Old>(dir, [Add(5)]).await;
    assert_eq!(run::<LimitedV1>(dir, [Add(500)]).await, 5);
    assert_eq!(run::<Old>(dir, []).await, 505);
}

#[tokio::test]
async fn a_faulty_binary_can_be_rolled_back_at_a_node_that_has_diverged() {
    let mut cluster = Cluster::<Old>::running(3).await;
    cluster[1].write(Add(5)).await.unwrap();
    cluster.stop(3).await;
    let canary = cluster.builder_for::<Limited>(3).start().await.unwrap();
    cluster[1].write(Add(500)).await.unwrap();
    let marker = cluster.path(3).join("store/diverged");
    until("node 3 has diverged", || marker.exists()).await;
    canary.shutdown().await.unwrap();
    cluster.start(3).await;
    until("the verdict has ended", || !marker.exists()).await;
    assert_eq!(cluster[3].read(Old::count).await, Ok(505));
}

#[tokio::test]
async fn a_rolling_restart_stops_at_the_first_faulty_node_and_completes_with_a_correct_binary() {
    let mut cluster = Cluster::<Old>::running(3).await;
    cluster[1].write(Tag(50)).await.unwrap();
    cluster[1].write(Add(500)).await.unwrap();
    let mut upgraded = Vec::new();
    for id in 1..=3 {
        assert_eq!(stop(cluster.nodes.remove(&id).unwrap()).await, 499 + id);
        assert!(cluster.builder_for::<LimitedV1>(id).start().await.is_err());
        let node = cluster
            .builder_for::<GatedWithField>(id)
            .start()
            .await
            .unwrap();
        assert_eq!(node.write(Add(1)).await, Ok(Response::Accepted));
        upgraded.push(node);
    }
    for node in &upgraded {
        until("the version is finalized", || node.status().version == 1).await;
        assert_eq!(node.write(Add(500)).await, Ok(Response::Refused));
        assert_eq!(node.read(Edition::count).await, Ok(503));
    }
}

#[tokio::test]
async fn a_rebuild_starts_after_a_skipped_command() {
    let dir = &TempDir::new().unwrap();
    let node = builder::<Old>(dir).start().await.unwrap();
    node.write(Add(500)).await.unwrap();
    node.write(Poison).await.unwrap_err();
    node.write(Add(500)).await.unwrap();
    stop(node).await;
    assert_eq!(run::<Rebuilt>(dir, []).await, 1_000);
}

#[tokio::test]
async fn a_rebuild_starts_with_any_record_that_a_power_failure_leaves() {
    let dir = &TempDir::new().unwrap();
    run::<Old>(dir, [Tag(50), Add(500)]).await;
    let first = fs::read(record(dir)).unwrap();
    run::<Old>(dir, [Add(500)]).await;
    let second = fs::read(record(dir)).unwrap();
    let torn = [&second[..30], &first[30..]].concat();
    for bytes in [&first, &torn, &second[..30], &[], &[0; 60]] {
        fs::write(record(dir), bytes).unwrap();
        assert_eq!(run::<Rebuilt>(dir, []).await, 1_000);
    }

    let node = builder::<Old>(dir).start().await.unwrap();
    cause_snapshot(&node, dir).await;
    stop(node).await;
    fs::write(record(dir), first).unwrap();
    assert_eq!(run::<Rebuilt>(dir, []).await, 1_000);
}

#[tokio::test]
async fn a_record_of_entries_that_the_log_has_lost_does_not_count() {
    let dir = &TempDir::new().unwrap();
    run::<Old>(dir, [Add(5)]).await;
    let durable = files(dir.path());
    run::<Old>(dir, [Add(500)]).await;
    let ahead = fs::read(record(dir)).unwrap();
    for (path, bytes) in durable {
        fs::write(path, bytes).unwrap();
    }
    fs::write(record(dir), &ahead).unwrap();
    assert_eq!(run::<Rebuilt>(dir, [Add(1), Add(1)]).await, 7);
}

#[tokio::test]
async fn a_rebuild_starts_after_recover_and_after_restore() {
    let mut cluster = Cluster::<Old>::running(3).await;
    cluster[1].write(Add(500)).await.unwrap();
    cluster[1].backup(cluster.path("backup")).await.unwrap();
    cluster[1].write(Add(500)).await.unwrap();
    cluster.kill_all().await;
    recover(1, cluster.path(1), &[2, 3]).unwrap();
    assert_eq!(run::<Rebuilt>(cluster.path(1), []).await, 1_000);

    let restored = &cluster.path("restored");
    restore(cluster.path("backup"), 1, restored).unwrap();
    assert_eq!(run::<Rebuilt>(restored, [Add(500)]).await, 1_000);
    assert_refused::<Limited>(restored, "other responses").await;
    assert_eq!(run::<Old>(restored, []).await, 1_000);
}
