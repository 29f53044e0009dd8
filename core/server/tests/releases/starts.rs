//! The replay must give the state that the previous binary has left.

use std::fs;

use raftbare_kit::Cluster;
use raftbare_kit::wait::{until, until_some};
use raftbare_server::{Service, restore};
use tempfile::TempDir;

use crate::nodes::*;
use crate::shop::*;

fn has_snapshot(dir: impl AsRef<std::path::Path>) -> bool {
    let is_snapshot = |path: &std::path::PathBuf| path.to_string_lossy().contains("snapshot-");
    files(dir).keys().any(is_snapshot)
}

/// Replaces one node after the other, with writes and timers in between.
async fn roll<Old: Edition, M: Edition>(
    cluster: &Cluster<V0>,
    nodes: Vec<Service<Old>>,
) -> Vec<Service<M>> {
    let mut replaced = Vec::new();
    for (id, node) in (1..).zip(nodes) {
        for command in [
            Old::order("ann", 1_000),
            Old::hold(300),
            Old::hold(99_000_000),
        ] {
            node.write(command).await.unwrap();
        }
        stop(node).await;
        let node = cluster.builder_for(id).hold_upgrades(true).start().await;
        replaced.push(node.unwrap());
    }
    replaced
}

/// With hash maps, floats, timers, a derived field, a default other than 0, and a field with the time of the upgrade.
#[tokio::test]
async fn releases_by_the_manual_start_on_three_nodes() {
    let mut cluster = Cluster::<V0>::running(3).await;
    let nodes = Vec::from_iter(std::mem::take(&mut cluster.nodes).into_values());
    let nodes = roll::<V0, V2>(&cluster, nodes).await;
    let nodes = roll::<V2, V0>(&cluster, nodes).await;
    let nodes = roll::<V0, V1>(&cluster, nodes).await;
    let nodes = roll::<V1, V2>(&cluster, nodes).await;
    let finalized = async || nodes[0].finalize_upgrade().await.ok();
    assert_eq!(until_some("the upgrade is finalized", finalized).await, 2);
    for id in 1..=3 {
        until("the node has a snapshot", || has_snapshot(cluster.path(id))).await;
    }
    let nodes = roll::<V2, V3>(&cluster, nodes).await;
    for node in &nodes {
        let (sales, new) = node.read(|it| (it.sales(), it.new_fields())).await.unwrap();
        assert_eq!((sales, new.revenue), (15_000, 3_000));
    }
}

#[tokio::test]
async fn a_stale_state_after_a_snapshot_or_a_restore_does_not_count() {
    let dir = &deployed().await;
    let mut stale = files(dir);
    stale.retain(|path, _| path.to_string_lossy().contains("replay-check"));
    let put_stale = |dir: &TempDir| {
        for (path, bytes) in &stale {
            fs::write(
                dir.path().join("store").join(path.file_name().unwrap()),
                bytes,
            )
            .unwrap();
        }
    };
    let (node, backup) = (start::<V0>(dir).await, dir.path().join("backup"));
    node.take_snapshot().await.unwrap();
    node.write(V0::order("ann", 1)).await.unwrap();
    node.backup(&backup).await.unwrap();
    stop(node).await;
    assert_eq!(run::<V2>(dir).await, SALES + 1);
    assert_eq!(run::<V0>(dir).await, SALES + 1);
    // The record is current, and only the state is stale.
    fs::write(left_state(dir), &stale[&left_state(dir)]).unwrap();
    assert_eq!(run::<V1>(dir).await, SALES + 1);
    put_stale(dir);
    assert_eq!(run::<V2>(dir).await, SALES + 1);

    let restored = &TempDir::new().unwrap();
    restore(backup, 1, restored.path()).unwrap();
    put_stale(restored);
    assert_eq!(run::<V1>(restored).await, SALES + 1);
    assert_eq!(run::<V2>(restored).await, SALES + 1);
}

