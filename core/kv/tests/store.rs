//! Files that are damaged, out of reach or in use: no store is taken for another one, or for an empty one.

use std::fs;
use std::path::{Path, PathBuf};

use raftbare::NodeId;
use raftbare::replica::{Replica, ReplicaOptions, Snapshot};
use raftbare_kv::v1::state::{Command, Write, encode};
use raftbare_kv::v1::store::{self, StoreError};
use raftbare_server::internal::checksum::checksum;
use raftbare_sim::random::Random;

const ID: NodeId = NodeId::new(1);
const PAGE: usize = 4_096;

/// Returns the content of a store as text.
fn read(path: &Path) -> Result<String, StoreError> {
    let (store, stored) = store::open(path, ID, false)?;
    let snapshot = stored.snapshot.as_ref();
    let len = usize::try_from(snapshot.map_or(0, Snapshot::len)).unwrap();
    let bytes = store.snapshot()?.read(0, len)?;
    // A node checks this when it reads the snapshot.
    match checksum(&bytes) == snapshot.map_or(0, Snapshot::checksum) {
        true => Ok(format!("{stored:?}")),
        false => Err(StoreError::damaged("the checksum of the snapshot")),
    }
}

/// Makes a store with a log and a snapshot, and closes it in good order. Returns its content, and what it was before each of the
/// last batches.
fn make_store(path: &Path) -> (String, Vec<String>) {
    let (mut store, stored) = store::open(path, ID, false).unwrap();
    let start = stored.fitting_start();
    let replica = Replica::restart(ID, ReplicaOptions::default(), stored, start);
    let mut replica = replica.unwrap();
    replica.create_cluster(&[ID]);
    let mut before = Vec::new();
    for number in 1..=500 {
        let (key, value) = (format!("key {number}"), "x".repeat(300));
        let write = Write::Put { key, value };
        let command = Command::Write {
            session: 1,
            number,
            write,
        };
        replica.propose(encode(&command).into()).unwrap();
        if number % 50 != 0 {
            continue;
        }
        if number == 200 {
            let bytes = vec![b'x'; 100_000];
            let mut snapshot = replica.begin_snapshot().unwrap();
            snapshot.write(&bytes);
            store.save_own_snapshot(&bytes).unwrap();
            replica.finish_snapshot(snapshot);
        }
        while let Some(batch) = replica.next_batch() {
            if !batch.is_empty() {
                if number >= 450 {
                    drop(store);
                    before.push(read(path).unwrap());
                    store = store::open(path, ID, false).unwrap().0;
                }
                store.save(&batch).unwrap();
            }
            replica.persisted(batch).for_each(drop);
        }
    }
    drop(store);
    (read(path).unwrap(), before)
}

/// Returns the files in a directory and in those below it.
fn files(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).unwrap();
    let paths = entries.map(|entry| entry.unwrap().path());
    let files = paths.map(|path| match path.is_dir() {
        true => files(&path),
        false => vec![path],
    });
    files.flatten().collect()
}

/// Damages stores that were closed in good order in many ways, one at a time. None may change anything unnoticed.
///
/// A log has an exception: damage to the page where its last record begins can look like a write that a crash has cut short.
fn expect_noticed(damage: impl Fn(&mut [u8], &mut Random)) {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("node-1.redb");
    let (content, before) = make_store(&path);
    let files = files(dir.path());
    let bytes: Vec<_> = files.iter().map(|it| fs::read(it).unwrap()).collect();
    let mut used = Vec::new();
    for (file, bytes) in bytes.iter().enumerate() {
        let pages = bytes.chunks(PAGE).enumerate();
        let pages = pages.filter(|(_, page)| page.iter().any(|&byte| byte != 0));
        used.extend(pages.map(|(page, _)| (file, page * PAGE)));
    }
    let mut random = Random::new(1);
    let (mut noticed, mut cut) = (0, 0);
    for _ in 0..200 {
        let (file, page) = *random.pick(&used).unwrap();
        let mut damaged = bytes[file].clone();
        let end = damaged.len().min(page + PAGE);
        damage(&mut damaged[page..end], &mut random);
        fs::write(&files[file], damaged).unwrap();
        let place = format!("{}, {page}", files[file].display());
        match read(&path) {
            Ok(found) if before.contains(&found) => cut += 1,
            // The page was a free one.
            Ok(found) => assert!(found == content, "{place}: another content"),
            Err(error) => {
                let text = error.to_string();
                assert!(text.starts_with("it is damaged"), "{place}: {text}");
                noticed += 1;
            }
        }
        for (file, bytes) in files.iter().zip(&bytes) {
            fs::write(file, bytes).unwrap();
        }
    }
    assert!(noticed > 50, "{noticed}");
    assert!(cut < 30, "{cut}");
}

#[test]
fn a_flipped_bit_is_noticed() {
    expect_noticed(|page, random| {
        page[random.below(page.len() as u64) as usize] ^= 1 << random.below(8);
    });
}

#[test]
fn a_page_of_zeros_is_noticed() {
    expect_noticed(|page, _| page.fill(0));
}

#[test]
fn a_missing_log_is_not_taken_for_a_new_store() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("node-1.redb");
    make_store(&path);
    fs::remove_dir_all(path.with_extension("store")).unwrap();
    let error = read(&path).unwrap_err().to_string();
    assert!(error.contains("is the volume mounted?"), "{error}");
}

#[test]
fn an_empty_file_is_not_a_new_store() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("node-1.redb");
    fs::write(&path, "").unwrap();
    let error = read(&path).unwrap_err().to_string();
    assert!(error.contains("the file is empty"), "{error}");
}

/// The link leads to a volume that is not mounted, or in a circle, which stands for all that keeps a path from being
/// read.
#[cfg(unix)]
#[test]
fn a_store_out_of_reach_is_not_replaced() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("node-1.redb");
    for (target, reason) in [
        ("volume/node-1.redb", "is the volume mounted?"),
        ("node-1.redb", "cannot open it: "),
    ] {
        std::os::unix::fs::symlink(target, &path).unwrap();
        let error = read(&path).unwrap_err().to_string();
        assert!(error.contains(reason), "{error}");
        assert_eq!(fs::read_link(&path).unwrap(), Path::new(target));
        fs::remove_file(&path).unwrap();
    }
}

#[test]
fn a_store_is_locked_with_and_without_syncs() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("node-1.redb");
    for syncs in [true, false] {
        let _open = store::open(&path, ID, syncs).unwrap();
        let error = read(&path).unwrap_err().to_string();
        assert_eq!(error, "another process has it open: stop that one first");
    }
}
