//! `cargo xtask firmware self-test`: runs the console scripts on three physical boards.

use anyhow::{Context, Result, ensure};
use clap::Args;
use std::{
    fs, io,
    path::PathBuf,
    process::{self, Command},
};

use super::build;
use crate::util::{
    process::{cargo, root, target_dir},
    selected_tests, workspace,
};

#[derive(Debug, Args)]
#[command(after_help = "\
The boards need the settings firmware, the node IDs 1 to 3, and a ring of links: see docs/guides/self-test.md.
The test asks before it erases their stores. Exit codes: 0 passed, 1 failed or aborted, 2 wrong usage.")]
pub(super) struct Options {
    /// Serial devices of the three consoles, in any order, such as /dev/ttyACM0
    #[arg(value_name = "DEVICE", num_args = 3, required = true, action = clap::ArgAction::Set)]
    devices: Vec<PathBuf>,
}

pub(super) fn run(options: &Options) -> Result<()> {
    ensure!(cfg!(unix), "the self-test needs Linux or macOS");
    let mut command = Command::new(workspace::emulator()?);
    command.arg("--self-test").args(&options.devices);
    command.arg("--log").arg(target_dir().join("self-test.log"));
    for script in scripts()? {
        command.arg("--script").arg(script);
    }
    let status = command.status().context("cannot start raftbare-emulator")?;
    // The self-test has explained any failure, and its remedy should stay the last line.
    process::exit(status.code().unwrap_or(1))
}

/// The console scripts, in order.
pub(super) fn scripts() -> Result<Vec<PathBuf>> {
    let files = fs::read_dir(root().join("embedded-example/scripts"))?;
    let mut paths = files
        .map(|file| Ok(file?.path()))
        .collect::<io::Result<Vec<_>>>()?;
    paths.retain(|path| path.extension().is_some_and(|it| it == "txt"));
    paths.sort();
    ensure!(!paths.is_empty(), "there are no scripts");
    Ok(paths)
}

/// Tests the self-test on boards in QEMU.
pub(super) fn test() -> Result<()> {
    selected_tests::run(
        cargo()
            .args(["test", "--locked", "--test=serial", "--", "--ignored"])
            .env("RAFTBARE_QEMU_ELF", build::board("qemu-mps2")?),
    )
}
