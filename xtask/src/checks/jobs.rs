//! Runs the example `jobs` as its documentation says.

use crate::util::{
    process::{self, program, run_and_read},
    readme::Node,
    workspace,
};
use anyhow::{Result, ensure};

/// Three nodes take two jobs, and a worker gets both.
pub(crate) fn run() -> Result<()> {
    let (file, directory) = (workspace::example("jobs")?, tempfile::tempdir()?);
    let mut peers = [(); 3].map(|()| raftbare_ports::address());
    peers.sort();
    let jobs = |arguments: &[&str]| {
        let mut command = program(&file);
        command.env("RAFTBARE_PEERS", peers.join(","));
        command.args(arguments).current_dir(&directory);
        command
    };
    let serve = |dir, peer: usize| {
        Node::start(&mut jobs(&[
            "serve",
            "--data-dir",
            dir,
            "--address",
            &peers[peer],
        ]))
    };
    let _nodes = [serve("1", 0)?, serve("2", 1)?, serve("3", 2)?];
    process::run(&mut jobs(&["init", "--data-dir", "1"]))?;
    process::run(&mut jobs(&["add", "sweep", "mop"]))?;
    let done = run_and_read(&mut jobs(&["work"]))?;
    ensure!(
        done.contains(": sweep\n") && done.contains(": mop\n"),
        "the worker says {done:?}"
    );
    Ok(())
}
