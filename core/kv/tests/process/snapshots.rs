//! What a server's snapshots write to its disk, and what they leave there.

use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;

use raftbare_kit::{Process, wait};

use crate::KV;
use crate::harness::Nodes;

const KEYS: u64 = 40;
const VALUE_LEN: u64 = 30_000;
const STATE_LEN: u64 = KEYS * VALUE_LEN;
const SNAPSHOT_AFTER: u64 = 50;
const SAVED: &str = "saved a snapshot";

fn value() -> String {
    "x".repeat(VALUE_LEN as usize)
}

/// Starts a lone server whose state is too large to be encoded in memory. Its only snapshot is that of the new cluster.
fn filled() -> Nodes {
    let mut nodes = Nodes::running(1, &[&format!("--snapshot-after={SNAPSHOT_AFTER}")]);
    nodes[1].wait_for_log(SAVED);
    for key in 0..KEYS {
        nodes.run(&["put", &key.to_string(), &value()]);
    }
    assert_eq!(snapshots(&nodes), 1);
    nodes
}

fn snapshots(nodes: &Nodes) -> usize {
    nodes[1].log().matches(SAVED).count()
}

fn cause_snapshot(nodes: &Nodes) {
    for _ in KEYS..SNAPSHOT_AFTER {
        nodes.run(&["put", "color", "red"]);
    }
    wait::blocking(SAVED, || (snapshots(nodes) == 2).then_some(()));
}

fn written_bytes(nodes: &Nodes) -> u64 {
    let counters = fs::read_to_string(format!("/proc/{}/io", nodes[1].pid())).unwrap();
    let written = counters.lines().find_map(|it| it.strip_prefix("wchar: "));
    written.unwrap().parse().unwrap()
}

fn expect_values(nodes: &Nodes) {
    for key in [0, KEYS / 2, KEYS - 1] {
        assert!(nodes.run(&["get", &key.to_string()]) == value());
    }
}

#[test]
fn a_snapshot_is_written_once() {
    let mut nodes = filled();
    let before = written_bytes(&nodes);
    cause_snapshot(&nodes);
    let percent = (written_bytes(&nodes) - before) * 100 / STATE_LEN;
    assert!((100..125).contains(&percent), "{percent} % of the state");
    nodes.stop(1);
    nodes.start(1, &[]);
    expect_values(&nodes);
}

#[test]
fn a_disk_that_fills_up_during_a_snapshot_keeps_the_log_and_no_partial_file() {
    fail_snapshot("/dev/full", "the disk is full");
}

/// This device takes every write, and refuses an fsync.
#[test]
fn a_snapshot_whose_fsync_fails_does_not_replace_the_log() {
    fail_snapshot("/dev/null", "Restart the machine");
}

/// Directs the first snapshot to a device. The server must stop with these words, and start again with its values.
fn fail_snapshot(device: &str, words: &str) {
    let mut nodes = filled();
    let file = nodes.data_dir(1).join("store/own.new");
    symlink(device, &file).unwrap();
    let mut put = Command::new(KV);
    put.args(["put", "color", "red", "--peers", &nodes.peers()]);
    for _ in KEYS..SNAPSHOT_AFTER {
        // A client keeps trying for seconds after the server has stopped.
        let mut client = Process::start(&mut put);
        wait::blocking("the put ends", || client.status().or(nodes[1].status()));
    }
    let (code, error) = nodes.exit_of(1);
    assert_eq!(code, Some(3), "{error}");
    assert!(error.contains(words), "{error}");
    assert!(!file.is_symlink());
    nodes.start(1, &[]);
    expect_values(&nodes);
}
