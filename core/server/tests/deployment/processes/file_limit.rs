//! A service in a shell that allows 256 open files, as on macOS.

use std::path::PathBuf;
use std::process::{Command, exit};

use raftbare_kit::process::{Process, child_settings, stdin_lines, this_test};
use raftbare_kit::{Processes, http, ports, wait};
use raftbare_server::{Client, Service};
use tempfile::TempDir;

use super::Numbers;
use super::cli::{ask, binary, run};

#[tokio::main]
async fn run_node((address, directory): (String, PathBuf)) -> ! {
    tracing_subscriber::fmt()
        .with_writer(std::io::stderr)
        .init();
    let builder = Service::<Numbers>::builder(1, directory).first_nodes([(1, address)]);
    let _node = builder.start().await.unwrap();
    println!("started");
    stdin_lines().recv().await;
    exit(0);
}

/// Starts this test again as a node, after `ulimit` with these options. Returns the node and its address.
fn start(test: &str, options: &str, directory: &TempDir) -> (Process, String) {
    let address = ports::address();
    let settings = (&address, directory.path().join("1"));
    let test = this_test(&format!("processes::file_limit::{test}"), &settings);
    let mut node = start_limited(&test, options);
    assert_eq!(node.read_line(), "started");
    (node, address)
}

fn start_limited(test: &Command, options: &str) -> Process {
    let variables = test.get_envs().map(|(name, value)| (name, value.unwrap()));
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("ulimit {options} && exec \"$0\" \"$@\"")]);
    shell.arg(test.get_program()).args(test.get_args());
    Process::start(shell.envs(variables))
}

#[test]
fn a_low_soft_limit_is_raised() {
    if let Some(settings) = child_settings() {
        run_node(settings);
    }
    let directory = tempfile::tempdir().unwrap();
    let (node, address) = start("a_low_soft_limit_is_raised", "-Sn 256", &directory);
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        // Each client keeps its connection.
        let mut clients = Vec::new();
        for _ in 0..100 {
            let client = Client::<Numbers>::open([&address]).await.unwrap();
            let client = client.with_timeout(wait::TIMEOUT);
            assert_eq!(client.read(|it| it.0.len()).await.unwrap(), 0);
            clients.push(client);
        }
    });
    assert!(!node.log().contains("open files"), "{}", node.log());
}

#[test]
fn a_low_hard_limit_is_logged() {
    if let Some(settings) = child_settings() {
        run_node(settings);
    }
    let directory = tempfile::tempdir().unwrap();
    let (mut node, _) = start("a_low_hard_limit_is_logged", "-n 256", &directory);
    node.wait_for_log("256 open files allows only 16 client connections: raise it");
}

#[tokio::test]
async fn a_node_that_turns_clients_away_reports_it() {
    let hosts = Processes::new(1);
    let api = ports::address();
    let mut node = start_limited(
        binary(&hosts, 1, "serve").env("RAFTBARE_JSON_API", &api),
        "-n 256",
    );
    assert_eq!(ask(&mut node, "write"), "Ok(0)");
    let mut clients = Vec::new();
    let mut token = String::new();
    for _ in 0..16 {
        let mut client = http::Connection::open(&api).await;
        token = client.post("/token", "1").await.ok();
        clients.push(client);
    }
    let response = http::post(&api, "/write", "1").await;
    response.assert_fails(503, "not_applied", "too many clients");
    let retry = http::post(&api, &format!("/write?token={token}"), "1").await;
    retry.assert_fails(504, "unknown", "too many clients");
    assert_eq!(clients[0].post("/read", "").await.ok(), "[1]");
    node.wait_for_log("too_many_clients");
    let (code, output) = run(&hosts, 1, "doctor");
    assert!(code == 4 && output.contains("ulimit -n"), "{output}");
}

#[tokio::test]
async fn silent_http_connections_keep_nobody_out() {
    let hosts = Processes::new(1);
    let api = ports::address();
    let probes = ports::address();
    let serve = format!("serve --json-api {api} --http {probes}");
    let mut node = start_limited(&binary(&hosts, 1, &serve), "-n 256");
    assert_eq!(ask(&mut node, "write"), "Ok(0)");
    let mut silent = Vec::new();
    for _ in 0..300 {
        silent.push(http::Connection::open(&api).await);
    }
    // The limit is 16 clients.
    let mut active = Vec::new();
    for _ in 0..12 {
        let mut connection = http::Connection::open(&api).await;
        connection.post("/read", "").await.ok();
        active.push(connection);
    }
    let client = Client::<Numbers>::open([&hosts.addresses[&1]]).await;
    assert_eq!(client.unwrap().write(1).await, Ok(1));
    http::get(&probes, "/livez").await.ok();
    let (_, output) = run(&hosts, 1, "status");
    assert!(output.contains("leader"), "{output}");
    assert!(!node.log().contains("cannot accept"), "{}", node.log());
}
