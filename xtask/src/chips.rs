//! `cargo xtask chips`: the firmware for the chips that have no emulator.
//!
//! Their libraries take long to compile, and the code that they share with the emulated boards is tested there. So a normal
//! run has this step only if the files of these boards have changed since it last succeeded, on any machine.

use crate::{
    checksums::sha256,
    firmware,
    process::{ask, program, root},
    released, say,
};
use anyhow::{Context, Result};
use std::fs;

/// The checksum of the files with which the step last succeeded. It is committed, as a lock file is.
const RECORD: &str = "embedded-example/boards/chips.sha256";

/// These files, as git takes them: the boards without the programs that run in emulators, and the limits for their sizes.
const FILES: [&str; 7] = [
    "embedded-example/boards",
    ":!embedded-example/boards/chips.sha256",
    ":!embedded-example/boards/pico-*",
    ":!embedded-example/boards/qemu-*",
    "embedded-example/Cargo.toml",
    "xtask/src/firmware/boards.rs",
    "xtask/src/released/versions.rs",
];

pub(crate) fn run() -> Result<()> {
    let sum = checksum();
    firmware::other_chips()?;
    released::chips()?;
    if let Some(sum) = sum.filter(|sum| !is_recorded(sum)) {
        fs::write(root().join(RECORD), sum).with_context(|| format!("cannot write {RECORD}"))?;
        say::note(&format!("{RECORD} has changed: commit it"));
    }
    Ok(())
}

/// Whether the files differ from those of the last success.
pub(crate) fn have_changed() -> bool {
    checksum().is_none_or(|sum| !is_recorded(&sum))
}

fn is_recorded(sum: &str) -> bool {
    fs::read_to_string(root().join(RECORD)).is_ok_and(|recorded| recorded == sum)
}

/// `None` outside of a git repository.
fn checksum() -> Option<String> {
    let line = |name: &String| {
        let content = fs::read(root().join(name)).ok()?;
        Some(format!("{}  {name}\n", sha256(&content)))
    };
    let lines: String = files()?.iter().filter_map(line).collect();
    Some(sha256(lines.as_bytes()) + "\n")
}

fn files() -> Option<Vec<String>> {
    let list = ["ls-files", "--cached", "--others", "--exclude-standard"];
    let names = ask(program("git").args(list).arg("--").args(FILES))?;
    let mut names: Vec<_> = names.lines().map(str::to_owned).collect();
    names.sort();
    Some(names)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_checksum_covers_the_sources_and_libraries_of_the_chips() {
        let files = files().unwrap();
        let has = |name: &str| files.contains(&format!("embedded-example/boards/{name}"));
        for name in ["Cargo.lock", "esp32-c3/src/main.rs", "pico/src/main.rs"] {
            assert!(has(name), "{name}");
        }
        assert!(!has("pico-pump/src/main.rs") && !has("chips.sha256"));
        for path in FILES.iter().filter(|path| !path.starts_with(':')) {
            assert!(root().join(path).exists(), "{path}");
        }
    }
}
