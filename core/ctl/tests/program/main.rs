//! The tool as an operator uses it, on running clusters.
#![cfg(unix)]

mod access;
mod cluster;
mod data;
mod doctor;
mod last_copy;

use std::path::Path;
use std::process::Command;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use raftbare_kit::process::{child_settings, this_test};
use raftbare_kit::wait;
use raftbare_server::sqlite::Database;
use raftbare_server::sqlite::rusqlite::{Connection, Result as SqlResult};
use raftbare_server::{Context, StateMachine};

/// Runs the calling test in a child process, and returns true once it has passed there. In that child, returns false.
///
/// Tests cannot share a process: until its `exec`, the tool holds the locks and ports of another test's nodes.
fn has_passed_in_own_process() -> bool {
    if child_settings::<()>().is_some() {
        return false;
    }
    // The harness names each test's thread after the test.
    let name = std::thread::current().name().unwrap().to_owned();
    let output = this_test(&name, &()).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(text.contains("test result: ok. 1 passed"), "{text}");
    true
}

#[derive(Default, serde::Serialize, serde::Deserialize)]
struct Sum(u64);

const POISON: u64 = 666;
/// Node 2 ignores this command.
const UNEVEN: u64 = 777;

impl StateMachine for Sum {
    type Command = u64;
    type Answer = u64;
    const SERVICE_NAME: &str = "sum";

    fn apply(&mut self, add: u64, _context: &Context) -> u64 {
        assert_ne!(add, POISON);
        // The names of a node's threads end with its node ID.
        if add != UNEVEN
            || !std::thread::current()
                .name()
                .is_some_and(|it| it.ends_with('2'))
        {
            self.0 += add;
        }
        self.0
    }
}

static IS_ENDLESS: AtomicBool = AtomicBool::new(false);

struct Rows;

impl Database for Rows {
    type Command = ();
    type Answer = u64;
    const SERVICE_NAME: &str = "rows";
    const SCHEMA: &[&str] = &["CREATE TABLE numbers (id INTEGER PRIMARY KEY, filler BLOB)"];

    fn apply(tables: &Connection, (): (), _context: &Context) -> SqlResult<u64> {
        while tables.query_row("SELECT ?", [IS_ENDLESS.load(Relaxed)], |row| row.get(0))? {}
        tables.execute("INSERT INTO numbers VALUES (NULL, zeroblob(700000))", [])?;
        tables.query_row("SELECT count(*) FROM numbers", [], |row| row.get(0))
    }
}

/// Runs the tool for this data directory. Returns its exit code, and everything that it has printed.
fn ctl(dir: &Path, arguments: &str) -> (i32, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftbare-ctl"));
    command.current_dir(dir.parent().unwrap());
    command.env("RAFTBARE_DATA_DIR", dir);
    let output = command.args(arguments.split(' ')).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.code().unwrap(), text)
}

#[track_caller]
fn expect(dir: &Path, arguments: &str, code: i32, text: &str) {
    let (found, output) = ctl(dir, arguments);
    assert!(
        found == code && output.contains(text),
        "{arguments}: {found}: {output}"
    );
}

/// Repeats a command whose result depends on the cluster having settled.
fn eventually(dir: &Path, arguments: &str, code: i32, text: &str) -> String {
    wait::blocking(&format!("`{arguments}` says {text:?}"), || {
        let (found, output) = ctl(dir, arguments);
        println!("{found}: {output}");
        (found == code && output.contains(text)).then_some(output)
    })
}

/// Gives a shell the line of `output` that contains `part`. Returns everything that the command has printed.
fn paste(dir: &Path, output: &str, part: &str) -> String {
    let line = output.lines().find(|it| it.contains(part)).expect(output);
    let mut shell = Command::new("sh");
    shell.current_dir(dir.parent().unwrap());
    let output = shell.args(["-c", line]).output().unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}
