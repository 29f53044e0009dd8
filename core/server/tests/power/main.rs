//! Power failures and failing disks under a node with SQLite.
//!
//! A real process works while `shim.c` records its file operations. From the record, the tests make images of its whole directory,
//! with the log and the database, as a power failure can leave them. A node must start from each image, and have every
//! acknowledged write once.
//!
//! `RAFTBARE_POWER_IMAGES` sets the number of images for each record, and `RAFTBARE_SEED` chooses them. A seed does
//! not choose the order in which the threads of the node work.
//!
//! [`operator`] uses the same database and the same failing disks to test remedies.
#![cfg(all(target_os = "linux", target_env = "gnu"))]

mod bugs;
mod cluster;
mod faults;
mod image;
mod node;
mod notes;
mod operator;
mod record;
mod stories;
mod trial;

use std::os::unix::fs::MetadataExt as _;
use std::{env, fs};

use cluster::Cluster;
use image::Image;
use trial::Trial;

#[tokio::test]
async fn no_image_of_a_lone_node_loses_a_write() {
    node::run_if_child().await;
    let expected = [("rename to snapshot-", 4), ("write state.sqlite", 1_000)];
    examine(&stories::alone().await, &expected).await;
}

#[tokio::test]
async fn no_image_of_a_member_that_fetches_a_database_loses_a_write() {
    let expected = [("rename to state.ready", 2), ("rename to state.sqlite", 2)];
    examine(&stories::member().await, &expected).await;
}

#[tokio::test]
async fn the_entries_after_a_copy_are_durable_before_the_snapshot_that_needs_them() {
    let cluster = stories::late_copy().await;
    let node = &cluster.nodes[&3];
    let record = fs::read(node.record()).unwrap();
    let events = record::events(&record, node.disk().metadata().unwrap().ino());
    let labels: Vec<_> = events.iter().map(record::Event::label).collect();
    let installed = labels.iter().rposition(|it| it == "rename to state.sqlite");
    let labels = &labels[installed.unwrap()..];
    let marker = labels.iter().position(|it| it == "rename to snapshot-");
    // A newer marker can arrive before this one is stored, so further writes may follow the sync.
    let mut before_marker = labels[..marker.unwrap()].iter();
    for expected in ["write state.sqlite-wal", "sync state.sqlite-wal"] {
        assert!(before_marker.any(|label| label == expected), "{labels:?}");
    }
    expect_no_loss(&Trial::new(&cluster, events)).await;
}

/// Checks images of a record. It must have the events with these labels, at least this often.
async fn examine(cluster: &Cluster, expected: &[(&str, usize)]) {
    let node = &cluster.nodes[&cluster.recorded];
    let record = fs::read(node.record()).unwrap();
    let events = record::events(&record, node.disk().metadata().unwrap().ino());
    Image::whole(&events).assert_equals(&node.disk());
    for (label, least) in expected {
        let count = events.iter().filter(|it| it.label() == *label).count();
        assert!(count >= *least, "the record has `{label}` {count} times");
    }
    expect_no_loss(&Trial::new(cluster, events.clone())).await;

    // The test of the test: without some of the syncs, there is a bad image.
    let mut sets = vec![&["sync state.sqlite", "sync state.sqlite-wal"][..]];
    if is_long() {
        sets.extend([&["sync state.sqlite-wal"][..], &["sync node"]]);
    }
    for left_out in sets {
        let mut events = events.clone();
        events.retain(|it| !left_out.contains(&&*it.label()));
        expect_loss(&Trial::new(cluster, events), left_out).await;
    }
}

async fn expect_no_loss(trial: &Trial<'_>) {
    let images = number("RAFTBARE_POWER_IMAGES", if is_long() { 400 } else { 4 });
    println!("{} kinds of moments", trial.kinds.len());
    for (done, (moment, seed)) in (1..=images).zip(trial.moments(number("RAFTBARE_SEED", 1))) {
        if let Err(error) = trial.check(moment, seed).await {
            panic!("image {done}, {}: {error}", trial.describe(moment));
        }
        if done % 50 == 0 || done == images {
            println!("{done} of {images} images are good");
        }
    }
}

async fn expect_loss(trial: &Trial<'_>, left_out: &[&str]) {
    // At first, the log has everything.
    let late = trial.moments(0).filter(|it| it.0 > trial.events.len() / 2);
    for (done, (moment, seed)) in (1..=400).zip(late) {
        if let Err(error) = trial.check(moment, seed).await {
            return println!("without {left_out:?}, image {done} is bad: {error}");
        }
    }
    panic!("all images are good without {left_out:?}");
}

fn is_long() -> bool {
    env::var_os("RAFTBARE_LONG").is_some()
}

fn number(variable: &str, default: u64) -> u64 {
    env::var(variable).map_or(default, |it| it.parse().expect("a number"))
}
