//! `cargo xtask examples`: runs the examples to their end.

use crate::{
    checks::{jobs, shop},
    util::{
        process::{self, root, run_and_read, target_dir},
        workspace,
    },
};
use anyhow::{Context, Result, bail};
use std::{fs, path::Path, process::Command};

/// The beginning of the README's first command.
const RUN: &str = "cargo run -p raftbare-kv -- ";

pub(crate) fn run() -> Result<()> {
    three_nodes(&mut example("three_nodes")?)?;
    counter(&mut example("counter")?)?;
    cluster(&target_dir().join("cluster-example"))?;
    jobs::run()?;
    shop::run(&target_dir().join("shop-example"))?;
    process::run(&mut example("your_integration")?)
}

fn example(name: &str) -> Result<Command> {
    Ok(process::program(workspace::example(name)?))
}

/// Runs the single-threaded example, which must end with three nodes that agree.
pub(crate) fn three_nodes(example: &mut Command) -> Result<()> {
    let output = run_and_read(example)?;
    if !ends_in_agreement(&output) {
        bail!(
            "the last lines of three_nodes are not three nodes, a leader among them, of one value"
        );
    }
    Ok(())
}

/// Returns whether the last three lines show a leader and its followers, all with the same `, value …`.
fn ends_in_agreement(output: &str) -> bool {
    let last: Vec<_> = output.lines().rev().take(3).collect();
    let mut values = last.iter().map(|line| line.rsplit_once(", value "));
    let first = values.next().flatten().map(|(_, value)| value);
    last.len() == 3
        && first.is_some()
        && values.all(|value| value.map(|(_, value)| value) == first)
        && last.iter().filter(|line| line.contains(" leader ")).count() == 1
}

/// Runs the replicated counter, which must end with the same count on three nodes.
pub(crate) fn counter(example: &mut Command) -> Result<()> {
    let stores = target_dir().join("counter-example");
    if stores.exists() {
        fs::remove_dir_all(&stores)?;
    }
    fs::create_dir_all(&stores)?;
    example.current_dir(&stores);
    let output = run_and_read(example.arg("--new"))?;
    let counts: Vec<_> = output
        .lines()
        .filter_map(|line| line.rsplit_once(" counts "))
        .map(|(_, count)| count)
        .collect();
    if counts.len() != 3
        || counts
            .iter()
            .any(|&count| count != counts[0] || count == "0")
    {
        bail!("counter did not print the same count three times: {counts:?}");
    }
    Ok(())
}

/// Runs the README's first command on free ports, and kills its leader repeatedly. Another node must take over each
/// time, and commits must continue.
fn cluster(directory: &Path) -> Result<()> {
    if directory.exists() {
        fs::remove_dir_all(directory)?;
    }
    let readme = fs::read_to_string(root().join("README.md"))?;
    let line = first_command(&readme).context("the README has no first command")?;
    let arguments = line.strip_prefix(RUN).map(str::split_whitespace);
    let mut command = process::program(workspace::kv_server()?);
    command
        .args(arguments.with_context(|| format!("`{line}` does not begin with `{RUN}`"))?)
        .args(["--port", "0", "--seconds", "20"])
        .args(["--kill-every", "4", "--dir"])
        .arg(directory);
    let output = run_and_read(&mut command)?;
    if !shows_new_leaders(&output) {
        bail!("`{line}` does not show a leader, and later another one with more commits");
    }
    Ok(())
}

/// The first line of the first block of commands.
fn first_command(readme: &str) -> Option<&str> {
    readme.split_once("```sh\n")?.1.lines().next()
}

/// Returns whether the output shows a leader, and later a leader with a higher term and more commits.
fn shows_new_leaders(output: &str) -> bool {
    let leader = |line: &str| {
        let columns: Vec<_> = line.split_whitespace().collect();
        let [_, _, "leader", term, commit, ..] = columns[..] else {
            return None;
        };
        Some((term.parse::<u64>().ok()?, commit.parse::<u64>().ok()?))
    };
    let mut leaders = output.lines().filter_map(leader);
    let first = leaders.find(|&(_, commit)| commit > 0);
    first.is_some_and(|(term, commit)| leaders.any(|later| later.0 > term && later.1 > commit))
}

#[cfg(test)]
mod tests {
    use super::{ends_in_agreement, first_command, shows_new_leaders};

    #[test]
    fn three_nodes_must_agree() {
        let nodes = "In the end:\n  1 leader t1, value 7\n  2 follower t1, value 7\n  3 follower t1, value ";
        assert!(ends_in_agreement(&format!("{nodes}7\n")));
        assert!(!ends_in_agreement(&format!("{nodes}8\n")));
        assert!(!ends_in_agreement("  1 leader t1, value 7\n"));
        assert!(!ends_in_agreement(
            &format!("{nodes}7\n").replace("leader", "follower")
        ));
        assert!(!ends_in_agreement("a\nleader\nb\n"));
    }

    #[test]
    fn the_first_command_is_found() {
        let readme = "# a\n\n```sh\ncargo run\n```\n\n```sh\ncargo xtask test\n```\n";
        assert_eq!(first_command(readme), Some("cargo run"));
        assert_eq!(first_command("# a\n"), None);
    }

    #[test]
    fn the_output_must_show_a_new_leader_with_more_commits() {
        let first = "1  70  leader  1  40  0  0\n2  71  follower  1  40  0  0\n";
        let second = "1  -  does not answer\n2  71  leader  2  55  0  0\n";
        assert!(shows_new_leaders(&format!("{first}{second}")));
        assert!(!shows_new_leaders(&format!("{first}{first}")));
        assert!(!shows_new_leaders(&format!("{second}{first}")));
        assert!(!shows_new_leaders(&format!(
            "{first}{}",
            second.replace("55", "40")
        )));
    }
}
