//! Scripts rely on these: flags, exit codes, and values on standard output. Messages may change.

use std::collections::BTreeSet;
use std::net::TcpListener;
use std::process::{Command, Output};

use raftbare::NodeId;
use raftbare_kit::{kv, ports};
use raftbare_kv::store::{self, Form};

use crate::nodes::Nodes;
use crate::programs::Program::{self, Adapted, Latest, Released, Today};
use crate::programs::built;

/// Every command of the released program with all of its flags.
const COMMANDS: [&str; 11] = [
    "cluster --dir x --port 0 --seconds 1 --kill-every 1 --record --log off",
    "serve --id 1 --peers 1=h:1 --dir x --found 1,2 --snapshot-after 1 --no-sync --stop-with-stdin --record --log error",
    "get key --peers 1=h:1,2=h:2 --log warn",
    "put key value --peers 1=h:1 --log info",
    "delete key --peers 1=h:1 --log debug",
    "cas key value --expect value --peers 1=h:1 --log off",
    "add-node 2=h:2 --peers 1=h:1 --log off",
    "remove-node 2 --peers 1=h:1 --log off",
    "transfer 2 --peers 1=h:1 --log off",
    "status --peers 1=h:1 --log off",
    "bench --seconds 1 --log off",
];

/// Arguments after `--help` are not parsed; those before it must be right.
fn is_taken(program: Program, line: &str) -> bool {
    let words: Vec<_> = line.split(' ').chain(["--help"]).collect();
    program.run(&words).status.success()
}

fn help(program: Program, command: &[&str]) -> String {
    let output = program.run(&[&["help"], command].concat());
    String::from_utf8(output.stdout).unwrap()
}

fn commands(program: Program) -> Vec<String> {
    let help = help(program, &[]);
    let lines = help.lines().skip_while(|line| *line != "Commands:").skip(1);
    let names = lines.map_while(|line| line.split_whitespace().next());
    names.map(str::to_owned).collect()
}

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn every_released_flag_is_taken() {
    assert!(!is_taken(Today, "status --no-such-flag"));
    assert!(!is_taken(Today, "cluster --port many"));
    for line in COMMANDS {
        assert!(is_taken(Released, line), "{line}");
        assert!(is_taken(Today, line), "{line}");
        let command = line.split(' ').next().unwrap();
        let (released, today) = (help(Released, &[command]), help(Today, &[command]));
        for flag in released
            .split_whitespace()
            .filter(|word| word.starts_with("--"))
        {
            assert!(
                line.contains(flag) || flag == "--help",
                "{command}: {flag} is not tried"
            );
        }
        for default in released.split("[default: ").skip(1) {
            let default = default.split(']').next().unwrap();
            let is_value = !default.contains(' ');
            assert!(!is_value || today.contains(default), "{command}: {default}");
        }
    }
    let mut untried = commands(Released);
    untried.retain(|name| !COMMANDS.iter().any(|line| line.starts_with(name)));
    assert_eq!(untried, ["help"]);
}

/// The commands of 0.1.4 and the witness program have too many flags to try each, so this compares their help texts.
#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn every_flag_of_the_latest_release_is_offered() {
    let expect_all = |released: &str, today: &str| {
        let flags = |help: &str| -> BTreeSet<String> {
            let lines = help.lines().map(str::trim_start);
            let options = lines.filter(|line| line.starts_with('-'));
            let flags = options.filter_map(|line| line.split(' ').find(|it| it.starts_with("--")));
            flags.map(str::to_owned).collect()
        };
        assert!(flags(released).len() > 1, "{released}");
        assert!(
            flags(released).is_subset(&flags(today)),
            "{released}\n{today}"
        );
    };
    for name in commands(Latest).iter().filter(|name| *name != "help") {
        expect_all(&help(Latest, &[name]), &help(Today, &[name]));
    }
    let [released, today] = ["0_1_4", "TODAY"].map(|version| {
        let mut witness = Command::new(built(&format!("RAFTBARE_WITNESS_{version}")));
        String::from_utf8(witness.arg("--help").output().unwrap().stdout).unwrap()
    });
    expect_all(&released, &today);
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
        for program in [Released, Latest, Today] {
            let status = program.run(&arguments).status;
            assert_eq!(status.code(), Some(code), "{program:?}: {arguments:?}");
        }
    }
}

/// It would take a node without its file for a new one, which has never voted.
#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn a_released_server_refuses_the_log_of_todays() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("node-1.redb");
    drop(store::open(&file, NodeId::new(1), Form::Log, true).unwrap());
    let before = std::fs::read(&file).unwrap();
    let peers = format!("1={}", ports::address());
    let directory = dir.path().to_str().unwrap();
    let serve = ["serve", "--id", "1", "--dir", directory, "--peers", &peers];
    assert_eq!(Released.run(&serve).status.code(), Some(3));
    assert_eq!(std::fs::read(&file).unwrap(), before);
}

#[tokio::test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
async fn clients_understand_the_servers_of_other_versions() {
    for (client, server) in [
        (Released, Today),
        (Today, Released),
        (Released, Adapted),
        (Latest, Today),
        (Today, Latest),
    ] {
        let nodes = Nodes::start(&[server, server]);
        nodes.hand_over_to(1).await;
        if [Latest, Today].contains(&server) {
            nodes.expect_new_format().await;
        }
        let peers = kv::peers(&nodes.processes.addresses);
        let run = |line: &str| {
            let words = line.split(' ').chain(["--peers", &peers]);
            let Output { status, stdout, .. } = client.run(&words.collect::<Vec<_>>());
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
}
