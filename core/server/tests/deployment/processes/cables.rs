//! Pulls the network cable of a leader whose witness is on a serial link.
//!
//! Each server is a process in a network namespace of its own. The switch is a bridge in a third namespace.

use std::path::PathBuf;
use std::process::{Command, exit};
use std::sync::{Arc, Mutex};
use std::time::Instant;

use raftbare_kit::process::{Process, child_settings, stdin_lines, this_test};
use raftbare_kit::wait::blocking;
use raftbare_server::Service;
use raftbare_service::witness::Engine;

use super::Numbers;
use super::board::port;

/// A server's node ID, data directory and serial port.
type Settings = (u64, PathBuf, String);

/// Starts at the first line. Answers each further line with the leader if the cluster is healthy or a write has succeeded.
#[tokio::main]
async fn run_server((id, directory, device): Settings) {
    let mut input = stdin_lines();
    println!("in its namespace");
    input.recv().await;
    let builder = Service::<Numbers>::builder(id, directory);
    let builder = builder.first_nodes([1, 2].map(|id| (id, format!("192.0.2.{id}:7100"))));
    let node = builder
        .allow_bootstrap(true)
        .trusted_network(true)
        .witness(3, device)
        .start()
        .await
        .unwrap();
    while let Some(line) = input.recv().await {
        let has_written = line == "write" && node.write(id).await.is_ok();
        let status = node.status();
        let is_healthy = status.problems.is_empty()
            && status.members.iter().filter(|it| it.is_voter).count() == 3;
        println!(
            "{}",
            status
                .leader
                .filter(|_| has_written || is_healthy)
                .unwrap_or(0)
        );
    }
    exit(0);
}

/// Returns a command that runs in the namespaces of this process.
fn inside(process: &Process) -> Command {
    let mut command = Command::new("nsenter");
    command.args([
        "--user",
        "--net",
        "--preserve-credentials",
        "--target",
        &process.pid().to_string(),
    ]);
    command
}

#[track_caller]
fn ip(process: &Process, arguments: &str) {
    let output = inside(process)
        .arg("ip")
        .args(arguments.split(' '))
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
}

fn ask(server: &mut Process, line: &str) -> usize {
    server.send_line(line);
    server.read_line().parse().unwrap()
}

#[test]
fn the_follower_takes_over_when_the_cable_of_the_leader_is_pulled() {
    if let Some(settings) = child_settings() {
        run_server(settings);
    }
    let isolated = |script| {
        let mut command = Command::new("unshare");
        command.args(["--map-root-user", "--net", "sh", "-c", script]);
        command
    };
    let probe = isolated("ip link add type bridge && ip link add type veth").status();
    if !probe.is_ok_and(|it| it.success()) {
        return raftbare_kit::skip(
            "the test of a pulled cable needs user namespaces, `unshare` and `ip`",
        );
    }
    let mut switch = Process::start(&mut isolated(
        "ip link add switch up type bridge && echo up && exec cat",
    ));
    switch.read_line();
    let (board, started) = (Arc::new(Mutex::new(Engine::restart(None))), Instant::now());
    let ports = [(); 2].map(|()| port(board.clone(), started));
    let directory = tempfile::tempdir().unwrap();
    let mut servers = [1, 2].map(|id| {
        let settings = (
            id,
            directory.path().join(id.to_string()),
            &ports[id - 1].path,
        );
        let test = this_test(
            "processes::cables::the_follower_takes_over_when_the_cable_of_the_leader_is_pulled",
            &settings,
        );
        let mut command = inside(&switch);
        command
            .args(["unshare", "--net"])
            .arg(test.get_program())
            .args(test.get_args());
        let mut server =
            Process::start(command.envs(test.get_envs().map(|it| (it.0, it.1.unwrap()))));
        server.read_line();
        ip(
            &switch,
            &format!(
                "link add port{id} up master switch type veth peer name eth0 netns {}",
                server.pid()
            ),
        );
        ip(&server, &format!("address add 192.0.2.{id}/24 dev eth0"));
        ip(&server, "link set eth0 up");
        server.send_line("start");
        server
    });
    // On a busy machine, the witness can come into use just before the cable is pulled. Then the leader rightly stays.
    blocking("each server has given way", {
        let mut has_taken_over = [false; 2];
        move || {
            let leaders = servers.each_mut().map(|it| ask(it, "status"));
            let leader = Some(leaders[0]).filter(|it| *it != 0 && *it == leaders[1])?;
            let other = 3 - leader;
            ip(&switch, &format!("link set port{leader} down"));
            has_taken_over[other - 1] |= ask(&mut servers[other - 1], "write") == other;
            ip(&switch, &format!("link set port{leader} up"));
            (has_taken_over == [true; 2]).then_some(())
        }
    });
}
