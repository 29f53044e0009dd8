//! Runs the subcommands of `raftbare-ctl` in a child process.

use std::process::{ExitCode, exit};

use clap::Parser;
use raftbare_kit::process::{Process, child_settings, this_test};
use raftbare_kit::wait::until_some;
use raftbare_server::ctl::Command;

use crate::cluster::Cluster;

#[derive(Parser)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// Starts a subcommand at node `id`.
pub(crate) fn start(cluster: &Cluster, id: u64, words: &[&str]) -> Process {
    let dir = cluster.path(id);
    let words = [&["ctl"], words, &["--data-dir", dir.to_str().unwrap()]].concat();
    Process::start(&mut this_test("ctl::child", &words))
}

pub(crate) async fn succeeds(process: &mut Process) -> bool {
    let status = until_some("the subcommand ends", async || process.status()).await;
    status.success()
}

#[test]
fn child() {
    if let Some(words) = child_settings::<Vec<String>>() {
        let code = Cli::parse_from(words).command.run();
        exit(i32::from(code != ExitCode::SUCCESS));
    }
}
