//! `cargo xtask chips`: runs unchanged images on the models in `tests/chips`.

use super::{boards::Board, build};
use crate::{
    setup::python,
    util::process::{program, root, run, target_dir},
};
use anyhow::Result;
use std::fs;

/// The packages of the boards that have a model.
const MODELLED: [&str; 4] = ["esp32-c3", "nrf52840-dk", "nucleo-g474re", "pico2"];

const CHECKS: [&[&str]; 4] = [
    &["ruff", "format", "--check"],
    &["ruff", "check"],
    &["mypy"],
    &["pytest", "--verbose"],
];

pub(super) fn is_modelled(board: &Board) -> bool {
    MODELLED.contains(&board.package)
}

/// Builds all firmware for these chips, and checks its sizes.
pub(crate) fn build_all() -> Result<()> {
    build::build(is_modelled).map(drop)
}

pub(crate) fn tests() -> Result<()> {
    // This comes first, because the normal image then takes its path.
    let fast = build::fast_board("nucleo-g474re")?;
    fs::copy(&fast, fast.with_file_name("nucleo-g474re-fast.elf"))?;
    // Other steps can be using the images of the Pico and of QEMU.
    build::build(|board| is_modelled(board) && board.features.is_empty())?;
    let directory = root().join("tests/chips");
    let python = python::environment(
        &target_dir().join("chips/venv"),
        &directory.join("requirements.txt"),
    )?;
    CHECKS.iter().try_for_each(|check| {
        run(program(&python)
            .current_dir(&directory)
            .env("RAFTBARE_FIRMWARE", target_dir().join("firmware"))
            .arg("-m")
            .args(*check))
    })
}
