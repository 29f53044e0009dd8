//! `check` on the recordings of real processes.

use std::fs;
use std::path::Path;

use raftbare_kit::ports;

use crate::harness::Nodes;
use crate::{kv, said};

/// The exit code and the report.
fn check(path: &Path) -> (Option<i32>, String) {
    let output = kv(&["check", path.to_str().unwrap()]);
    let report = String::from_utf8_lossy(&output.stdout).into_owned();
    (output.status.code(), report)
}

/// Three servers with snapshots, changes of members, a transfer, a kill of the leader and a restart.
fn recorded_cluster() -> Nodes {
    let start = |nodes: &mut Nodes, id: u64| {
        let file = nodes.dir().join(format!("node-{id}.jsonl"));
        let file = file.to_str().unwrap();
        nodes.start(id, &["--record", file, "--snapshot-after", "2"]);
    };
    let mut nodes = Nodes::stopped(2);
    (1..=2).for_each(|id| start(&mut nodes, id));
    nodes.transfer(1);
    for value in ["red", "green", "blue"] {
        nodes.run(&["put", "color", value]);
    }
    nodes.addresses.insert(3, ports::address());
    start(&mut nodes, 3);
    nodes.transfer(3);
    nodes[3].kill();
    nodes.run(&["put", "color", "black"]);
    start(&mut nodes, 3);
    nodes.transfer(3);
    (1..=3).for_each(|id| nodes[id].kill());
    nodes
}

#[test]
fn recordings_of_servers_pass_and_one_forged_vote_is_refused_with_its_line_and_rule() {
    let nodes = recorded_cluster();
    let (code, report) = check(nodes.dir());
    assert_eq!(code, Some(0), "{report}");
    assert!(report.starts_with("no rule is broken in "), "{report}");
    assert!(report.contains(" steps of 3 nodes"), "{report}");
    assert!(!report.contains("no step shows it"), "{report}");

    // Node 2 has voted for node 1, which could not have led without it. It now votes for node 3, too.
    let file = nodes.dir().join("node-2.jsonl");
    let text = fs::read_to_string(&file).unwrap();
    let mut lines = Vec::from_iter(text.lines());
    let is_vote =
        |line: &&str| line.contains(r#""to":1"#) && line.contains("RequestVoteReply granted");
    let vote = lines.iter().position(is_vote).unwrap();
    let forged = lines[vote].replace(r#""to":1"#, r#""to":3"#);
    lines.insert(vote + 1, &forged);
    fs::write(&file, lines.join("\n")).unwrap();
    let (code, report) = check(nodes.dir());
    let (file, line) = (file.display(), vote + 2);
    let verdict = format!(
        "{file}:{line}: node 2 breaks One vote per term (§5.2): 2 votes for 1 and 3 in term "
    );
    assert!(report.starts_with(&verdict), "{report}");
    assert_eq!(code, Some(1));
}

#[test]
fn files_without_steps_are_wrong_usage() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("node-1.log");
    let (code, error) = said(&kv(&["check", file.to_str().unwrap()]));
    assert!(
        error.contains("cannot read") && error.contains("node-1.log"),
        "{error}"
    );
    assert_eq!(code, Some(2));
    fs::write(&file, "INFO node starts").unwrap();
    let (code, report) = check(&file);
    assert!(
        report.contains("node-1.log:1: this is not an event"),
        "{report}"
    );
    assert_eq!(code, Some(2));
}
