//! Executes the commands that `raftbare-ctl doctor` prints for the key-value server.

use std::process::{self, Command, ExitCode};
use std::{fs, iter};

use clap::Parser;
use raftbare_kit::process::{child_settings, this_test};
use raftbare_kit::{Process, Processes, wait};
use raftbare_server::ctl;

use crate::KV;
use crate::harness::Nodes;

/// The `main` of `raftbare-ctl`, whose binary belongs to another package.
#[derive(Parser)]
struct Ctl {
    #[command(subcommand)]
    command: ctl::Command,
}

/// Returns the command that a shell would run for this line, in the data directory of the nodes.
fn command(nodes: &Nodes, line: &str) -> Command {
    let split = Command::new("sh")
        .args(["-c", &format!("printf '%s\\n' {line}")])
        .output();
    let words = String::from_utf8(split.unwrap().stdout).unwrap();
    let words = Vec::from_iter(words.lines());
    let mut command = match words[0] {
        "raftbare-ctl" => this_test("doctor::a_lost_node_is_replaced_as_printed", &words),
        "raftbare-kv" => {
            let mut command = Command::new(KV);
            command.args(&words[1..]);
            command
        }
        other => panic!("there is no program {other}"),
    };
    command.current_dir(&nodes.dir);
    command
}

/// Returns all that a command line prints, as the error if it fails.
fn run(nodes: &Nodes, line: &str) -> Result<String, String> {
    let mut process = Process::start(&mut command(nodes, line));
    let status = process.wait();
    let output = Vec::from_iter(iter::from_fn(|| process.next_line())).join("\n") + &process.log();
    println!("$ {line}\n{output}");
    if status.success() {
        Ok(output)
    } else {
        Err(output)
    }
}

/// Repeats the doctor until it prints `text`. Returns the command lines that it has printed.
fn doctor(nodes: &Nodes, text: &str) -> Vec<String> {
    let output = wait::blocking(text, || {
        let (Ok(output) | Err(output)) = run(nodes, "raftbare-ctl doctor --data-dir .");
        output.contains(text).then_some(output)
    });
    let lines = output.lines().filter_map(|it| it.strip_prefix("       "));
    lines.map(|it| it.replace("NEW_ID", "4")).collect()
}

#[test]
fn a_lost_node_is_replaced_as_printed() {
    if let Some(words) = child_settings::<Vec<String>>() {
        let code = Ctl::parse_from(words).command.run();
        process::exit((code != ExitCode::SUCCESS).into());
    }
    let mut nodes = Nodes::running(3);
    nodes[3].kill();
    let [remove, serve, add] = doctor(&nodes, "remove 3").try_into().unwrap();
    run(&nodes, &remove).unwrap();
    let mut serve = command(&nodes, &serve);
    Processes::start(&mut nodes, 4, &mut serve);
    run(&nodes, &add).unwrap();
    doctor(&nodes, "is healthy");
    nodes.until(&["status"], "voters [1, 2, 4]");
}

#[test]
fn a_survivor_is_recovered_as_printed() {
    let mut nodes = Nodes::running(3);
    (1..=2).for_each(|id| nodes[id].kill());
    let machine = format!("On the machine of {}", nodes.addresses[&3]);
    let [recover] = doctor(&nodes, &machine).try_into().unwrap();
    nodes[3].kill();
    let refusal = run(&nodes, "raftbare-ctl recover --data-dir .").unwrap_err();
    assert!(refusal.contains("`raftbare-kv recover`"), "{refusal}");
    let refusal = run(&nodes, &recover).unwrap_err();
    assert!(refusal.contains("Nothing has changed"), "{refusal}");
    run(&nodes, &format!("{recover} --accept-data-loss")).unwrap();
    nodes.start(3, &[]);
    assert_eq!(nodes.run(&["get", "color"]), "red");
    doctor(&nodes, "is healthy");
}

#[test]
fn a_backup_is_restored_as_printed() {
    let mut nodes = Nodes::new(2);
    nodes.run(&["put", "color", "red"]);
    run(&nodes, "raftbare-ctl backup BACKUP_FILE --data-dir .").unwrap();
    let warning = run(&nodes, "raftbare-ctl restore BACKUP_FILE --data-dir new").unwrap_err();
    assert!(warning.contains("`raftbare-kv restore`"), "{warning}");
    nodes.stop(1);
    let backup = nodes.dir.join("BACKUP_FILE");
    nodes.replace_dir();
    fs::rename(backup, nodes.dir.join("BACKUP_FILE")).unwrap();
    nodes.start(1, &[]);
    doctor(&nodes, "needs `raftbare-kv add-node`");
    let restore = doctor(&nodes, "restore BACKUP_FILE").pop().unwrap();
    nodes.stop(1);
    run(&nodes, &format!("{restore} --accept-data-loss")).unwrap();
    nodes.dir.push("NEW_DATA_DIR");
    nodes.start(1, &[]);
    assert_eq!(nodes.run(&["get", "color"]), "red");
}

#[test]
fn a_node_of_a_second_cluster_rejoins_as_printed() {
    let mut nodes = Nodes::running(3);
    run(&nodes, "raftbare-kv backup file --data-dir .").unwrap();
    run(
        &nodes,
        "raftbare-kv restore file --data-dir second --accept-data-loss",
    )
    .unwrap();
    nodes.stop(1);
    nodes.dir.push("second");
    nodes.start(1, &[]);
    nodes.dir.pop();
    let mut commands = doctor(&nodes, "more than one cluster");
    commands.retain(|it| it.contains(&format!("4={}", nodes.addresses[&1])));
    let [serve, add] = commands.try_into().unwrap();
    nodes.stop(1);
    let mut serve = command(&nodes, &serve);
    Processes::start(&mut nodes, 4, &mut serve);
    run(&nodes, &add).unwrap();
    let [remove] = doctor(&nodes, "remove 1").try_into().unwrap();
    run(&nodes, &remove).unwrap();
    doctor(&nodes, "is healthy");
}
