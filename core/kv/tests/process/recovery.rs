//! `recover` and the markers in a data directory of a release up to 0.1.13.

use std::fs;
use std::path::Path;

use raftbare::NodeId;
use raftbare_kit::ports;

use crate::old_releases::{expect_red_in, expect_refusal, old_node};
use crate::{failure, kv, said, serve};

fn recover(dir: &Path) -> (Option<i32>, String) {
    let dir = dir.to_str().unwrap();
    said(&kv(&["recover", "--accept-data-loss", "--data-dir", dir]))
}

/// Node 2 could be running at an address that node 1 cannot know.
#[test]
fn recover_does_not_take_an_unregistered_member_for_stopped() {
    let dir = tempfile::tempdir().unwrap();
    old_node(dir.path(), 1, &[NodeId::new(2)]);
    let marker = dir.path().join("store").join("last-copy");
    let (code, error) = recover(dir.path());
    assert_eq!(code, Some(2), "{error}");
    assert!(error.contains("no address for node 2"), "{error}");
    assert!(error.contains(marker.to_str().unwrap()), "{error}");

    fs::write(marker, "").unwrap();
    assert_eq!(recover(dir.path()), (Some(0), String::new()));
    expect_red_in(dir.path());
}

#[test]
fn the_marker_of_a_last_copy_is_no_store() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("node-1.last-copy"), "").unwrap();
    let line = "recover --accept-data-loss --data-dir .";
    expect_refusal(dir.path(), line, 3, "has no store");
}

#[test]
fn a_node_that_has_learned_of_its_removal_neither_starts_nor_is_recovered() {
    let dir = tempfile::tempdir().unwrap();
    old_node(dir.path(), 1, &[NodeId::new(2)]);
    fs::write(dir.path().join("node-1.removed"), "").unwrap();
    let started = failure(&mut serve(dir.path(), &ports::address()));
    for (code, error) in [started, recover(dir.path())] {
        assert!(code == Some(3) && error.contains("was removed"), "{error}");
    }
}
