use std::path::Path;
use std::{fs, io, thread};

use tempfile::TempDir;

use super::*;
use crate::backend::sqlite::scrub::Scrub;
use crate::storage::database::metadata;

const START: Position = Position {
    version: 0,
    applied: 1,
};
const LARGE: &str = "CREATE TABLE large AS SELECT zeroblob(9000000) AS data";

struct Node {
    rehearsal: Rehearsal,
    live: Writer,
    dir: TempDir,
}

impl Node {
    fn new(rows: &str, steps: &'static [&'static str]) -> Self {
        let schema = Schema {
            service: "",
            steps,
            prepare: |_| Ok(()),
            dates_since: None,
        };
        let dir = tempfile::tempdir().unwrap();
        let files = Files::of(dir.path());
        let connection = files.open().unwrap();
        let script = [metadata::TABLES, rows, "PRAGMA wal_checkpoint(TRUNCATE)"];
        connection.execute_batch(&script.join(";")).unwrap();
        Self {
            rehearsal: Rehearsal::new(schema, files),
            live: Writer::new(connection, 0, Some(Scrub::default()), schema.prepare).unwrap(),
            dir,
        }
    }

    /// Returns whether the rehearsal has needed a copy.
    fn rehearse(&mut self, position: Position, stage: Stage) -> bool {
        self.rehearsal.run(&self.live, position);
        let has_copy = self.rehearsal.is_running();
        self.wait(stage);
        has_copy
    }

    fn wait(&mut self, stage: Stage) {
        let end = Instant::now() + Duration::from_secs(120);
        while self.rehearsal.is_running() {
            assert!(Instant::now() < end, "the rehearsal does not end");
            thread::sleep(Duration::from_millis(5));
            self.rehearsal.poll(START.version, stage);
        }
        assert!(!self.rehearsal.files.rehearsal().exists());
    }
}

fn used(dir: &Path) -> io::Result<u64> {
    let files = fs::read_dir(dir)?.flatten();
    // On Windows, a directory entry has a stale length while its file is open.
    let files = files.flat_map(|entry| fs::metadata(entry.path()));
    Ok(files.map(|file| file.len()).sum())
}

/// Simulates a disk of this size, and panics if it is full.
fn disk<const MEGABYTES: u64>(database: &Path) -> io::Result<u64> {
    let free = (MEGABYTES * 1_000_000).checked_sub(used(database.parent().unwrap())?);
    Ok(free.expect("the disk has space"))
}

#[test]
fn a_trial_that_restarts_the_wal_is_not_a_write_of_another_program() {
    let mut node = Node::new("", &["CREATE TABLE spills AS SELECT zeroblob(12000000)"]);
    assert!(!node.rehearse(START, Stage::Waiting));
    assert!(node.rehearsal.has_passed(START));
    assert_eq!(node.live.begin(), Some(()));
    assert_eq!(node.live.connection.table_exists(None, "spills"), Ok(false));
}

#[test]
fn a_slow_step_waits_for_the_space_that_its_copy_lacks() {
    let mut node = Node::new(LARGE, ENDLESS);
    node.rehearsal.free_space = disk::<20>;
    assert!(!node.rehearse(START, Stage::Waiting));
    let Some(&Objection::NoSpaceForCopy { missing }) = node.rehearsal.objection() else {
        panic!("{:?}", node.rehearsal.objection());
    };
    assert_eq!(missing.div_ceil(1_000_000), 8);

    node.rehearsal.free_space = disk::<28>;
    node.rehearsal.finished.as_mut().unwrap().retry_at = Instant::now();
    assert!(node.rehearsal.is_due(START, Stage::Waiting));
    node.rehearsal.run(&node.live, START);
    assert!(node.rehearsal.is_running());
}

#[test]
fn a_step_that_does_not_fit_leaves_space_on_the_disk() {
    const STEPS: &[&str] = &["CREATE TABLE more AS SELECT zeroblob(60000000)"];
    for rows in ["", LARGE] {
        let mut node = Node::new(rows, STEPS);
        node.rehearsal.free_space = disk::<40>;
        node.rehearse(START, Stage::Waiting);
        assert_eq!(node.rehearsal.objection(), Some(&Objection::NoSpace));
        assert!(used(node.dir.path()).unwrap() < 40_000_000);
        assert_eq!(node.live.begin(), Some(()));
    }
}

const ENDLESS: &[&str] =
    &["WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n"];

#[test]
fn a_rehearsal_ends_when_other_files_take_its_space() {
    let mut node = Node::new(LARGE, ENDLESS);
    node.rehearsal.free_space = disk::<60>;
    node.rehearsal.run(&node.live, START);
    let other = fs::File::create(node.dir.path().join("other")).unwrap();
    other.set_len(30_000_000).unwrap();
    node.wait(Stage::Waiting);
    assert_eq!(node.rehearsal.objection(), Some(&Objection::NoSpace));
}

#[test]
fn a_last_trial_that_is_not_quick_gives_way_to_a_copy_that_can_be_cancelled() {
    let mut node = Node::new(LARGE, ENDLESS);
    let quick = Finished::new(START, Ok(Ok(Pass::default())), Duration::ZERO);
    node.rehearsal.finished = Some(quick);
    node.rehearsal.run(&node.live, START);
    assert!(node.rehearsal.is_running() && !node.rehearsal.has_passed(START));
    drop(node.rehearsal);
    assert!(!Files::of(node.dir.path()).rehearsal().exists());
}

#[test]
fn the_last_check_of_slow_steps_needs_a_recent_rehearsal_that_has_seen_rows_in_each_table() {
    let rows = format!("{LARGE}; CREATE TABLE empty (id)");
    let mut node = Node::new(&rows, &["ALTER TABLE empty ADD COLUMN size"]);
    node.rehearse(START, Stage::Waiting);
    let mut needs_copy = |applied, sql| {
        let verdict = &mut node.rehearsal.finished.as_mut().unwrap().verdict;
        verdict.as_mut().unwrap().duration = 2 * QUICK;
        let is_recent = applied > 2;
        node.rehearsal.finished.as_mut().unwrap().is_recent = is_recent;
        node.live.connection.execute_batch(sql).unwrap();
        node.rehearse(Position { applied, ..START }, Stage::Drained)
    };
    assert!(needs_copy(2, ""));
    assert!(!needs_copy(3, "INSERT INTO large VALUES (1)"));
    assert!(needs_copy(4, "INSERT INTO empty VALUES (1)"));
}
