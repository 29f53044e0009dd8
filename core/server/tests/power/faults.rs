//! A full or broken disk under the database of one node.

use std::fs;
use std::path::Path;

use raftbare_kit::wait::TIMEOUT;
use rustix::io::Errno;
use tokio::time::timeout;

use crate::cluster::{Cluster, FOR_LOG, FOR_WAL, SMALL, Size};
use crate::notes::inspect;

/// The error, the call as `shim.c` names it, commands that lead to this call, and words of the node's last sentence.
/// `|` separates the words of two sentences that are both right.
type Fault = (Errno, &'static str, Size, &'static str);

/// SQLite reports some failed reads as damage, and others as errors of the disk.
const FAILED_READ: &str = "cannot be used: database disk image is malformed|SQLite: disk I/O error";

const FAULTS: [Fault; 6] = [
    (Errno::NOSPC, "W state.sqlite-wal", SMALL, "Free some space"),
    (Errno::IO, "G state.sqlite*", FOR_WAL, FAILED_READ),
    (
        Errno::IO,
        "S state.sqlite-wal",
        FOR_LOG,
        "Restart the machine",
    ),
    (Errno::IO, "W state.sqlite-wal", FOR_WAL, "I/O error"),
    (Errno::NOSPC, "W state.sqlite", FOR_WAL, "Free some space"),
    (Errno::IO, "S state.sqlite", FOR_WAL, "Restart the machine"),
];

#[tokio::test]
async fn a_node_whose_database_fails_stops_and_the_others_go_on() {
    fail(3).await;
}

#[tokio::test]
async fn a_lone_node_whose_database_fails_stops_and_continues_later() {
    fail(1).await;
}

#[tokio::test]
async fn a_node_whose_disk_fills_up_during_a_fetch_stops_and_frees_the_space() {
    let mut cluster = Cluster::start(3, None).await;
    cluster.lead(1);
    // Without its database and the beginning of its log, node 3 needs a copy.
    let directory = cluster.node(3).directory().to_owned();
    while !has_file(&directory.join("store"), is_later_snapshot) {
        assert!(cluster.written < 100, "node 3 keeps its log");
        cluster.write(1, FOR_LOG).await;
    }
    cluster.node(3).shut_down().await.unwrap();
    fs::remove_file(directory.join("state.sqlite")).unwrap();

    for call in ["W state.new", "S state.new"] {
        let fault = format!("{} {call}", Errno::NOSPC.raw_os_error());
        cluster.node(3).start_with(Some(&fault));
        cluster.write(3, SMALL).await;
        let status = timeout(TIMEOUT, cluster.node(3).ended()).await;
        let output = cluster.node(3).output();
        assert_eq!(status.map(|it| it.code()), Ok(Some(3)), "{output}");
        let sentence = output.rsplit_once("error: ").unwrap().1;
        let words = ["cannot copy the database of node", "Free some space"];
        assert!(words.iter().all(|it| sentence.contains(it)), "{output}");
        assert!(!has_file(&directory, |it| it.starts_with("state.new")));
    }
    cluster.node(3).start();
    expect_all_writes(cluster).await;
}

fn has_file(directory: &Path, is_wanted: fn(&str) -> bool) -> bool {
    let mut files = directory.read_dir().unwrap().flatten();
    files.any(|it| is_wanted(&it.file_name().to_string_lossy()))
}

fn is_later_snapshot(name: &str) -> bool {
    let index = |it: &str| it.split('-').next()?.parse::<u64>().ok();
    name.strip_prefix("snapshot-").and_then(index) > Some(1)
}

/// Node 1 leads and has the faults. `Cluster` checks each answer that the client gets.
async fn fail(nodes: u64) {
    let mut cluster = Cluster::start(nodes, None).await;
    let count = std::env::var_os("RAFTBARE_LONG").map_or(2, |_| FAULTS.len());
    for (error, call, size, words) in &FAULTS[..count] {
        cluster.lead(1);
        cluster.write(3, SMALL).await;
        let fault = format!("{} {call}", error.raw_os_error());
        cluster.node(1).set_fault(&fault);
        let (status, output) = cluster.write_until_end_of(1, *size).await;
        assert_eq!(status.code(), Some(3), "{fault}:\n{output}");
        let sentence = output.rsplit_once("error: ").unwrap().1;
        let is_right = words.split('|').any(|it| sentence.contains(it));
        assert!(is_right, "{fault}:\n{output}");
        cluster.write(3, SMALL).await;
        if !cluster.node(1).is_running() {
            cluster.node(1).start();
        }
    }
    expect_all_writes(cluster).await;
}

async fn expect_all_writes(mut cluster: Cluster) {
    cluster.lead(1);
    for node in cluster.nodes.values_mut() {
        node.shut_down().await.unwrap();
        let numbers = inspect(node.directory(), false).unwrap();
        assert_eq!(numbers, Vec::from_iter(1..=cluster.written));
    }
}
