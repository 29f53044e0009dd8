//! Scripts rely on these: flags, exit codes, and values on standard output. Messages may change.

use std::collections::BTreeSet;
use std::fs;
use std::net::TcpListener;
use std::process::{Command, Output};

use raftbare_kit::ports;

use crate::nodes::{End, Nodes, output_of, program};
use crate::session::Session;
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
        let todays = commands_in(&help_of(name, Today, &[]));
        for command in commands.iter().filter(|command| *command != "help") {
            match todays.contains(command) {
                true => expect_flags(name, &[command]),
                false => assert!(is_listed(command), "{name} has lost {command}"),
            }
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
        assert!(is_listed(flag), "{name} {command:?} has lost {flag}");
    }
}

/// Returns whether the section "Breaking" of the next release has this word in backticks.
fn is_listed(word: &str) -> bool {
    let changelog = include_str!("../../../../core/CHANGELOG.md");
    let next_release = changelog.split("\n## ").nth(1).unwrap();
    let mut sections = next_release.split("\n### ");
    let section = sections.find(|section| section.starts_with("Breaking\n"));
    section.is_some_and(|section| section.contains(&format!("`{word}`")))
}

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn exit_codes_are_the_released_ones() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (taken, free) = (listener.local_addr().unwrap(), ports::address());
    for (version, serve, id) in [(Released, "serve --id 1", "1="), (Today, "serve", "")] {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("damaged")).unwrap();
        fs::write(dir.path().join("damaged/node-1.redb"), "no store").unwrap();
        for (line, code) in [
            ("--help".to_owned(), 0),
            (format!("get color --peers {id}{free}"), 1),
            (format!("{serve} --data-dir new --peers {id}{taken}"), 1),
            ("get color --peers 1".to_owned(), 2),
            (format!("{serve} --data-dir new --peers 2={free}"), 2),
            (format!("{serve} --data-dir damaged --peers {id}{free}"), 3),
        ] {
            let output = output_of(program(version, &line).current_dir(&dir));
            let status = output.status.code();
            assert_eq!(status, Some(code), "{version:?}: {line}: {output:?}");
        }
    }
}

#[tokio::test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
async fn the_commands_of_clients_have_the_released_results() {
    let mut nodes = Nodes::released(2).await;
    let released = use_as_client(&nodes, Released);
    nodes.end_all(End::Stopped);
    nodes.start(&[1, 2]);
    nodes.expect_applied(1).await;
    assert_eq!(use_as_client(&nodes, Today), released);

    let refused = output_of(&mut nodes.command(Released, "put late write"));
    assert_eq!(refused.status.code(), Some(1), "{refused:?}");
    assert_eq!(Session::reader(nodes.addresses()).get("late").await, None);
}

/// Runs the commands of a client, and returns what they have written to standard error.
fn use_as_client(nodes: &Nodes, version: Version) -> Vec<String> {
    let run = |(line, code, printed): (&str, i32, &str)| {
        let Output {
            status,
            stdout,
            stderr,
        } = output_of(&mut nodes.command(version, line));
        let [stdout, stderr] = [stdout, stderr].map(|bytes| String::from_utf8(bytes).unwrap());
        let found = (status.code(), &*stdout);
        assert_eq!(
            found,
            (Some(code), printed),
            "{version:?}: {line}: {stderr}"
        );
        stderr
    };
    let commands = [
        ("put color red", 0, ""),
        ("cas color blue --expect red", 0, ""),
        ("cas color green --expect red", 1, ""),
        ("get color", 0, "blue\n"),
        ("delete color", 0, ""),
        ("get color", 1, ""),
        ("cas color green --expect red", 1, ""),
    ];
    commands.map(run).into()
}
