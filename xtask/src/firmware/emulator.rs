//! The emulator of the microcontrollers.

use anyhow::{Result, ensure};
use std::{
    path::Path,
    process::{Command, Stdio},
};

use super::build;
use crate::{
    setup::tools::Tool,
    util::{process::program, workspace},
};

/// The program that runs a cluster, with its firmware: `embedded-example/emulator`.
pub(crate) fn cluster() -> Result<Command> {
    with_firmware("qemu-mps2")
}

/// The same program for a witness, whose flash is in this directory.
pub(crate) fn witness(directory: &Path) -> Result<Command> {
    let mut witness = with_firmware("qemu-witness")?;
    witness.arg("--witness").arg(directory);
    Ok(witness)
}

fn with_firmware(board: &str) -> Result<Command> {
    ensure!(
        cfg!(unix),
        "the wires between the emulators are Unix sockets: run this on Linux or macOS"
    );
    Tool::Qemu.require()?;
    let firmware = build::board(board)?;
    let mut cluster = program(workspace::emulator()?);
    cluster
        .arg(firmware)
        // Inherit the user's working directory, for relative paths, and standard input.
        .current_dir(".")
        .stdin(Stdio::inherit());
    Ok(cluster)
}
