//! The program as an operator uses it, with two servers.

use std::io::{BufRead as _, BufReader};
use std::net::TcpListener;
use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;

use raftbare_server::{Context, Service, StateMachine};

#[derive(Default, serde::Serialize, serde::Deserialize)]
struct Sum(u64);

impl StateMachine for Sum {
    type Command = u64;
    type Answer = u64;
    const SERVICE_NAME: &str = "sum";
    // The servers must agree on it without the witness.
    const VERSION: u32 = 1;

    fn apply(&mut self, add: u64, _context: &Context) -> u64 {
        self.0 += add;
        self.0
    }
}

fn program(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftbare-witness"));
    command.args(arguments);
    command
}

#[track_caller]
fn assert_ends(arguments: &[&str], code: i32, text: &str) {
    let Output {
        status,
        stdout,
        stderr,
    } = program(arguments).output().unwrap();
    let output = String::from_utf8([stdout, stderr].concat()).unwrap();
    assert!(
        status.code() == Some(code) && output.contains(text),
        "{status}: {output}"
    );
}

struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[tokio::test]
async fn it_joins_and_votes_after_it_was_killed() {
    wrong_options_get_help();
    // Outgoing connections get higher ports.
    let ports = (31_000..32_000).filter_map(|port| TcpListener::bind(("127.0.0.1", port)).ok());
    let addresses: Vec<_> = ports
        .take(3)
        .map(|it| it.local_addr().unwrap().to_string())
        .collect();
    let folder = tempfile::tempdir().unwrap();
    let start = |id: u64| {
        Service::<Sum>::builder(id, folder.path().join(id.to_string()))
            .first_nodes((1..).zip(&addresses[..2]))
            .timeout(Duration::from_secs(60))
            .start()
    };
    let (one, two) = (start(1).await.unwrap(), start(2).await.unwrap());
    assert_eq!(one.write(1).await, Ok(1));
    let dir = folder.path().join("witness");
    let own = ["--address", &addresses[2], "--dir", dir.to_str().unwrap()];
    let joining = |id| [&own[..], &["--join", &addresses[0], "--id", id]].concat();
    assert_ends(&joining("2"), 3, "the cluster knows another node 2");

    let mut witness = Running(
        program(&joining("3"))
            .stderr(Stdio::piped())
            .spawn()
            .unwrap(),
    );
    let mut log = BufReader::new(witness.0.stderr.take().unwrap()).lines();
    assert!(log.any(|line| line.unwrap().contains("the witness is a member")));
    assert_ends(&own, 3, "another process has it open");
    drop(witness);
    assert_ends(&joining("4"), 2, "belongs to witness 3");

    assert_eq!(two.write(2).await, Ok(3));
    drop(one);
    let _witness = Running(program(&joining("3")).spawn().unwrap());
    assert_eq!(two.write(4).await, Ok(7));
}

/// Not a test of its own: while another thread starts a process, that process holds the locks of the stores for a moment.
fn wrong_options_get_help() {
    assert_ends(&["--help"], 0, "Exit codes");
    assert_ends(
        &["--address", "127.0.0.1", "--dir", "unused"],
        2,
        "has no port",
    );
    assert_ends(
        &["--address", "127.0.0.1:1", "--dir", "unused", "--id", "3"],
        2,
        "--join",
    );
}