#[tokio::test]
async fn an_upgrade_starts_after_a_resync() {
    let mut cluster = Cluster::<V0>::running(3).await;
    cluster.stop(3).await;
    let faulty = cluster
        .builder_for::<Shop<0, FEE, ()>>(3)
        .start()
        .await
        .unwrap();
    cluster[1].write(V0::order("ann", 100)).await.unwrap();
    let marker = cluster.path(3).join("store/diverged");
    until("node 3 has diverged", || marker.exists()).await;
    until_some("node 3 is repaired", async || faulty.resync(3).await.ok()).await;
    stop(faulty).await;
    for sales in [100, 101] {
        let upgraded = cluster.builder_for::<V2>(3).start().await.unwrap();
        assert_eq!(stop(upgraded).await, sales);
        cluster.start(3).await;
        cluster[3].write(V0::order("ann", 1)).await.unwrap();
        stop(cluster.nodes.remove(&3).unwrap()).await;
    }
}

#[tokio::test]
async fn a_retired_command_and_a_skipped_poison_command_need_not_be_readable() {
    let dir = &TempDir::new().unwrap();
    let node = open_shop(dir).await;
    node.write(Command::Coupon(Coupon(1))).await.unwrap();
    stop(node).await;
    let node = start::<V2>(dir).await;
    node.finalize_upgrade().await.unwrap();
    until("the node has a snapshot", || has_snapshot(dir)).await;
    node.write(Command::Poison(Coupon(1))).await.unwrap_err();
    node.write(V2::order("ann", 1)).await.unwrap();
    stop(node).await;
    assert_eq!(run::<V3>(dir).await, SALES + 1);
}

#[tokio::test]
async fn an_order_that_the_digest_cannot_ignore_refuses_no_upgrade() {
    // In a large state, each clone is expensive. With two labels, every second clone has the order of the original.
    let (megabytes, starts) = match std::env::var_os("RAFTBARE_LONG") {
        Some(_) => (35, 10),
        None => (0, 5),
    };
    let dir = &TempDir::new().unwrap();
    let node = open_shop(dir).await;
    for command in [
        Command::Label(1),
        Command::Label(2),
        Command::Grow(megabytes),
    ] {
        node.write(command).await.unwrap();
    }
    write_and_record(&node, dir).await;
    stop(node).await;
    let left = files(dir);
    for _ in 0..starts {
        assert_eq!(run::<V2>(dir).await, SALES);
        for (path, bytes) in &left {
            fs::write(path, bytes).unwrap();
        }
    }
}

#[tokio::test]
async fn the_left_state_is_private_and_goes_with_the_next_record() {
    let dir = &deployed().await;
    let metadata = fs::metadata(left_state(dir)).unwrap();
    assert!(metadata.len() > 100);
    #[cfg(unix)]
    assert_eq!(
        std::os::unix::fs::MetadataExt::mode(&metadata) & 0o777,
        0o600
    );
    let node = start::<V0>(dir).await;
    write_and_record(&node, dir).await;
    assert!(!left_state(dir).exists());
}

#[tokio::test]
async fn a_start_that_fails_at_the_snapshot_keeps_the_left_state() {
    let dir = &TempDir::new().unwrap();
    let node = open_shop(dir).await;
    node.take_snapshot().await.unwrap();
    node.write(V0::order("ann", 1)).await.unwrap();
    stop(node).await;
    let failed = builder::<Shop<2, FEE_WITHOUT_UPGRADE, New>>(dir);
    if let Ok(node) = failed.start().await {
        node.read(Edition::sales).await.unwrap_err();
        let _ = node.shutdown().await;
    }
    assert_refused::<Shop<2, FEE, New>>(dir, "another state").await;
}

#[tokio::test]
async fn a_start_without_a_quorum_keeps_the_left_state() {
    let mut cluster = Cluster::<V0>::running(3).await;
    cluster[1].write(V0::order("ann", 1)).await.unwrap();
    stop(cluster.nodes.remove(&1).unwrap()).await;
    cluster.kill_all().await;
    cluster.start(1).await;
    cluster.stop(1).await;
    let fee = cluster.builder_for::<Shop<2, FEE, New>>(1).start().await;
    assert!(fee.unwrap_err().to_string().contains("another state"));
}

#[tokio::test]
async fn a_binary_that_panics_at_a_stored_command_is_refused() {
    let dir = &deployed().await;
    assert_refused::<Shop<1, PANICS_AT_ORDERS, ()>>(dir, "panics at the stored command").await;
}

