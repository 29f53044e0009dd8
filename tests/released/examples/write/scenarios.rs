//! Scenarios, and recordings of them.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, anyhow, ensure};
use raftbare_released::files::read;
use raftbare_sim::script::Script;

use crate::programs::Programs;

/// Every verb, in each of its forms.
const EVERY_VERB: &str = include_str!("every-verb.txt");

/// Plays and records each scenario of the directory. The scenarios that the visualizer has saved are there already.
pub(crate) fn write(programs: &Programs, directory: &Path) -> Result<()> {
    let scenarios = directory.join("scenarios");
    fs::write(scenarios.join("every-verb.txt"), EVERY_VERB)?;
    for file in fs::read_dir(&scenarios)? {
        let path = file?.path();
        let name = path.file_stem().unwrap_or_default().to_string_lossy();
        if path.extension().is_none_or(|extension| extension != "txt") || name.ends_with(".played")
        {
            continue;
        }
        let script = Script::parse(&read(&path)?).map_err(|error| anyhow!("{name}: {error}"))?;
        let played = script.play();
        let played = played.map_err(|failure| anyhow!("{name}: {failure}\n{}", failure.text))?;
        fs::write(scenarios.join(format!("{name}.played.txt")), played)?;
        let recording = directory.join("recordings").join(format!("{name}.jsonl"));
        let mut play = Command::new(&programs.play);
        play.arg("--record").arg(recording).arg(&path);
        ensure!(play.status()?.success(), "{name} cannot be recorded");
    }
    Ok(())
}
