//! A binary on `cli::Serve`: its signals, its log and its exit codes.

use std::net::TcpListener;
use std::process::{self, Command, ExitCode};
use std::{fs, io, iter};

use clap::Parser;
use raftbare_kit::process::{Process, Signal, child_settings, stdin_lines, this_test};
use raftbare_kit::{Processes, http, ports, wait};
use raftbare_server::{Builder, cli, ctl};

use super::{FORGERY, Numbers, POISON};

#[derive(Parser)]
enum Cli {
    Serve {
        #[command(flatten)]
        node: cli::Serve,
    },
    #[command(flatten)]
    Admin(ctl::Command),
}

/// The application obeys the lines of standard input, and prints a line for each.
fn serve(node: cli::Serve) -> ExitCode {
    let configure = |it: Builder<Numbers>| it.timeout(wait::TIMEOUT);
    node.run(configure, async |numbers, shutdown| {
        let mut input = stdin_lines();
        while let Some(line) = input.recv().await {
            match line.as_str() {
                "write" => println!("{:?}", numbers.write(1).await),
                "poison" => println!("{}", numbers.write(POISON).await.is_ok()),
                "log" => {
                    (0..20_000).for_each(|_| tracing::info!("filler"));
                    println!("logged");
                }
                "drain" => {
                    let requested = shutdown.requested();
                    println!("waiting");
                    requested.await;
                }
                "hang" => {
                    let hang = |_: &Numbers| {
                        println!("hanging");
                        std::thread::sleep(wait::TIMEOUT);
                    };
                    numbers.read(hang).await?;
                }
                "quote" => {
                    tracing::warn!(field = %FORGERY, "message {FORGERY}");
                    return Err(FORGERY.into());
                }
                "return" => return Ok(()),
                "fail" => return Err("no licence".into()),
                _ => panic!("no such order"),
            }
        }
        Err("the test has ended".into())
    })
}

/// Returns the command that runs the binary on this host.
pub(crate) fn binary(hosts: &Processes, host: u64, arguments: &str) -> Command {
    let mut command = this_test("processes::cli::a_leader_hands_over_at_sigterm", &arguments);
    let peers = hosts.addresses.values().map(|it| format!("{it}, "));
    command.env("RAFTBARE_PEERS", String::from_iter(peers));
    command.env("RAFTBARE_ADDRESS", &hosts.addresses[&host]);
    command.env("RAFTBARE_DATA_DIR", hosts.data_dir(host));
    command
        .env("RAFTBARE_ALLOW_BOOTSTRAP", "true")
        .env("RAFTBARE_LISTEN", "")
        .env(
            "RAFTBARE_ELECTION_TIMEOUT",
            ["", " 500\r"][host as usize / 3],
        )
        .env("RUST_BACKTRACE", "0");
    command
}

fn start(hosts: &Processes, host: u64) -> Process {
    Process::start(&mut binary(hosts, host, "serve"))
}

/// Returns the exit code of a command, and all that it has printed.
pub(crate) fn run(hosts: &Processes, host: u64, arguments: &str) -> (i32, String) {
    let mut process = Process::start(&mut binary(hosts, host, arguments));
    let code = process.wait().code().unwrap();
    let output = String::from_iter(iter::from_fn(|| process.next_line()));
    (code, output + &process.log())
}

pub(crate) fn ask(node: &mut Process, order: &str) -> String {
    node.send_line(order);
    node.read_line()
}

#[track_caller]
fn assert_exits(mut node: Process, code: i32, text: &str) {
    assert_eq!(node.wait().code(), Some(code));
    assert!(node.log().contains(text), "{text}");
}

#[test]
fn a_leader_hands_over_at_sigterm() {
    if let Some(arguments) = child_settings::<String>() {
        let code = match Cli::parse_from(["numbers"].into_iter().chain(arguments.split(' '))) {
            Cli::Serve { node } => serve(node),
            Cli::Admin(command) => command.run_for::<Numbers>(),
        };
        process::exit(
            (0..=5)
                .find(|it| code == ExitCode::from(*it))
                .unwrap()
                .into(),
        );
    }
    let hosts = Processes::new(3);
    let mut nodes = [1, 2, 3].map(|host| start(&hosts, host));
    // A rolling restart reaches the leader, even if a busy machine causes an election meanwhile.
    let (mut turns, mut writes) = ((0..3).cycle(), 0..);
    wait::blocking("a leader has handed over", || {
        for (node, place) in nodes.iter_mut().zip(&mut writes) {
            assert_eq!(ask(node, "write"), format!("Ok({place})"));
        }
        if nodes
            .iter()
            .any(|it| it.log().contains("handed over, because it was shut down"))
        {
            return Some(());
        }
        let turn = turns.next()?;
        nodes[turn].signal(Signal::TERM);
        assert!(nodes[turn].wait().success());
        nodes[turn] = start(&hosts, turn as u64 + 1);
        None
    });
}

