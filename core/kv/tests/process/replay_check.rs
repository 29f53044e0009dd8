//! Another executable starts on the store of a server.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use raftbare_kv::v1::state::encode;
use raftbare_server::internal::checksum::checksum;

use crate::KV;
use crate::harness::Nodes;

/// Returns a copy of the executable that differs only in an appended byte. All copies have the same size and date, as the
/// results of reproducible builds do.
fn rebuild(dir: &Path, byte: &str) -> PathBuf {
    let copy = dir.join(format!("kv-{byte}"));
    // If this process wrote the file, the child of another test could inherit it, and keep it from being executed.
    let script = r#"cp "$0" "$1" && printf "$2" >> "$1" && touch -t 200001010000 "$1""#;
    let mut shell = Command::new("sh");
    shell.args(["-c", script, KV]).arg(&copy).arg(byte);
    assert!(shell.status().unwrap().success());
    copy
}

/// Changes the hashes of the state in a record, as if the previous executable had had another `apply`.
fn record_another_state(path: &Path) {
    type Head = (u64, u64, u32, [u64; 3], [u64; 3], u64, Option<u64>);
    let bytes = fs::read(path).unwrap();
    let (head, state): (Head, Option<(u32, u64)>) = postcard::from_bytes(&bytes).unwrap();
    let (state_checksum, digest) = state.unwrap();
    let record = (head, Some((!state_checksum, !digest)));
    fs::write(path, encode(&(record, checksum(&encode(&record))))).unwrap();
}

#[test]
fn only_another_executable_with_other_results_is_refused() {
    let mut nodes = Nodes::running(1, &[]);
    let dir = nodes.dir().to_owned();
    let [first, second] = ["a", "b"].map(|byte| rebuild(&dir, byte));
    let start = |nodes: &mut Nodes, executable| {
        let mut command = nodes.serve(executable, 1);
        (**nodes).start(1, &mut command);
    };
    nodes.run(&["put", "color", "red"]);
    nodes.stop(1);

    start(&mut nodes, &first);
    assert_eq!(nodes.run(&["get", "color"]), "red");
    nodes.run(&["put", "color", "green"]);
    nodes.stop(1);

    record_another_state(&nodes.data_dir(1).join("store/replay-check-1"));
    start(&mut nodes, &second);
    let (code, error) = nodes.exit_of(1);
    assert_eq!(code, Some(3));
    assert!(error.contains("gets another state"), "{error}");
    start(&mut nodes, &first);
    assert_eq!(nodes.run(&["get", "color"]), "green");
}
