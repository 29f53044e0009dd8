//! `cargo xtask chips`: runs unchanged images on the models in `tests/chips`.

use super::{
    applications,
    boards::{self, Board},
    build,
    package::{LIGHTS, MAIN, MEMORY_MAP, Package, board_directory},
};
use crate::{
    setup::python,
    util::process::{program, root, run, target_dir},
};
use anyhow::Result;
use std::{fs, path::Path, process::Command};

/// A chip that has a model.
pub(crate) struct Chip {
    board: &'static str,
    /// Its tests, as pytest's `-k` selects them by name.
    selection: &'static str,
}

pub(crate) const ESP32: Chip = Chip {
    board: "esp32-c3",
    selection: "esp32",
};
pub(crate) const NRF52840: Chip = Chip {
    board: "nrf52840-dk",
    selection: "nrf52840",
};
pub(crate) const NUCLEO: Chip = Chip {
    board: "nucleo-g474re",
    selection: "nucleo",
};
/// This selection has all tests that the others lack.
pub(crate) const PICO_2: Chip = Chip {
    board: "pico2",
    selection: "not esp32 and not nrf52840 and not nucleo",
};

/// The packages of the boards that have a model.
const MODELLED: [&str; 5] = [
    ESP32.board,
    NRF52840.board,
    NUCLEO.board,
    "nucleo-g474re-pump",
    PICO_2.board,
];

/// Moves the code to the end of the program's flash, which on a Nucleo shares a bank with the store.
const PADDING: &str =
    "_stext = (ORIGIN(STORE) - SIZEOF(.text) - SIZEOF(.rodata) - SIZEOF(.data) - 256) & -256;\n";

/// Checks the formatting, the lints and the types of the models.
pub(crate) fn lint() -> Result<()> {
    run(python("ruff")?.args(["format", "--check"]))?;
    run(python("ruff")?.arg("check"))?;
    run(&mut python("mypy")?)
}

pub(crate) fn test(chip: &Chip) -> Result<()> {
    // This comes first, because the normal image then takes its path.
    let fast = build::fast_board("nucleo-g474re")?;
    build::check_limits(boards::find("nucleo-g474re")?, &fast)?;
    fs::copy(&fast, fast.with_file_name("nucleo-g474re-fast.elf"))?;
    // Other steps can be using the images of the Pico and of QEMU.
    build::build(|board| MODELLED.contains(&board.package) && board.features.is_empty())?;
    build_lights(chip)?;
    run(python("pytest")?
        .args(["--verbose", "-k", chip.selection])
        .env("RAFTBARE_FIRMWARE", target_dir().join("firmware")))
}

/// Runs the tests in a file of `tests/chips`, on the ELF files in a directory.
pub(crate) fn test_file(file: &str, programs: &Path) -> Result<()> {
    run(python("pytest")?
        .args(["--verbose", file])
        .env("RAFTBARE_FIRMWARE", programs))
}

/// Builds the package that `cargo xtask firmware new` writes, also with two wrong edits. For the Nucleo, also builds it with the
/// board crate's layout, padded, and with the released command. For the ESP32-C3, also with a check of its allocator.
fn build_lights(chip: &Chip) -> Result<()> {
    let board = boards::find(chip.board)?;
    let mut variants = vec![
        ("", Package::lights_for(board)?),
        ("-edited", Package::lights_for(board)?.with_edited_apply()),
        ("-moved", Package::lights_for(board)?.with_moved_variant()),
    ];
    if chip.board == NUCLEO.board {
        let mut package = Package::lights_for(board)?;
        package.copy(&board_directory(board.package), MEMORY_MAP)?;
        variants.push(("-crate-layout", package));
        let mut package = Package::lights_for(board)?;
        package.edit(MEMORY_MAP, |map| format!("{map}{PADDING}"));
        variants.push(("-padded", package));
        let package = Package::lights_for(board)?.with_released_command()?;
        variants.push(("-released-command", package));
    }
    if chip.board == ESP32.board {
        variants.push(("-spare", with_check_of_spare_heap(board)?));
    }
    for (suffix, package) in variants {
        let name = format!("{LIGHTS}-{}{suffix}", chip.board);
        let built = applications::build_for(board, package, &name)?;
        fs::copy(built, target_dir().join(format!("firmware/{name}.elf")))?;
    }
    Ok(())
}

/// `lights` for the ESP32-C3, which panics at its start if the allocator is wrong about the spare heap.
fn with_check_of_spare_heap(board: &Board) -> Result<Package> {
    let mut package = Package::lights_for(board)?;
    let module = fs::read_to_string(root().join("tests/pico/firmware/spare.rs"))?;
    package.set("src/spare.rs", module);
    package.edit(MAIN, |main| {
        let checked = main.replace("let config =", "spare::check(&esp.rest); let config =");
        // An unused module does not compile.
        format!("{checked}\n#[deny(dead_code)]\nmod spare;\n")
    });
    Ok(package)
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
