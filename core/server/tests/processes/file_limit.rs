//! A service that does not use `cli`, in a shell that allows 256 open files, as on macOS.

use std::path::PathBuf;
use std::process::{Command, exit};

use raftbare_kit::process::{Process, child_settings, stdin_lines, this_test};
use raftbare_kit::{ports, wait};
use raftbare_server::{Client, Service};
use tempfile::TempDir;

use crate::Numbers;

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
    let test = this_test(&format!("file_limit::{test}"), &settings);
    let variables = test.get_envs().map(|(name, value)| (name, value.unwrap()));
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("ulimit {options} && exec \"$0\" \"$@\"")]);
    shell.arg(test.get_program()).args(test.get_args());
    let mut node = Process::start(shell.envs(variables));
    assert_eq!(node.read_line(), "started");
    (node, address)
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