#[test]
fn an_application_can_finish_its_requests() {
    let hosts = Processes::new(1);
    let mut node = start(&hosts, 1);
    assert_eq!(ask(&mut node, "drain"), "waiting");
    node.signal(Signal::TERM);
    node.wait_for_log("shutting down");
    assert_eq!(ask(&mut node, "write"), "Ok(0)");
    node.send_line("return");
    assert_exits(node, 0, "shut down");
}

#[tokio::test]
async fn a_draining_node_is_live_but_not_ready() {
    let hosts = Processes::new(1);
    let probes = ports::address();
    let mut node = Process::start(binary(&hosts, 1, "serve").env("RAFTBARE_HTTP", &probes));
    assert_eq!(ask(&mut node, "drain"), "waiting");
    let is_ready = async || (http::get(&probes, "/readyz").await.code == 200).then_some(());
    wait::until_some("the node is ready", is_ready).await;
    node.signal(Signal::TERM);
    node.wait_for_log("shutting down");
    let ready = http::get(&probes, "/readyz").await;
    assert_eq!(
        (ready.code, &*ready.body),
        (503, "the node is shutting down")
    );
    assert_eq!(http::get(&probes, "/livez").await.code, 200);
    let (code, output) = run(&hosts, 1, "status");
    assert_eq!(code, 5, "{output}");
}

#[test]
fn a_second_signal_ends_a_node_that_hangs() {
    let hosts = Processes::new(1);
    let mut node = start(&hosts, 1);
    assert_eq!(ask(&mut node, "hang"), "hanging");
    node.wait_for_log("node 1 hangs");
    let (code, output) = run(&hosts, 1, "skip 3");
    assert!(
        code == 1 && output.contains("node 1 hangs") && output.contains("doctor"),
        "{output}"
    );
    node.signal(Signal::TERM);
    node.wait_for_log("shutting down");
    node.signal(Signal::INT);
    assert_exits(node, 1, "a second signal");
}

#[test]
fn a_full_log_pipe_blocks_neither_the_node_nor_its_exit() {
    let (hosts, (_unread, pipe)) = (Processes::new(1), io::pipe().unwrap());
    let mut node = Process::start_with(&mut binary(&hosts, 1, "serve"), |it| it.stderr(pipe));
    assert_eq!(ask(&mut node, "write"), "Ok(0)");
    assert_eq!(ask(&mut node, "log"), "logged");
    assert_eq!(ask(&mut node, "poison"), "false");
    assert_eq!(ask(&mut node, "write"), "Ok(1)");
    node.signal(Signal::TERM);
    assert!(node.wait().success());
}

#[test]
fn a_waiting_node_says_why_and_can_be_stopped() {
    let hosts = Processes::new(2);
    let mut node = start(&hosts, 1);
    node.wait_for_log("waits for all listed peers");
    for (command, expected) in [("status", 5), ("remove 2", 1)] {
        let (code, output) = run(&hosts, 1, command);
        assert!(
            code == expected && output.contains("waits for all"),
            "{output}"
        );
    }
    // The node waits for a restore, so it must not count as running.
    let (_, output) = run(&hosts, 1, "restore missing.backup");
    assert!(output.contains("missing.backup"), "{output}");
    node.signal(Signal::TERM);
    assert_exits(node, 0, "during the start");
}

#[test]
fn the_exit_code_says_whether_a_restart_can_help() {
    let hosts = Processes::new(1);
    let fails = |arguments, code, text| {
        assert_exits(
            Process::start(&mut binary(&hosts, 1, arguments)),
            code,
            text,
        );
    };
    fails("serve --peers 127.0.0.1:1, 127.0.0.1", 2, "has no port");
    fails("serve --remote-admin --log-level=off", 2, "needs --tls-ca");
    fails(
        "serve --election-timeout 399",
        2,
        "--election-timeout is 399 ms",
    );
    fails(
        "serve --election-timeout=4001ms",
        2,
        "must be 400 to 4000 ms",
    );
    fails(
        "serve --election-timeout 1.5s",
        2,
        "milliseconds, such as 1500",
    );
    fails("serve --json-api 7110", 2, "--json-api needs HOST:PORT");
    assert!(!hosts.data_dir(1).exists());
    let everywhere = format!("serve --listen 0.0.0.0:{}", ports::port());
    fails(&everywhere, 2, "--tls-key, or set --trusted-network");
    fails(
        "serve --listen http://127.0.0.1:1",
        2,
        "--listen needs HOST",
    );
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let listen = format!("serve --listen {}", taken.local_addr().unwrap());
    fails(&listen, 1, "in use");
    for (order, text) in [("fail", "failed: no licence"), ("panic", "panicked at")] {
        let mut node = start(&hosts, 1);
        node.send_line(order);
        assert_exits(node, 1, text);
    }
    fs::write(hosts.data_dir(1).join("store/service"), "other").unwrap();
    fails("serve", 3, "\"other\"");
    fails("recover", 3, "\"other\"");
}

