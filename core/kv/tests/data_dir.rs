//! The directory of a store: a power failure leaves a new one in place, and users learn when a restart would empty it.
#![cfg(target_os = "linux")]

use std::mem::MaybeUninit;
use std::path::Path;
use std::process::{Command, Stdio};

use raftbare_kit::process::Signal;
use raftbare_kit::{Process, ports, wait};
use rustix::fs::inotify::{self, CreateFlags, WatchFlags};

fn kv(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftbare-kv"));
    command.args(arguments).stdin(Stdio::null());
    command
}

/// Runs a node until it has a store in this directory, and returns its log.
fn start_and_stop(dir: &Path) -> String {
    let mut command = kv(&["serve", "--allow-bootstrap=true", "--stop-with-stdin"]);
    command.args(["--peers", &ports::address(), "--data-dir"]);
    let mut node = Process::start(command.arg(dir));
    node.wait_for_log("listens");
    node.shut_down();
    node.log()
}

/// The name of a new directory is an entry of the directory above it. The node opens that one only to sync it.
#[test]
fn a_new_directory_is_synced_with_its_parent() {
    let above = tempfile::tempdir().unwrap();
    let events = inotify::init(CreateFlags::NONBLOCK).unwrap();
    inotify::add_watch(&events, above.path(), WatchFlags::OPEN).unwrap();
    start_and_stop(&above.path().join("new"));
    let mut buffer = [MaybeUninit::uninit(); 4_096];
    let mut events = inotify::Reader::new(events, &mut buffer);
    // An event has a name if it is about an entry of the directory.
    let next = || Some(events.next().ok()?.file_name().is_none());
    let is_opened = std::iter::from_fn(next).any(|is_above| is_above);
    assert!(is_opened, "the node has not opened the directory above");
}

/// `/dev/shm` is in memory on every Linux. On many, so is the temporary directory, where `bench` puts stores.
#[test]
fn users_learn_that_a_store_is_in_memory() {
    let dir = tempfile::tempdir_in("/dev/shm").unwrap();
    let log = start_and_stop(&dir.path().join("node"));
    assert!(log.contains("the store is in memory (tmpfs)"), "{log}");
    for arguments in [
        &["cluster", "--port", "0", "--seconds", "0"][..],
        &["bench", "--seconds", "0"],
    ] {
        let output = kv(arguments)
            .env("TMPDIR", dir.path())
            .current_dir(&dir)
            .output()
            .unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        assert!(text.contains("is in memory (tmpfs)"), "{text}");
    }
}

#[test]
fn cluster_keeps_its_stores_in_the_working_directory() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Process::start(kv(&["cluster", "--port", "0"]).current_dir(&dir));
    let store = dir.path().join("raftbare-kv-cluster/node-1/store");
    wait::blocking("node 1 has a store", || store.exists().then_some(()));
    cluster.signal(Signal::INT);
    assert!(cluster.wait().success());
}
