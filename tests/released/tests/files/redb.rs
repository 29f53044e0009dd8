//! The conversion of a redb file, which replaces the only copy of a node's data.

use std::fs;
use std::path::{Path, PathBuf};

use raftbare::NodeId;
use raftbare::replica::Snapshot;
use raftbare_kv::v1::store;
use raftbare_released::files::{directory, unpack};
use raftbare_sim::random::Random;
use tempfile::TempDir;

/// A file with a log and a snapshot, closed in good order. After a crash, redb takes damage to the last commit for a torn write.
const FILE: &str = "0.1.0/server/member-stopped.redb.gz";
const OWNER: NodeId = NodeId::new(3);
const PAGE: usize = 4_096;

fn released() -> Vec<u8> {
    unpack(&directory().join(FILE)).unwrap()
}

fn in_new_directory(bytes: &[u8]) -> (TempDir, PathBuf) {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("node-3.redb");
    fs::write(&path, bytes).unwrap();
    (dir, path)
}

/// Returns the content of a store as text, or the text of its error.
fn content(path: &Path) -> Result<String, String> {
    let (store, stored) = store::open(path, OWNER, false).map_err(|error| error.to_string())?;
    let len = stored.snapshot.as_ref().map_or(0, Snapshot::len);
    let snapshot = store.snapshot().unwrap().read(0, len.try_into().unwrap());
    Ok(format!("{stored:?} {:?}", snapshot.unwrap()))
}

#[test]
fn a_damaged_redb_file_is_refused_and_kept() {
    let intact = released();
    let expected = content(&in_new_directory(&intact).1).unwrap();
    let pages = intact.chunks(PAGE).enumerate();
    let used = pages.filter(|(_, page)| page.iter().any(|byte| *byte != 0));
    let mut random = Random::new(1);
    let mut refused = 0;
    for (page, bytes) in used {
        let start = page * PAGE;
        let (mut flipped, mut zeroed) = (intact.clone(), intact.clone());
        flipped[start + random.below(bytes.len() as u64) as usize] ^= 1 << random.below(8);
        zeroed[start..start + bytes.len()].fill(0);
        for damaged in [flipped, zeroed] {
            let (_dir, path) = in_new_directory(&damaged);
            match content(&path) {
                // The page was free, or had the state that 0.1.0 also stored.
                Ok(found) => assert!(found == expected, "page {page}: another content"),
                Err(error) => {
                    assert!(error.starts_with("it is damaged"), "page {page}: {error}");
                    assert!(fs::metadata(&path).unwrap().len() > PAGE as u64);
                    refused += 1;
                }
            }
        }
    }
    assert!(refused > 10, "{refused}");
}

#[test]
fn a_conversion_that_was_cut_short_begins_again() {
    let (_dir, path) = in_new_directory(&released());
    let expected = content(&path).unwrap();
    // The log is complete, but has not replaced the file yet.
    fs::write(&path, released()).unwrap();
    assert_eq!(content(&path).unwrap(), expected);
    // The log is incomplete.
    fs::write(&path, released()).unwrap();
    fs::write(path.with_extension("store").join("log-1"), "").unwrap();
    assert_eq!(content(&path).unwrap(), expected);
    // Only the marker is missing, as after a power failure at the first start.
    fs::remove_file(&path).unwrap();
    assert_eq!(content(&path).unwrap(), expected);
}

#[test]
fn the_redb_file_of_another_node_is_not_converted() {
    let (_dir, path) = in_new_directory(&released());
    let error = store::open(&path, NodeId::new(1), false).unwrap_err();
    assert!(error.to_string().contains("node 3"), "{error}");
    assert!(!path.with_extension("store").exists());
}
