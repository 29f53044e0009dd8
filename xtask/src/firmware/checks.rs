//! Checks of the core on an emulated Cortex-M3. Its clock counts instructions, so each run is deterministic.

use anyhow::{Context, Result, anyhow, ensure};
use std::{
    env,
    path::{Path, PathBuf},
    thread,
};

use super::build;
use crate::util::process::{program, run_and_read};
use crate::{
    setup::{size_limits, tools::Tool},
    util::{
        console,
        long::{LONG, share_of},
        workspace,
    },
};

pub(super) const TARGET: &str = "thumbv7m-none-eabi";

/// Steps and seeds of the worlds that run on the host and on the emulated machine.
const STEPS: u64 = 100_000;
const SEEDS: [&str; 2] = ["1", "2"];

/// The default heap, a heap that is full before the store, and the smallest heap that the manual recommends.
const HEAPS: [usize; 3] = [48 * 1024, 44 * 1024, 24 * 1024];
/// The bytes of the heap that a full state must leave unused.
const HEAP_MARGIN: usize = 512;
/// States above the limit. The earlier heaps admit about as much as 0.1.10 admits with the default heap.
const STORED_STATES: [&str; 4] = [
    "collection=map earlier_heap=61440",
    "collection=map earlier_heap=61440 writer=2",
    "collection=list earlier_heap=61440",
    "collection=bytes earlier_heap=52736",
];

/// Cases with the default heap and a spare heap. Each limit is that of 0.1.10. A short run has only the first four.
const WITH_SPARE: [&str; 14] = [
    // As many writers as a board takes calls.
    "collection=map limit=65 tasks=8",
    // Without a spare heap, these writers exhaust the heap even at the lower limit.
    "collection=map tasks=6",
    // Numbers rise in a state that has 85 % of the limit.
    "collection=counts earlier_heap=61440 items=162",
    // A follower without a spare heap holds the full state.
    "collection=counts limit=191 demotion=true",
    "collection=list limit=67 tasks=8",
    "collection=bytes limit=64 tasks=8",
    "collection=map limit=65 tasks=8 watcher=false",
    "collection=list limit=67 tasks=8 watcher=false",
    "collection=bytes limit=65 tasks=8 watcher=false",
    "collection=counts earlier_heap=61440 items=227 watcher=false",
    "collection=counts limit=267 demotion=true watcher=false",
    "collection=map limit=65 demotion=true",
    "collection=list limit=67 demotion=true",
    "collection=bytes limit=64 demotion=true",
];

/// Builds the check binaries, and returns their directory.
pub(crate) fn compile() -> Result<PathBuf> {
    // The feature changes only the memory map of the binary `durable`.
    let smallest_chip = size_limits::hold_for(TARGET)?.then_some("qemu-small/smallest-chip");
    build::packages(&build::QEMU_CHECKS, TARGET, smallest_chip.as_slice())
}

/// Runs all checks.
pub(crate) fn all() -> Result<()> {
    Tool::Qemu.require()?;
    let programs = compile()?;
    for program in ["memory", "service", "minimal", "durable", "boot"] {
        emulate(&programs.join(program), &[])?;
    }
    fill_states(&programs.join("full-state"))?;
    compare_traces(&programs.join("trace"))
}

/// Checks that a leader survives overwrites of a full state, although a part of its heap is missing.
fn fill_states(program: &Path) -> Result<()> {
    let mut cases = Vec::new();
    let mut stored_states = &STORED_STATES[..1];
    let mut with_spare = &WITH_SPARE[..4];
    if env::var_os(LONG).is_some() {
        stored_states = &STORED_STATES;
        with_spare = &WITH_SPARE;
        for collection in ["list", "map", "bytes"] {
            for (watcher, writer) in [(true, 1), (true, 2), (false, 1), (false, 2)] {
                let case = format!("collection={collection} watcher={watcher} writer={writer}");
                cases.extend(HEAPS.map(|heap| format!("{case} heap={heap} margin={HEAP_MARGIN}")));
            }
        }
    } else {
        // The case with the most fragmentation, in a heap that is full before the store.
        cases.push(format!("collection=map heap=45056 margin={HEAP_MARGIN}"));
    }
    cases.push("collection=list heap=45056 failure=true".to_owned());
    cases.extend(stored_states.iter().map(ToString::to_string));
    cases.extend(with_spare.iter().map(|case| format!("{case} spare=true")));
    for case in cases {
        emulate(program, &Vec::from_iter(case.split(' ')))?;
    }
    Ok(())
}

/// Checks that each seed has the same hash on the host and in the emulator, and that a second emulated run is identical down
/// to the instruction count.
fn compare_traces(program: &Path) -> Result<()> {
    let steps = share_of(STEPS).to_string();
    let arguments: Vec<&str> = [&*steps].into_iter().chain(SEEDS).collect();
    let host = run_and_read(self::program(workspace::example("trace")?).args(&arguments))?;
    // The runs do not depend on wall-clock time, so they can run in parallel.
    let (first, second) = thread::scope(|scope| {
        let first = scope.spawn(|| emulate(program, &arguments));
        let second = emulate(program, &arguments);
        (first.join(), second)
    });
    let first = first.map_err(|_| anyhow!("the first run has panicked"))??;
    let (traces, time) = traces_and_time(&first).context("the emulated machine printed nothing")?;
    ensure!(
        traces == host,
        "the host and the emulated machine do not agree"
    );
    ensure!(first == second?, "the second run differs from the first");
    console::note(&format!(
        "{} worlds of {steps} steps: the same hashes as on the host, twice, in {time}",
        traces.lines().count()
    ));
    Ok(())
}

/// Splits the output into the traces and its last line, which has the time.
fn traces_and_time(said: &str) -> Option<(&str, &str)> {
    let start = said.trim_end().rfind('\n')? + 1;
    let (traces, time) = said.split_at_checked(start)?;
    Some((traces, time.trim_end()))
}

/// Runs a program on a machine whose clock counts its instructions; fails if the program does.
fn emulate(firmware: &Path, arguments: &[&str]) -> Result<String> {
    let name = firmware.file_name().unwrap_or_default().to_string_lossy();
    let words = [name.as_ref()].into_iter().chain(arguments.iter().copied());
    let words: String = words.map(|word| format!(",arg={word}")).collect();
    let mut command = program("qemu-system-arm");
    command
        .args(["-machine", "mps2-an385", "-icount", "shift=0,sleep=off"])
        .args(["-display", "none", "-monitor", "none", "-serial", "none"])
        .args(["-nodefaults", "-nic", "none"])
        .arg("-semihosting-config")
        .arg(format!("enable=on,target=native{words}"))
        .arg("-kernel")
        .arg(firmware);
    run_and_read(&mut command)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_is_the_last_line() {
        assert_eq!(
            traces_and_time("one\ntwo\n3 ticks\n"),
            Some(("one\ntwo\n", "3 ticks"))
        );
        assert_eq!(traces_and_time(""), None);
    }
}
