//! Copies that do not fit on a disk. Each test runs in a namespace of its own, where it can mount a small file system.
#![cfg(target_os = "linux")]

use std::fs;
use std::io::ErrorKind;
use std::process::Command;
use std::time::Duration;

use raftbare_kit::Link;
use raftbare_kit::log::{self, Pause, logged};
use raftbare_kit::process::{child_settings, this_test};
use raftbare_kit::wait::until;

use crate::cluster::{
    Cluster, Node, assert_invalid, blames, deploy, has_problem, names, redeploy, reports, start,
    until_version,
};
use crate::ctl;
use crate::joins::{Newcomer, donor, fill};
use crate::scripts::{add, ballast, script, with_steps};
use crate::wal::overlap_until_restart;

/// Returns `true` in the namespace. Outside, runs the test with this name there.
fn is_in_namespace(name: &str) -> bool {
    if child_settings::<()>().is_some() {
        return true;
    }
    let unshare = || {
        let mut command = Command::new("unshare");
        command.args(["--map-root-user", "--mount"]);
        command
    };
    let probe = unshare()
        .args(["mount", "-t", "tmpfs", "none", "/tmp"])
        .output();
    if !probe.is_ok_and(|it| it.status.success()) {
        raftbare_kit::skip("the test of a small disk needs user namespaces, `unshare` and `mount`");
        return false;
    }
    let test = this_test(&format!("small_disks::{name}"), &());
    let mut command = unshare();
    command.arg(test.get_program()).args(test.get_args());
    command.envs(test.get_envs().map(|(key, value)| (key, value.unwrap())));
    let output = command.output().unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(text.contains("1 passed"), "{text}");
    false
}

/// The data directory of a node, on a disk of its own.
struct SmallDisk(std::path::PathBuf);

impl SmallDisk {
    fn new(cluster: &Cluster, id: u64, megabytes: u64) -> Self {
        let disk = Self(cluster.path(id));
        fs::create_dir(&disk.0).unwrap();
        disk.mount(&format!("size={megabytes}m"));
        disk
    }

    fn resize(&self, megabytes: u64) {
        self.mount(&format!("remount,size={megabytes}m"));
    }

    /// Resizes the disk so that this many bytes are free.
    fn leave_free(&self, bytes: u64) {
        let space = fs4::statvfs(&self.0).unwrap();
        let used = space.total_space() - space.available_space();
        self.mount(&format!("remount,size={}", used + bytes));
    }

    fn mount(&self, options: &str) {
        let mut mount = Command::new("mount");
        mount
            .args(["-t", "tmpfs", "-o", options, "none"])
            .arg(&self.0);
        assert!(mount.status().unwrap().success());
    }
}

impl Drop for SmallDisk {
    /// Lets the cluster delete its directory.
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("--lazy").arg(&self.0).status();
    }
}

#[tokio::test]
async fn a_donor_gives_up_a_copy_before_its_disk_is_full() {
    if !is_in_namespace("a_donor_gives_up_a_copy_before_its_disk_is_full") {
        return;
    }
    let cluster = Cluster::new(1).with_proxies();
    let _disk = SmallDisk::new(&cluster, 1, 200);
    let one = donor(&cluster, 20_000_000).await;
    cluster.proxy(1).set(Link::Throttled(200_000));
    let two = Newcomer::start(&cluster, 2);
    logged("sending the database").await;
    let gave_up = || log::count("the WAL has grown too much") > 0;
    let mut round = 0;
    while !gave_up() {
        round += 1;
        one.write(fill(2, 1_000_000 + round)).await.unwrap();
        // A read commits the transaction.
        names(&one).await;
    }
    until("the donor says so", || blames(&one, 1, "no_room_for_copy")).await;
    let pause = Pause::at("checking all pages");
    cluster.proxy(1).set(Link::Open);
    two.until_blames(1, "no_room_for_copy", "its WAL").await;
    one.write(add("milk")).await.unwrap();
    drop(pause);
    assert_eq!(names(&two.joined().await).await, "milk");
}

#[tokio::test]
async fn a_newcomer_waits_for_room_for_the_copy_and_for_the_commands() {
    if !is_in_namespace("a_newcomer_waits_for_room_for_the_copy_and_for_the_commands") {
        return;
    }
    let cluster = Cluster::new(1);
    let one = donor(&cluster, 12_000_000).await;
    let disk = SmallDisk::new(&cluster, 2, 10);
    let pause = Pause::at("checking all pages");
    let two = Newcomer::start(&cluster, 2);
    two.until_blames(2, "no_room_for_copy", "disk space").await;
    until("the leader points to the node", || {
        blames(&one, 2, "needs_copy")
    })
    .await;
    assert!(!has_problem(&one, "member_rejects_entries"));

    // The copy fits now, but the commands during its check do not.
    disk.resize(40);
    logged("checking all pages").await;
    let ended = "the transfer has ended early: this node has too little disk space";
    let before = log::count(ended);
    for _ in 0..20 {
        one.write(ballast()).await.unwrap();
    }
    one.write(add("milk")).await.unwrap();
    until("the node takes no more", || log::count(ended) > before).await;
    disk.resize(200);
    drop(pause);
    assert_eq!(names(&two.joined().await).await, "milk");
}

/// Returns a stopped node's disk, with a database of 20 MB, and 15 MB of free space.
async fn crowded_disk(cluster: &Cluster) -> SmallDisk {
    let disk = SmallDisk::new(cluster, 1, 100);
    let node: Node = start(cluster, 1).await;
    node.write(fill(1, 20_000_000)).await.unwrap();
    node.shutdown().await.unwrap();
    disk.leave_free(15_000_000);
    disk
}

