//! The firmware of the last release, on today's library and board packages.

use super::{
    compiler::{Compiler, Output},
    libraries::Libraries,
    sources::{change, code, emptied},
    versions::NEWEST,
};
use crate::{
    firmware::{board_build, cargo_like_boards, convert, package_targets, pico_emulator},
    npm::copy,
    setup::tools::Tool,
    util::{
        console,
        process::{program, root, run},
        workspace,
    },
};
use anyhow::Result;
use std::{
    fs,
    path::{Path, PathBuf},
};

const BOARDS: &str = "embedded-example/boards";

/// The package for the Pico that uses no board crate.
const UART: &str = "uart";

/// The programs for the Pico. The Pico 2 has the same sources. The step `released-new` covers `lights`.
const PICO: [Firmware; 5] = [
    Firmware::main("pico"),
    Firmware::witness("pico"),
    Firmware::main("pico-pump"),
    Firmware::main("pico-junction"),
    Firmware::main("pico-tank"),
];

/// The programs that are only type-checked, on the libraries of the board that has the name of their package.
const CHECKED: [Firmware; 8] = [
    Firmware::main("esp32-c3"),
    Firmware::witness("esp32-c3"),
    Firmware::main("nrf52840-dk"),
    Firmware::witness("nrf52840-dk"),
    Firmware::main("nucleo-g474re"),
    Firmware::witness("nucleo-g474re"),
    Firmware::main("pico-defmt"),
    // It runs the same library code as the witness for the Pico.
    Firmware::witness("qemu-mps2"),
];

/// The libraries of the boards hold only bitcode, so linking generates all code of a program. These flags do that fast.
const LINK: [&str; 4] = [
    "-Clto=fat",
    "-Copt-level=0",
    "-Clink-arg=--nmagic",
    "-Clink-arg=-Tlink.x",
];

const SCRIPT: &str = "tests/released/firmware/qemu.txt";

/// A binary that the release and today's tree both have.
#[derive(Clone, Copy)]
struct Firmware {
    package: &'static str,
    is_witness: bool,
}

/// Checks each released firmware that differs from today's, and runs it if it has an emulator.
pub(crate) fn test() -> Result<()> {
    for firmware in CHECKED {
        build_changed(firmware.package, &[firmware], Output::Check, &[])?;
    }
    let uart = Firmware::main(UART);
    if uart.has_changed()? {
        uart.build_with_own_manifest()?;
    }
    let qemu = Firmware::main("qemu-mps2");
    for built in build_changed(qemu.package, &[qemu], Output::Program, &[])? {
        in_qemu(&built)?;
    }
    let flags = ["-Clink-arg=-Tlink-rp.x"];
    let built = build_changed("pico", &PICO, Output::Program, &flags)?;
    let images = built.iter().map(|built| convert("pico", built));
    let images = images.collect::<Result<Vec<_>>>()?;
    run(program("node")
        .args(["--test-reporter=spec", "tests/released/firmware/pico.mjs"])
        .arg(pico_emulator()?)
        .args(images))
}

/// Builds the released programs that differ from today's, on the libraries of a board.
fn build_changed(
    board: &'static str,
    programs: &[Firmware],
    output: Output,
    flags: &[&str],
) -> Result<Vec<PathBuf>> {
    let mut changed = Vec::new();
    for firmware in programs {
        if firmware.has_changed()? {
            changed.push(firmware);
        }
    }
    if changed.is_empty() {
        return Ok(Vec::new());
    }
    let (mut build, target) = board_build(board)?;
    let mut today = Compiler::for_board(board, target, Libraries::of(&mut build, Some(target))?)?;
    let flags = LINK.iter().chain(flags);
    today.flags.extend(flags.map(ToString::to_string));
    let tree = NEWEST.sources()?;
    let build = |firmware: &Firmware| {
        let source = tree.join(firmware.source());
        today.build(firmware.name(), &source, output)
    };
    changed.into_iter().map(build).collect()
}

impl Firmware {
    const fn main(package: &'static str) -> Self {
        Self {
            package,
            is_witness: false,
        }
    }

    const fn witness(package: &'static str) -> Self {
        Self {
            package,
            is_witness: true,
        }
    }

    /// The name of its image, by which `pico.mjs` selects a test.
    fn name(self) -> &'static str {
        if self.is_witness {
            "witness"
        } else {
            self.package
        }
    }

    fn directory(self) -> String {
        match self.package {
            UART => format!("embedded-example/{}", self.package),
            package => format!("{BOARDS}/{package}"),
        }
    }

    fn source(self) -> String {
        let file = if self.is_witness { "witness" } else { "main" };
        format!("{}/src/{file}.rs", self.directory())
    }

    /// Returns whether the released code differs from today's, which the other steps test. Fails if either tree lacks it.
    fn has_changed(self) -> Result<bool> {
        let source = self.source();
        let has_changed = code(&NEWEST.sources()?.join(&source))? != code(&root().join(&source))?;
        if !has_changed {
            console::note(&format!("{source}: the released program is today's"));
        }
        Ok(has_changed)
    }

    /// Builds a copy of a standalone package for the Pico. No board package has its dependencies and their features.
    fn build_with_own_manifest(self) -> Result<()> {
        let released = NEWEST.sources()?.join(self.directory());
        let package = emptied(NEWEST.directory().join(self.package))?;
        copy(&released, &package)?;
        let lock = root().join(BOARDS).join("Cargo.lock");
        fs::copy(lock, package.join("Cargo.lock"))?;
        let manifest = package.join("Cargo.toml");
        let library = format!("path = {:?}", root().join("embedded-example"));
        change(&manifest, "path = \"..\"", &library)?;
        // The binary must not overwrite that of today's package.
        change(&manifest, "name = \"", "name = \"released-")?;
        let mut cargo = cargo_like_boards(package_targets()["pico"])?;
        run(cargo.arg("--manifest-path").arg(manifest))
    }
}

fn in_qemu(firmware: &Path) -> Result<()> {
    Tool::Qemu.require()?;
    let mut cluster = program(workspace::emulator()?);
    run(cluster.arg(firmware).args(["--script", SCRIPT]))
}
