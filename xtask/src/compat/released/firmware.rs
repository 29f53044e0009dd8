//! The released firmware, on today's library and board packages.

use super::{
    compiler::{Compiler, Output},
    libraries::Libraries,
    sources::{change, code, emptied, read},
    versions::{RELEASES, Release},
};
use crate::{
    firmware::{TUTORIAL, board_build, cargo_like_boards, convert, package_targets, pico_emulator},
    npm::copy,
    setup::tools::Tool,
    util::{
        console,
        process::{program, root, run},
        readme, workspace,
    },
};
use anyhow::{Context, Result};
use std::{
    collections::HashSet,
    fs,
    path::{Path, PathBuf},
};

const BOARDS: &str = "embedded-example/boards";
/// The page with the application in releases that have no tutorial.
const README: &str = "embedded-example/README.md";

/// The packages with programs for the Pico. The Pico 2 has the same sources.
const PICO: [&str; 4] = ["pico", "pico-pump", "pico-junction", "pico-tank"];
/// The package for the Pico that uses no board crate, and is outside of their directory.
const UART: &str = "uart";
/// The boards without an emulator, and the firmware that logs through a debug probe. Each has a package of its name.
const CHECKED: [&str; 5] = [
    "esp32-c3",
    "nrf52840-dk",
    "nucleo-g474re",
    "nucleo-pump",
    "pico-defmt",
];

/// The libraries of the boards hold only bitcode, so linking generates all code of a program. These flags do that fast.
const LINK: [&str; 4] = [
    "-Clto=fat",
    "-Copt-level=0",
    "-Clink-arg=--nmagic",
    "-Clink-arg=-Tlink.x",
];

/// The binaries of a package, in its directory `src`.
const MAIN: &str = "main.rs";
const WITNESS: &str = "witness.rs";

const SCRIPT: &str = "tests/released/firmware/qemu.txt";

struct Firmware {
    release: Release,
    /// The name of its package, or `readme` for the application in the manual.
    package: &'static str,
    source: PathBuf,
}

/// Runs each released firmware that differs from today's in its emulator.
pub(crate) fn test() -> Result<()> {
    check_types()?;
    for uart in in_packages(&[UART], &[MAIN])? {
        uart.build_with_own_manifest()?;
    }
    // The witness for QEMU runs the same library code as the one for the Pico, which is tested below.
    let witness = in_packages(&["qemu-mps2"], &[WITNESS])?;
    build_all("qemu-mps2", &witness, Output::Check, &[])?;
    let qemu = in_packages(&["qemu-mps2"], &[MAIN])?;
    for built in build_all("qemu-mps2", &qemu, Output::Program, &[])? {
        in_qemu(&built)?;
    }
    let mut pico = in_packages(&PICO, &[MAIN, WITNESS])?;
    pico.extend(in_pages()?);
    let flags = ["-Clink-arg=-Tlink-rp.x"];
    let built = build_all("pico", &pico, Output::Program, &flags)?;
    let images = built.iter().map(|built| convert("pico", built));
    let images = images.collect::<Result<Vec<_>>>()?;
    run(program("node")
        .args(["--test-reporter=spec", "tests/released/firmware/pico.mjs"])
        .arg(pico_emulator()?)
        .args(images))
}

/// Checks the types of each released firmware that no emulator runs, if it differs from today's.
fn check_types() -> Result<()> {
    for board in CHECKED {
        let all = in_packages(&[board], &[MAIN, WITNESS])?;
        build_all(board, &all, Output::Check, &[])?;
    }
    Ok(())
}

fn build_all(
    board: &'static str,
    all: &[Firmware],
    output: Output,
    flags: &[&str],
) -> Result<Vec<PathBuf>> {
    if all.is_empty() {
        console::note(&format!("{board}: the released programs are today's"));
        return Ok(Vec::new());
    }
    let (mut build, target) = board_build(board)?;
    let today = Compiler::for_board(board, target, Libraries::of(&mut build, Some(target))?);
    let build = |firmware: &Firmware| firmware.build(today.clone(), output, flags);
    all.iter().map(build).collect()
}

fn directory_of(package: &str) -> String {
    match package {
        UART => format!("embedded-example/{UART}"),
        _ => format!("{BOARDS}/{package}"),
    }
}

/// The released programs of these packages, each once, without those that the packages still have.
fn in_packages(packages: &[&'static str], files: &[&str]) -> Result<Vec<Firmware>> {
    let mut all = Vec::new();
    let programs = packages
        .iter()
        .flat_map(|&package| files.iter().map(move |file| (package, file)));
    for (package, file) in programs {
        let path = format!("{}/src/{file}", directory_of(package));
        if *file == WITNESS && !root().join(&path).exists() {
            continue;
        }
        let mut seen = HashSet::from([code(&root().join(&path))?]);
        for release in RELEASES {
            let source = release.sources()?.join(&path);
            if source.exists() && seen.insert(code(&source)?) {
                all.push(Firmware {
                    release,
                    package,
                    source,
                });
            }
        }
    }
    Ok(all)
}

/// The same for the application in the tutorial.
fn in_pages() -> Result<Vec<Firmware>> {
    let application = |tree: PathBuf| {
        let has_tutorial = tree.join(TUTORIAL).exists();
        let page = read(&tree.join(if has_tutorial { TUTORIAL } else { README }))?;
        anyhow::Ok(readme::blocks(&page, "rust").next().map(str::to_owned))
    };
    let mut seen = HashSet::from([application(root())?.context("the tutorial has no program")?]);
    let mut all = Vec::new();
    for release in RELEASES {
        if let Some(text) = application(release.sources()?)?
            && seen.insert(text.clone())
        {
            let source = release.write("embedded_readme", &text)?;
            all.push(Firmware {
                release,
                package: "readme",
                source,
            });
        }
    }
    Ok(all)
}

impl Firmware {
    /// Builds a copy of a standalone package for the Pico. No board package has its dependencies and their features.
    fn build_with_own_manifest(&self) -> Result<()> {
        let released = self.release.sources()?.join(directory_of(self.package));
        let package = emptied(self.release.directory().join(self.package))?;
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

    fn build(&self, mut compiler: Compiler, output: Output, flags: &[&str]) -> Result<PathBuf> {
        // `serve` has had a second parameter since 0.1.1, and no signature fits both calls. So a firmware of 0.1.0 keeps
        // its USB console.
        if read(&self.source)?.contains("board_usb::serve(driver)") {
            compiler.add(self.release, "board_usb", &format!("{BOARDS}/usb"))?;
        }
        // A program that uses no board library brings its own memory map.
        let package = self.release.sources()?.join(directory_of(self.package));
        if package.join("memory.x").exists() && !package.join("src/lib.rs").exists() {
            compiler.flags.push(format!("-L{}", package.display()));
        }
        let flags = LINK.iter().chain(flags);
        compiler.flags.extend(flags.map(ToString::to_string));
        let name = if self.source.ends_with(WITNESS) {
            "witness"
        } else {
            self.package
        };
        compiler.build(self.release, name, &self.source, output)
    }
}

fn in_qemu(firmware: &Path) -> Result<()> {
    Tool::Qemu.require()?;
    let mut cluster = program(workspace::emulator()?);
    run(cluster.arg(firmware).args(["--script", SCRIPT]))
}
