//! The program as an operator uses it, with two servers.

use std::process::{Command, Output};

use raftbare_kit::{Cluster, Process};
use raftbare_server::{Context, StateMachine};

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

#[tokio::test]
async fn it_joins_and_votes_after_it_was_killed() {
    wrong_options_get_help();
    let mut cluster = Cluster::<Sum>::running(2).await;
    assert_eq!(cluster[1].write(1).await, Ok(1));
    let (member, address) = (cluster.address(1).to_owned(), cluster.address(3).to_owned());
    let dir = cluster.path("witness");
    let own = ["--address", &address, "--dir", dir.to_str().unwrap()];
    let joining = |id| [&own[..], &["--join", &member, "--id", id]].concat();
    assert_ends(&joining("2"), 3, "node 2 is a server of this cluster");

    let mut witness = Process::start(&mut program(&joining("3")));
    witness.wait_for_log("the witness is a member");
    assert_ends(&own, 3, "another process has it open");
    witness.kill();
    assert_ends(&joining("4"), 2, "belongs to witness 3");

    assert_eq!(cluster[2].write(2).await, Ok(3));
    cluster.kill(1).await;
    witness = Process::start(&mut program(&joining("3")));
    assert_eq!(cluster[2].write(4).await, Ok(7));
    assert_eq!(witness.status(), None);
    #[cfg(unix)]
    assert_ignores_sighup(&mut witness);
}

#[cfg(unix)]
fn assert_ignores_sighup(witness: &mut Process) {
    use raftbare_kit::process::Signal;
    use std::os::unix::process::ExitStatusExt as _;
    witness.signal(Signal::HUP);
    witness.signal(Signal::TERM);
    assert_eq!(witness.wait().signal(), Some(Signal::TERM.as_raw()));
}

/// Not a test of its own: while another thread starts a process, that process holds the locks of the stores for a moment.
fn wrong_options_get_help() {
    let data = raftbare_kit::Processes::new(1);
    let everywhere = data.addresses[&1].replace("127.0.0.1", "0.0.0.0");
    let exposed = [
        "--address",
        &everywhere,
        "--dir",
        data.dir().to_str().unwrap(),
    ];
    assert_ends(&exposed, 2, "or set --trusted-network");
    assert_ends(&["--help"], 0, "Exit codes");
    assert_ends(
        &[
            "--address=127.0.0.1:1",
            "--data-dir=~/unused",
            "--log-level=warn",
        ],
        2,
        "begins with `~`",
    );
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