#[tokio::test]
async fn a_new_field_hides_no_edit() {
    let dir = &deployed().await;
    assert_refused::<Shop<2, FEE, New>>(dir, "another state").await;
    assert_refused::<Shop<2, UNGUARDED, New>>(dir, "only later commands may start to count").await;
    assert_eq!(run::<V0>(dir).await, SALES);
}

#[tokio::test]
async fn an_upgrade_whose_result_depends_on_the_place_of_the_snapshot_is_refused() {
    let dir = &TempDir::new().unwrap();
    let node = open_shop(dir).await;
    // With this weight, the two sums in grams differ in their last digit.
    node.write(Command::Order("ann".into(), 1, 0.3))
        .await
        .unwrap();
    stop(node).await;
    let text = "`upgrade` does not agree";
    assert_refused::<Shop<2, FIRST, New>>(dir, text).await;
    assert_refused::<Shop<1, REPAIR, ()>>(dir, text).await;
    assert_refused::<Shop<1, GRAMS, ()>>(dir, text).await;
}

#[tokio::test]
async fn the_hashes_refuse_an_edit_after_a_kill() {
    let dir = &deployed().await;
    as_after_a_kill(dir);
    assert_refused::<Shop<1, FEE, ()>>(dir, "another state").await;
    assert_eq!(run::<V2>(dir).await, SALES);
}

#[tokio::test]
async fn the_hashes_refuse_an_edit_in_a_state_that_is_too_large_to_leave() {
    if std::env::var_os("RAFTBARE_LONG").is_none() {
        return;
    }
    let dir = &TempDir::new().unwrap();
    let node = open_shop(dir).await;
    node.write(Command::Grow(70)).await.unwrap();
    write_and_record(&node, dir).await;
    stop(node).await;
    assert!(!left_state(dir).exists());
    assert_refused::<Shop<1, FEE, ()>>(dir, "another state").await;
}

#[tokio::test]
async fn only_a_debug_build_starts_if_it_cannot_read_the_state() {
    type WithoutVersion = Shop<0, NO_EDIT, New>;
    let dir = &deployed().await;
    if cfg!(debug_assertions) {
        // The answers still count, even if `upgrade` is a `todo!()`.
        assert_refused::<Shop<2, ANSWERS_AND_PANIC, New>>(dir, "other responses").await;
        assert_eq!(run::<WithoutVersion>(dir).await, SALES);
    } else {
        let text = "cannot read the state of the previous binary";
        assert_refused::<Shop<2, ANSWERS_AND_PANIC, New>>(dir, text).await;
        assert_refused::<Shop<2, FEE_WITHOUT_UPGRADE, New>>(dir, text).await;
        assert_refused::<WithoutVersion>(dir, text).await;
    }
    assert_eq!(run::<V0>(dir).await, SALES);
}

type WithoutCoupons = Shop<1, NO_COUPONS, ()>;

#[tokio::test]
async fn a_binary_that_cannot_read_a_stored_command_is_refused() {
    let dir = &TempDir::new().unwrap();
    let node = open_shop(dir).await;
    node.write(Command::Coupon(Coupon(1))).await.unwrap();
    stop(node).await;
    assert_refused::<WithoutCoupons>(dir, "cannot read the stored command").await;
    assert_eq!(run::<V0>(dir).await, SALES);
}

#[tokio::test]
async fn a_single_server_without_a_record_logs_no_write_before_it_has_read_its_log() {
    let dir = &TempDir::new().unwrap();
    let node = open_shop(dir).await;
    // A long log takes several turns.
    let holds = (0..2_000).map(|_| node.write(V0::hold(99_000_000)));
    futures_util::future::try_join_all(holds).await.unwrap();
    node.write(Command::Coupon(Coupon(1))).await.unwrap();
    stop(node).await;
    fs::remove_file(dir.path().join("store/replay-check-1")).unwrap();

    let node = start::<Shop<0, NO_COUPONS, ()>>(dir).await;
    let order = Command::Order("ann".into(), 1, 0.0);
    let error = node.write(order).await.unwrap_err();
    assert!(
        error
            .to_string()
            .contains("cannot read the committed command"),
        "{error}"
    );
    assert_eq!(run::<V0>(dir).await, SALES);
}
