//! The checker for recordings: each rule is broken once, and the kept recordings raise no false alarm.

mod bad_input;
mod rules;

use std::fs;
use std::path::{Path, PathBuf};

use raftbare_rules::recording::{Report, check};
use raftbare_rules::rule::Rule;

fn tests() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests")
}

/// Checks steps in a short form: `NODE start`, `NODE > TO MESSAGE`, `NODE < MESSAGE` or `NODE note`, each with an optional
/// ` | STATE`. The state has no number, and its log begins with a snapshot of the voters 1, 2 and 3.
fn check_steps(steps: &[&str]) -> Report {
    let lines = steps.iter().enumerate().map(|(at, step)| {
        let (step, state) = step.split_once(" | ").unwrap_or((step, ""));
        let (node, event) = step.split_once(' ').unwrap();
        let event = match event.split_once(' ') {
            Some(("<", message)) => format!(r#""receive","message":"{message}""#),
            Some((_, sent)) => {
                let (to, message) = sent.split_once(' ').unwrap();
                format!(r#""send","to":{to},"message":"{node} {message}""#)
            }
            None => format!("{event:?}"),
        };
        let state = state.replace(" log ", " snapshot {1,2,3} log ");
        let now = match state.is_empty() {
            true => String::new(),
            false => format!(r#","now":"{node} {state}""#),
        };
        format!("{{\"at\":{at},\"node\":{node},\"did\":{event}{now}}}\n")
    });
    check(&[("steps", String::from_iter(lines))])
}

fn broken(report: &Report) -> Vec<(Rule, usize)> {
    report.broken.iter().map(|it| (it.rule, it.line)).collect()
}

#[test]
fn kept_recordings_raise_no_false_alarm() {
    let paths = |directory: PathBuf| {
        fs::read_dir(directory)
            .into_iter()
            .flatten()
            .map(|it| it.unwrap().path())
    };
    let directories = paths(tests().join("released")).chain([tests()]);
    let files = directories.flat_map(|directory| paths(directory.join("recordings")));
    let files =
        Vec::from_iter(files.filter(|file| file.extension().is_some_and(|it| it == "jsonl")));
    assert!(files.len() >= 10, "{files:?}");
    for file in files {
        let report = check(&[(file.to_string_lossy(), fs::read(&file).unwrap())]);
        // This scenario restarts a node from a disk without the entries that it has acknowledged.
        let loses_data = file.to_string_lossy().contains("every-verb");
        let expected = loses_data.then_some((Rule::PersistBeforeSend, 252));
        assert_eq!(broken(&report), expected.as_slice(), "{report}");
        assert!(report.has_checked(), "{report}");
    }
}
