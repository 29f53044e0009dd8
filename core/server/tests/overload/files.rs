//! An application that uses up the file descriptors of its process.

use std::fs::File;
use std::iter;
use std::process::exit;

use raftbare_kit::process::{Process, child_settings, this_test};
use raftbare_kit::{Cluster, wait};
use rustix::process::{Resource, Rlimit, setrlimit};

use crate::LARGE_COMMAND_BYTES;
use crate::machines::{Counter, InMemory, InSqlite};

/// The limit on open files: enough for a node, and quick to use up.
const FILES: u64 = 200;

#[tokio::main]
async fn run_out_of_files<M: Counter>() {
    let limit = Rlimit {
        current: Some(FILES),
        maximum: Some(FILES),
    };
    setrlimit(Resource::Nofile, limit).unwrap();
    let mut cluster = Cluster::<M>::running(1).await;
    cluster[1].write(String::new()).await.unwrap();
    let mut files = Vec::new();
    let mut acknowledged = 0;
    wait::until_some("the node needs a file", async || {
        acknowledged += 1;
        files.extend(iter::from_fn(|| File::open("/").ok()));
        cluster[1]
            .write("x".repeat(LARGE_COMMAND_BYTES))
            .await
            .err()
    })
    .await;
    let stop = cluster[1].stopped().await;
    let asks_for_restart = 1;
    assert_eq!(stop.exit_code(), asks_for_restart, "{stop}");
    assert!(stop.to_string().contains("ulimit -n"), "{stop}");

    drop(files);
    cluster.kill(1).await;
    cluster.start(1).await;
    let label = 1;
    let applied = cluster[1].query((String::new(), label)).await.unwrap();
    assert!(applied >= acknowledged);
}

/// A node that cannot open a file stops with an error that names the limit, and has all acknowledged writes after its restart.
///
/// The limit applies to a whole process, so the test runs in a child process.
#[test]
fn a_node_that_runs_out_of_files_asks_for_a_restart() {
    if let Some(()) = child_settings() {
        run_out_of_files::<InMemory>();
        run_out_of_files::<InSqlite>();
        exit(0);
    }
    let name = "files::a_node_that_runs_out_of_files_asks_for_a_restart";
    let mut child = Process::start(&mut this_test(name, &()));
    assert!(child.wait().success(), "{}", child.log());
}
