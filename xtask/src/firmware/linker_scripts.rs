//! Checks that the linker accepts valid memory maps, and rejects those in which the store would overwrite the firmware.

use crate::{
    setup::rustc::linker,
    util::process::{program, root, target_dir},
};
use anyhow::{Result, ensure};
use std::{fs, path::Path};

/// The regions of a memory map, and the expected linker error, which is empty for a valid map.
const MAPS: [(&str, &str); 6] = [
    (
        "FLASH : ORIGIN = 256, LENGTH = 1M - 256 \n STORE : ORIGIN = 1M, LENGTH = 44K",
        "",
    ),
    (
        "FLASH : ORIGIN = 64K, LENGTH = 1M \n STORE : ORIGIN = 0, LENGTH = 28K",
        "",
    ),
    (
        "FLASH : ORIGIN = 0, LENGTH = 1M",
        "region not defined: STORE",
    ),
    (
        "FLASH : ORIGIN = 0, LENGTH = 1M \n STORE : ORIGIN = 980K, LENGTH = 44K",
        "the region STORE overlaps FLASH",
    ),
    (
        "FLASH : ORIGIN = 0, LENGTH = 1M \n STORE : ORIGIN = 1M + 256, LENGTH = 44K",
        "must begin and end with a sector",
    ),
    (
        "FLASH : ORIGIN = 0, LENGTH = 1M \n STORE : ORIGIN = 1M, LENGTH = 24K",
        "the region STORE is too short",
    ),
];

/// Further cases, with a setting after the regions.
const SPREAD: [(&str, &str, &str); 4] = [
    (MAPS[1].0, "_store_after = 36K;", ""),
    (MAPS[1].0, "_store_after = 40K;", "overlaps FLASH"),
    (MAPS[0].0, "_store_before = 4K;", "overlaps FLASH"),
    (MAPS[0].0, "_store_after = 1K;", "whole sectors"),
];

pub(crate) fn check() -> Result<()> {
    let directory = target_dir().join("memory-maps");
    fs::create_dir_all(&directory)?;
    fs::write(directory.join("program"), "a program")?;
    let plain = MAPS.map(|(regions, expected)| (regions, "", expected));
    for (regions, settings, expected) in plain.into_iter().chain(SPREAD) {
        let said = link(&directory, regions, settings)?;
        ensure!(
            said.contains(expected) && said.is_empty() == expected.is_empty(),
            "the linker says about {regions:?} {settings}: {said:?}, not {expected:?}"
        );
    }
    Ok(())
}

/// Links a file to the flash; returns the errors.
fn link(directory: &Path, regions: &str, settings: &str) -> Result<String> {
    let map = format!(
        "MEMORY {{ {regions} }}\n{settings}\nINCLUDE store.x\nSECTIONS {{ .data : {{ *(.data) }} > FLASH }}\n"
    );
    fs::write(directory.join("memory.x"), map)?;
    let output = program(linker())
        .current_dir(directory)
        .args([
            "-flavor",
            "gnu",
            "-m",
            "armelf",
            "--entry=0",
            "-T",
            "memory.x",
            "-L",
        ])
        .arg(root().join("embedded-example/boards/common"))
        .args(["--format=binary", "program", "-o", "linked"])
        .output()?;
    Ok(String::from_utf8_lossy(&output.stderr).into_owned())
}
