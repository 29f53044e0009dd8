//! `cargo xtask paper`: the first test for a newcomer. It needs only Rust, and summarizes what was tested.

use crate::util::process::{cargo, run_and_read};
use anyhow::{Result, ensure};
use std::collections::BTreeMap;

pub(crate) fn run() -> Result<()> {
    // These tests are short, so optimising them would take longer than it saves.
    let arguments = "test --locked --profile dev -p raftbare-tests --test paper";
    let output = run_and_read(cargo().args(arguments.split(' ')))?;
    let topics = topics(&output);
    ensure!(!topics.is_empty(), "no test has run");
    for (topic, count) in &topics {
        println!("{count:>4}  {}", topic.replace('_', " "));
    }
    println!(
        "\nThe core keeps the rules of the Raft paper and its extensions in all {} tests of tests/paper.\n\
         `cargo xtask test` also tests simulated clusters, servers, boards and browsers.",
        topics.values().sum::<usize>()
    );
    Ok(())
}

/// Counts the tests that have passed, by their modules.
fn topics(output: &str) -> BTreeMap<&str, usize> {
    let mut topics = BTreeMap::new();
    let passed = output
        .lines()
        .filter_map(|line| line.strip_prefix("test ")?.strip_suffix(" ... ok"));
    for name in passed {
        *topics
            .entry(name.split_once("::").map_or(name, |it| it.0))
            .or_default() += 1;
    }
    topics
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_tests_that_have_passed_count() {
        let output = "test a::x ... ok\ntest a::y ... ok\ntest b::x ... FAILED\ntest result: ok\n";
        assert_eq!(super::topics(output), [("a", 2)].into());
    }
}
