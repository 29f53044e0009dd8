//! Turns the traffic that an emulator has recorded into a file for the visualizer.

use crate::util::{
    console,
    process::{cargo, run},
};
use anyhow::{Context, Result};
use std::{fs::File, path::Path};

pub(super) fn decode(wires: &Path, recording: &Path) -> Result<()> {
    let shown = recording.display();
    let wires = File::open(wires).with_context(|| format!("cannot read {}", wires.display()))?;
    let output = File::create(recording).with_context(|| format!("cannot write {shown}"))?;
    run(cargo()
        .args(["run", "--quiet", "--locked", "-p", "raftbare-embedded"])
        .args(["--example", "decode"])
        .stdin(wires)
        .stdout(output))?;
    console::note(&format!(
        "to watch the run, start `cargo xtask visualizer`, and drop {shown} on its page"
    ));
    Ok(())
}
