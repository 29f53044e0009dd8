//! An application that uses up the file descriptors of its process.

use std::fs::File;
use std::iter;
use std::process::exit;

use raftbare_kit::process::{Process, child_settings, this_test};
use raftbare_kit::{Cluster, wait};
use rustix::process::{Resource, Rlimit, setrlimit};

use crate::machines::{Counter, InMemory, InSqlite};

#[tokio::main]
async fn run_out_of_files<M: Counter>() {
    let limit = Rlimit {
        current: Some(200),
        maximum: Some(200),
    };
    setrlimit(Resource::Nofile, limit).unwrap();
    let mut cluster = Cluster::<M>::running(1).await;
    cluster[1].write(String::new()).await.unwrap();
    let mut files = Vec::new();
    let mut acknowledged = 0;
    wait::until_some("the node needs a file", async || {
        acknowledged += 1;
        files.extend(iter::from_fn(|| File::open("/").ok()));
        cluster[1].write("x".repeat(1_000_000)).await.err()
    })
    .await;
    let stop = cluster[1].stopped().await;
    assert_eq!(stop.exit_code(), 1, "{stop}");
    assert!(stop.to_string().contains("ulimit -n"), "{stop}");

    drop(files);
    cluster.kill(1).await;
    cluster.start(1).await;
    assert!(cluster[1].query((String::new(), 1)).await.unwrap() >= acknowledged);
}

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