#[test]
fn the_text_of_a_client_stays_text_in_the_log() {
    let hosts = Processes::new(1);
    let mut node = start(&hosts, 1);
    assert_eq!(ask(&mut node, "poison"), "false");
    node.send_line("quote");
    node.wait();
    let log = node.log();
    assert!(
        !log.contains(['\x1b', '\r', '\u{2028}']) && !log.contains("\nforged"),
        "{log:?}"
    );
    for source in ["panicked at", "field=", "error: "] {
        let is_escaped = |it: &str| it.contains(source) && it.contains(r"\r\nforged");
        assert!(log.lines().any(is_escaped), "{source}: {log}");
    }
}

#[test]
fn the_debug_log_has_the_content_of_a_poison_command() {
    let hosts = Processes::new(1);
    let mut node = Process::start(&mut binary(&hosts, 1, "serve --log-level debug"));
    assert_eq!(ask(&mut node, "poison"), "false");
    node.wait_for_log(&format!("command={POISON}"));
}

#[test]
fn an_empty_log_level_is_the_default_but_an_empty_switch_is_an_error() {
    let hosts = Processes::new(1);
    let with_empty = |name| Process::start(binary(&hosts, 1, "serve").env(name, ""));
    for name in [
        "RAFTBARE_TLS_CA",
        "RAFTBARE_WITNESS",
        "RAFTBARE_HOLD_UPGRADES",
        "RAFTBARE_ALLOW_BOOTSTRAP",
    ] {
        assert_exits(with_empty(name), 2, "error: ");
    }
    let mut node = with_empty("RAFTBARE_LOG_LEVEL");
    node.send_line("fail");
    assert_exits(node, 1, "listens");
}

#[test]
fn sighup_does_not_end_a_node() {
    let hosts = Processes::new(1);
    let mut node = start(&hosts, 1);
    assert_eq!(ask(&mut node, "write"), "Ok(0)");
    node.signal(Signal::HUP);
    assert_eq!(ask(&mut node, "write"), "Ok(1)");
    node.signal(Signal::TERM);
    assert_exits(node, 0, "shut down");
}

#[test]
fn an_unknown_variable_is_named_with_the_nearest_known_one() {
    let hosts = Processes::new(1);
    let mut command = binary(&hosts, 1, "serve");
    let harmless = [
        ("RAFTBARE_SERVICE", "numbers"),
        ("RAFTBARE_SERVICE_HOST", "127.0.0.1"),
        ("RAFTBARE_API_SERVICE_PORT_HTTP", "80"),
        ("RAFTBARE_API_PORT", "tcp://127.0.0.1:80"),
        ("RAFTBARE_PORT_80_TCP_PROTO", "tcp"),
        ("RAFTBARE_SEED", "1"),
    ];
    command.envs(harmless).env("RAFTBARE_HOLD_UPGRADE", "true");
    let mut node = Process::start(command.env("raftbare_allow_boostrap", "false"));
    node.wait_for_log("listens");
    let log = node.log();
    let warning = |name: &str| log.lines().find(|it| it.contains(&format!("{name:?}")));
    for (name, nearest) in [
        ("RAFTBARE_HOLD_UPGRADE", "RAFTBARE_HOLD_UPGRADES"),
        ("raftbare_allow_boostrap", "RAFTBARE_ALLOW_BOOTSTRAP"),
    ] {
        let names_nearest = |it: &str| it.contains("WARN") && it.ends_with(nearest);
        assert!(warning(name).is_some_and(names_nearest), "{log}");
    }
    for name in harmless.iter().map(|it| it.0).chain(["RAFTBARE_PEERS"]) {
        assert_eq!(warning(name), None);
    }
}

#[test]
fn a_windows_line_end_starts_no_empty_node() {
    let hosts = Processes::new(1);
    let data_dir = hosts.dir().join("data\r");
    let mut command = binary(&hosts, 1, "serve");
    command.env("RAFTBARE_DATA_DIR", &data_dir);
    command.env("RAFTBARE_ALLOW_BOOTSTRAP", "true\r");
    command.env("RAFTBARE_LOG_LEVEL", "info\r");
    assert_exits(Process::start(&mut command), 2, "data\\r\" ends in a line");
    assert!(!data_dir.exists());
    let mut spaced = binary(&hosts, 1, "serve");
    spaced.env("RAFTBARE_DATA_DIR", hosts.dir().join("data "));
    assert_exits(Process::start(&mut spaced), 2, "or a space");
    // A release may have put the data there.
    fs::create_dir(&data_dir).unwrap();
    assert_eq!(ask(&mut Process::start(&mut command), "write"), "Ok(0)");
}

#[test]
fn wait_names_a_halt() {
    let hosts = Processes::new(3);
    let mut nodes = [1, 2, 3].map(|host| start(&hosts, host));
    for node in &mut nodes {
        assert!(ask(node, "write").starts_with("Ok"));
    }
    // The cluster skips no command while a member is down.
    nodes[2].kill();
    nodes[0].send_line("poison");
    nodes[0].wait_for_log("command_panicked");
    let (code, output) = run(&hosts, 1, "wait --timeout 6");
    assert!(
        code == 1 && output.contains("it has halted apply"),
        "{output}"
    );
}
