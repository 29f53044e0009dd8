//! Today's `cluster` on the directories that its nodes have left in 0.1.13.

use std::process::Command;

use raftbare_kit::Process;
use raftbare_kit::process::Signal;

use super::key_value::Stored;
use crate::nodes::{output_of, program};
use crate::versions::Version::{self, Released, Today};

#[tokio::test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
async fn the_directory_of_three_nodes_is_adopted() {
    adopt("watched", "cluster --port 0", 3).await;
}

#[tokio::test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
async fn the_directory_of_two_servers_and_a_witness_is_adopted() {
    adopt("witness", "cluster --port 0 --witness", 2).await;
}

async fn adopt(name: &str, line: &str, servers: usize) {
    let stored = Stored::unpack(&format!("0.1.13/key-value/{name}"), 0);
    let command = |version: Version| -> Command {
        let mut command = program(version, line);
        command.arg("--dir").arg(stored.processes.dir());
        command
    };
    let mut cluster = Process::start(&mut command(Today));
    let peers = loop {
        if let Some((_, peers)) = cluster.read_line().split_once(" --peers ") {
            break Vec::from_iter(peers.split(',').map(str::to_owned));
        }
    };
    assert_eq!(peers.len(), servers, "{peers:?}");
    for address in &peers {
        stored.expect_all_writes_at(address).await;
    }
    cluster.signal(Signal::INT);
    assert!(cluster.wait().success(), "{}", cluster.log());

    // Without the old markers, 0.1.13 would create a new, empty cluster here.
    let refused = output_of(command(Released).args(["--seconds", "60"]));
    let error = String::from_utf8_lossy(&refused.stderr);
    assert!(!refused.status.success(), "{refused:?}");
    assert!(error.contains(".redb cannot be used"), "{error}");
}
