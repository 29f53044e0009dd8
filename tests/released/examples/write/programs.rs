//! The programs of the release.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

pub(crate) struct Programs {
    /// The server.
    pub(crate) kv: PathBuf,
    /// The admin tool.
    pub(crate) ctl: PathBuf,
    /// Plays scenarios.
    pub(crate) play: PathBuf,
    /// Decodes captured serial traffic into a recording.
    pub(crate) decode: PathBuf,
}

pub(crate) fn build() -> Result<Programs> {
    let packages = [
        "raftbare-ctl",
        "raftbare-kv",
        "raftbare-sim",
        "raftbare-embedded",
    ];
    let mut cargo = Command::new("cargo");
    cargo.args(["build", "--locked", "--bins"]);
    cargo.args(["--example", "play", "--example", "decode"]);
    cargo.args(packages.iter().flat_map(|package| ["-p", package]));
    ensure!(cargo.status()?.success(), "the programs cannot be built");
    // This program is an example, too.
    let examples = std::env::current_exe()?.with_file_name("");
    let kv = examples.with_file_name("raftbare-kv");
    Ok(Programs {
        kv: kv.canonicalize().context("target/debug/raftbare-kv")?,
        ctl: examples.with_file_name("raftbare-ctl"),
        play: examples.join("play"),
        decode: examples.join("decode"),
    })
}
