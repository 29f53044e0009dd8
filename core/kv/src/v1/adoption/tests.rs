use raftbare::replica::{Replica, ReplicaOptions};

use super::*;

/// Creates the store of a node that leads a cluster of its own, as 0.1.13 has named it.
fn old_node(dir: &Path, id: u64) {
    let (path, id) = (dir.join(format!("node-{id}.redb")), NodeId::new(id));
    let (mut store, _) = store::open(&path, id, false).unwrap();
    let mut replica = Replica::start(id, ReplicaOptions::default());
    replica.create_cluster(&[id]);
    while let Some(batch) = replica.next_batch() {
        store.save(&batch).unwrap();
        replica.persisted(batch).for_each(drop);
    }
}

fn names(dir: &Path) -> Vec<String> {
    let entries = fs::read_dir(dir).unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    BTreeSet::from_iter(names).into_iter().collect()
}

fn refusal(result: Result<(), Failure>) -> (u8, String) {
    let failure = result.unwrap_err();
    (failure.code, failure.message)
}

#[test]
fn a_crash_after_any_step_ends_with_the_whole_store_and_its_markers() {
    for (steps, subdirectory) in (0..=4).flat_map(|steps| [(steps, ""), (steps, "node-2")]) {
        let dir = tempfile::tempdir().unwrap();
        let data_dir = dir.path().join(subdirectory);
        old_node(dir.path(), 2);
        for name in ["node-2.removed", "node-2.last-copy", "replay-check-2"] {
            fs::write(dir.path().join(name), name).unwrap();
        }
        let old = OldStore::of(&data_dir).unwrap().unwrap();
        let mut lock = None;
        for step in 1..=steps {
            match step {
                1 => lock = Some(store::open(&old.redb(), NodeId::new(2), true).unwrap().0),
                2 => old.copy_markers().unwrap(),
                3 => old.rename(lock.take().unwrap()).unwrap(),
                _ => old.delete_markers().unwrap(),
            }
        }
        drop(lock);
        assert_eq!(check_adopted(&data_dir).is_ok(), steps >= 3, "{steps}");

        adopt(&data_dir).unwrap();
        assert_eq!(raftbare_server::last_entry(2, &data_dir), Ok((1, 2)));
        let read = |name| fs::read_to_string(data_dir.join(STORE).join(name)).unwrap();
        assert_eq!(
            ["service", "removed", "last-copy", "replay-check-2"].map(read),
            [
                "raftbare-kv",
                "node-2.removed",
                "node-2.last-copy",
                "replay-check-2"
            ]
        );
        let mut left = names(dir.path());
        left.retain(|name| name != STORE && name != subdirectory);
        assert_eq!(left, ["node-2.redb"]);
    }
}

#[test]
fn a_marker_that_was_deleted_after_an_interrupted_adoption_stays_deleted() {
    let dir = tempfile::tempdir().unwrap();
    old_node(dir.path(), 1);
    let marker = dir.path().join("node-1.last-copy");
    fs::write(&marker, "").unwrap();
    let old = OldStore::of(dir.path()).unwrap().unwrap();
    old.copy_markers().unwrap();
    fs::remove_file(marker).unwrap();
    adopt(dir.path()).unwrap();
    assert!(!dir.path().join("store/last-copy").exists());
}

#[test]
fn a_shared_directory_never_looks_empty_and_each_node_takes_its_own_store() {
    let dir = tempfile::tempdir().unwrap();
    let ids = [1, 2, 4];
    ids.into_iter().for_each(|id| old_node(dir.path(), id));
    for id in ids {
        let data_dir = dir.path().join(format!("node-{id}"));
        let (code, text) = refusal(adopt(dir.path()));
        assert_eq!(code, Failure::USAGE);
        assert!(
            text.contains(&format!("--data-dir {}", data_dir.display())),
            "{text}"
        );
        adopt(&data_dir).unwrap();
        assert_eq!(raftbare_server::last_entry(id, &data_dir), Ok((1, 2)));
    }
    assert!(adopt(dir.path()).is_err() && check_adopted(dir.path()).is_err());
}

#[test]
fn a_store_that_has_moved_elsewhere_is_missed() {
    for (first, second) in [("", "node-1"), ("node-1", "")] {
        let dir = tempfile::tempdir().unwrap();
        old_node(dir.path(), 1);
        adopt(&dir.path().join(first)).unwrap();
        let (code, text) = refusal(adopt(&dir.path().join(second)));
        assert!(
            code == Failure::STORE && text.contains("has had data"),
            "{text}"
        );
    }
}

#[test]
fn two_stores_are_refused_and_both_stay() {
    let dir = tempfile::tempdir().unwrap();
    old_node(dir.path(), 1);
    fs::create_dir(dir.path().join(STORE)).unwrap();
    let (code, text) = refusal(adopt(dir.path()));
    assert!(
        code == Failure::STORE && text.contains("another store"),
        "{text}"
    );
    assert_eq!(names(dir.path()), ["node-1.redb", "node-1.store", STORE]);
}

#[test]
fn the_store_of_a_running_node_stays_where_it_is() {
    let dir = tempfile::tempdir().unwrap();
    old_node(dir.path(), 1);
    let _running = store::open(&dir.path().join("node-1.redb"), NodeId::new(1), true).unwrap();
    let (_, text) = refusal(adopt(dir.path()));
    assert!(text.contains("another process has it open"), "{text}");
    assert_eq!(names(dir.path()), ["node-1.redb", "node-1.store"]);
}

#[test]
fn a_store_without_data_is_discarded() {
    let dir = tempfile::tempdir().unwrap();
    store::open(&dir.path().join("node-1.redb"), NodeId::new(1), false).unwrap();
    adopt(dir.path()).unwrap();
    assert!(names(dir.path()).is_empty());
}

#[test]
fn a_store_that_was_only_renamed_is_not_opened() {
    let dir = tempfile::tempdir().unwrap();
    old_node(dir.path(), 1);
    fs::rename(dir.path().join("node-1.store"), dir.path().join(STORE)).unwrap();
    let stop = raftbare_server::last_entry(1, dir.path()).unwrap_err();
    assert!(stop.to_string().contains("it has format 0"), "{stop}");
}