#[tokio::test]
async fn only_a_slow_step_needs_room_for_a_copy() {
    const QUICK: &str = "ALTER TABLE stamps ADD COLUMN size";
    const SLOW: &str = "SELECT dawdle('') FROM stamps;
        WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i FROM n LIMIT 1000) SELECT count(*) FROM n";
    with_steps!(Quick, Scripts::<1>::SCHEMA[0], QUICK);
    with_steps!(Slow, Scripts::<1>::SCHEMA[0], QUICK, SLOW);
    if !is_in_namespace("only_a_slow_step_needs_room_for_a_copy") {
        return;
    }
    let cluster = Cluster::new(1);
    let disk = crowded_disk(&cluster).await;
    let nodes = deploy::<Quick>(&cluster).await;
    until_version(&nodes[0], 2).await;

    let nodes = redeploy::<Slow>(&cluster, nodes).await;
    let missing = "26 MB more";
    until("the status has the bytes", || reports(&nodes[0], missing)).await;
    assert_invalid(nodes[0].finalize_upgrade().await, missing);
    disk.leave_free(15_000_000 + 26_000_000);
    until_version(&nodes[0], 3).await;
}

#[tokio::test]
async fn a_backup_does_not_fill_the_disk() {
    if !is_in_namespace("a_backup_does_not_fill_the_disk") {
        return;
    }
    let cluster = Cluster::new(1);
    let disk = crowded_disk(&cluster).await;
    let node: Node = start(&cluster, 1).await;
    let (file, missing) = (disk.0.join("today.backup"), "free at least 10 MB more");
    let error = node.backup(&file).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::StorageFull);
    assert!(error.to_string().ends_with(missing), "{error}");
    let mut call = ctl::start(&cluster, 1, &["backup", file.to_str().unwrap()]);
    assert!(!ctl::succeeds(&mut call).await && call.log().contains(missing));
    // The vacuumed copy needs room, too.
    disk.leave_free(15_000_000 + 10_000_000);
    let error = node.backup(&file).await.unwrap_err();
    assert!(
        error.to_string().ends_with("free at least 20 MB more"),
        "{error}"
    );
    let mut call = ctl::start(&cluster, 1, &["backup", file.to_str().unwrap()]);
    assert!(!ctl::succeeds(&mut call).await);
    let log = call.log();
    assert!(log.trim_end().ends_with(" MB more"), "{log}");
    disk.leave_free(15_000_000 + 30_000_000);
    node.backup(&file).await.unwrap();

    // This file system has no limit, and reports no size.
    let unlimited = SmallDisk::new(&cluster, 2, 0);
    node.backup(unlimited.0.join("today.backup")).await.unwrap();
}

#[tokio::test]
async fn a_resync_asks_for_room_for_both_copies() {
    if !is_in_namespace("a_resync_asks_for_room_for_both_copies") {
        return;
    }
    let cluster = Cluster::new(2);
    let disk = SmallDisk::new(&cluster, 2, 100);
    let nodes: Vec<Node> = deploy(&cluster).await;
    let diverge = [add("milk"), script(&["differ at 2"])].concat();
    nodes[0].write(diverge).await.unwrap();
    until("the nodes differ", || {
        has_problem(&nodes[1], "divergence_undecided")
    })
    .await;
    nodes[0].write(fill(1, 10_000_000)).await.unwrap();
    names(&nodes[1]).await;
    disk.leave_free(15_000_000);
    assert_invalid(nodes[1].resync_from(2, 1).await, "free at least 20 MB more");
    disk.leave_free(15_000_000 + 20_000_000);
    nodes[1].resync_from(2, 1).await.unwrap();
}

#[tokio::test]
async fn overlapping_reports_do_not_fill_the_disk() {
    if !is_in_namespace("overlapping_reports_do_not_fill_the_disk") {
        return;
    }
    let cluster = Cluster::new(1);
    let _disk = SmallDisk::new(&cluster, 1, 220);
    let node = start(&cluster, 1).await;
    overlap_until_restart(&cluster, node, Duration::from_secs(2)).await;
}

#[tokio::test]
async fn a_state_in_memory_is_not_left_on_a_disk_that_it_would_fill() {
    #[derive(Default, serde::Serialize, serde::Deserialize)]
    struct Text<const EDITION: u8>(String);

    impl<const EDITION: u8> raftbare_server::StateMachine for Text<EDITION> {
        type Command = usize;
        type Answer = ();

        fn apply(&mut self, len: usize, _: &raftbare_server::Context) {
            self.0 = "x".repeat(len);
        }
    }

    if !is_in_namespace("a_state_in_memory_is_not_left_on_a_disk_that_it_would_fill") {
        return;
    }
    let cluster = Cluster::new(1);
    let disk = SmallDisk::new(&cluster, 1, 20);
    let left = disk.0.join("store/replay-check-1.state");
    let run = async || {
        let node = cluster.builder_for::<Text<0>>(1).start().await.unwrap();
        node.write(1_000_000).await.unwrap();
        node.watch(|_| ()).next().await.unwrap();
        node
    };
    run().await.shutdown().await.unwrap();
    assert!(left.exists());
    let node = run().await;
    disk.leave_free(1_100_000);
    node.shutdown().await.unwrap();
    assert!(!left.exists());
    let node = cluster.builder_for::<Text<1>>(1).start().await.unwrap();
    assert_eq!(node.read(|text| text.0.len()).await, Ok(1_000_000));
}
