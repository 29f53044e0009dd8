//! Scripts rely on these: flags, exit codes, and values on standard output. Messages may change.

use std::collections::BTreeSet;
use std::net::TcpListener;
use std::process::{Command, Output, Stdio};

use raftbare_kit::{kv, ports};

use crate::nodes::Nodes;
use crate::versions::BOTH_ORDERS;
use crate::versions::Version::{self, Released, Today};

fn commands_in(help: &str) -> Vec<String> {
    let lines = help.lines().skip_while(|line| *line != "Commands:").skip(1);
    let names = lines.map_while(|line| line.split_whitespace().next());
    names.map(str::to_owned).collect()
}

/// These binaries have too many flags to try each, so this compares their help texts.
#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn every_released_flag_is_offered_or_listed_as_a_break() {
    for name in ["KV", "WITNESS", "CTL"] {
        expect_flags(name, &[]);
        let commands = commands_in(&help_of(name, Released, &[]));
        assert_eq!(commands.is_empty(), name == "WITNESS");
        for command in commands.iter().filter(|command| *command != "help") {
            expect_flags(name, &[command]);
        }
    }
}

fn help_of(name: &str, version: Version, command: &[&str]) -> String {
    let mut program = Command::new(version.program(name));
    let output = program.args(command).arg("--help").output().unwrap();
    String::from_utf8(output.stdout).unwrap()
}

fn expect_flags(name: &str, command: &[&str]) {
    let flags = |help: &str| -> BTreeSet<String> {
        let lines = help.lines().map(str::trim_start);
        let options = lines.filter(|line| line.starts_with('-'));
        let flags = options.filter_map(|line| line.split(' ').find(|word| word.starts_with("--")));
        flags.map(str::to_owned).collect()
    };
    let [released, today] =
        [Released, Today].map(|version| flags(&help_of(name, version, command)));
    assert!(released.len() > 1, "{released:?}");
    for flag in released.difference(&today) {
        let is_listed = breaking_changes().contains(&format!("`{flag}`"));
        assert!(is_listed, "{name} {command:?} has lost {flag}");
    }
}

/// The section "Breaking" of the next release.
fn breaking_changes() -> &'static str {
    let changelog = include_str!("../../../../core/CHANGELOG.md");
    let next_release = changelog.split("\n## ").nth(1).unwrap();
    let mut sections = next_release.split("\n### ");
    let section = sections.find(|section| section.starts_with("Breaking\n"));
    section.unwrap_or_default()
}

/// Runs the key-value server's binary until it exits.
pub(crate) fn run_kv(version: Version, arguments: &[&str]) -> Output {
    let mut command = Command::new(version.program("KV"));
    let output = command.args(arguments).stdin(Stdio::null()).output();
    output.expect("the program starts")
}

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn exit_codes_are_the_released_ones() {
    let dir = tempfile::tempdir().unwrap();
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let taken = format!("1={}", taken.local_addr().unwrap());
    let free = format!("1={}", ports::address());
    let directory = dir.path().to_str().unwrap();
    std::fs::write(dir.path().join("node-1.redb"), "no store").unwrap();
    let status = |peers| vec!["status", "--peers", peers];
    let serve = |peers| vec!["serve", "--id", "1", "--dir", directory, "--peers", peers];
    for (arguments, code) in [
        (vec!["--help"], 0),
        (status(&free), 1),
        (serve(&taken), 1),
        (status("1"), 2),
        (serve("2=127.0.0.1:1"), 2),
        (serve(&free), 3),
    ] {
        for version in [Released, Today] {
            let status = run_kv(version, &arguments).status;
            assert_eq!(status.code(), Some(code), "{version:?}: {arguments:?}");
        }
    }
}

#[tokio::test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
async fn clients_understand_the_servers_of_other_versions() {
    for (client, server) in BOTH_ORDERS {
        use_as_client(client, server).await;
    }
}

/// Runs the commands of a client on two servers.
async fn use_as_client(client: Version, server: Version) {
    let nodes = Nodes::start(&[server, server]);
    nodes.hand_over_to(1).await;
    nodes.expect_new_format().await;
    let peers = kv::peers(&nodes.processes.addresses);
    let run = |line: &str| {
        let words = line.split(' ').chain(["--peers", &peers]);
        let Output { status, stdout, .. } = run_kv(client, &words.collect::<Vec<_>>());
        let text = String::from_utf8(stdout).unwrap();
        (status.code(), text.trim().to_owned())
    };
    let code = |line: &str| run(line).0;
    assert_eq!(code("put color red"), Some(0), "{client:?}, {server:?}");
    assert_eq!(code("cas color blue --expect red"), Some(0));
    assert_eq!(code("cas color green --expect red"), Some(1));
    assert_eq!(code("transfer 2"), Some(0));
    assert_eq!(code("transfer 9"), Some(1));
    assert_eq!(run("get color"), (Some(0), "blue".into()));
    let second = format!("2={}", nodes.processes.addresses[&2]);
    assert_eq!(code("remove-node 2"), Some(0));
    assert_eq!(code(&format!("add-node {second}")), Some(0));
    assert_eq!(code("status"), Some(0));
    assert_eq!(code("delete color"), Some(0));
    assert_eq!(run("get color"), (Some(1), String::new()));
}
