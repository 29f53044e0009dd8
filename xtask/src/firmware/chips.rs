//! `cargo xtask chips`: runs unchanged images on the models in `tests/chips`.

use super::{boards, build};
use crate::{
    setup::python,
    util::process::{program, root, run, target_dir},
};
use anyhow::Result;
use std::{fs, process::Command};

/// The packages of the boards that have a model.
const MODELLED: [&str; 5] = [
    "esp32-c3",
    "nrf52840-dk",
    "nucleo-g474re",
    "nucleo-pump",
    "pico2",
];

/// The tests of each chip, as pytest's `-k` selects them by name. The last selection has all that the others lack.
pub(crate) const ESP32: &str = "esp32";
pub(crate) const NRF52840: &str = "nrf52840";
pub(crate) const NUCLEO: &str = "nucleo";
pub(crate) const PICO_2: &str = "not esp32 and not nrf52840 and not nucleo";

/// Checks the formatting, the lints and the types of the models.
pub(crate) fn lint() -> Result<()> {
    run(python("ruff")?.args(["format", "--check"]))?;
    run(python("ruff")?.arg("check"))?;
    run(&mut python("mypy")?)
}

pub(crate) fn test(selection: &str) -> Result<()> {
    // This comes first, because the normal image then takes its path.
    let fast = build::fast_board("nucleo-g474re")?;
    build::check_limits(boards::find("nucleo-g474re")?, &fast)?;
    fs::copy(&fast, fast.with_file_name("nucleo-g474re-fast.elf"))?;
    // Other steps can be using the images of the Pico and of QEMU.
    build::build(|board| MODELLED.contains(&board.package) && board.features.is_empty())?;
    run(python("pytest")?
        .args(["--verbose", "-k", selection])
        .env("RAFTBARE_FIRMWARE", target_dir().join("firmware")))
}

/// The command that runs a Python module in the directory of the models.
fn python(module: &str) -> Result<Command> {
    let directory = root().join("tests/chips");
    let requirements = directory.join("requirements.txt");
    let python = python::environment(&target_dir().join("chips/venv"), &requirements)?;
    let mut command = program(python);
    command.current_dir(directory).args(["-m", module]);
    Ok(command)
}
