//! The released firmware, on today's library and board packages.

use super::{
    compiler::{Compiler, Output},
    libraries::Libraries,
    sources::{code, read},
    versions::{RELEASES, Release},
};
use crate::{
    firmware::{board_build, convert, pico_emulator},
    process::{program, root, run},
    readme, say,
    tools::Tool,
    workspace,
};
use anyhow::{Context, Result};
use std::{
    collections::HashSet,
    path::{Path, PathBuf},
};

const BOARDS: &str = "embedded-example/boards";
const README: &str = "embedded-example/README.md";

/// Each board, and the packages with programs for it. The Pico 2 has the sources of the Pico.
const PACKAGES: [(&str, &[&str]); 5] = [
    ("qemu-mps2", &["qemu-mps2"]),
    ("pico", &["pico", "pico-pump", "pico-junction"]),
    ("esp32-c3", &["esp32-c3"]),
    ("nrf52840-dk", &["nrf52840-dk"]),
    ("nucleo-g474re", &["nucleo-g474re"]),
];

/// The libraries of the boards hold only bitcode, so linking generates all code of a program. These flags do that fast.
const LINK: [&str; 4] = [
    "-Clto=fat",
    "-Copt-level=0",
    "-Clink-arg=--nmagic",
    "-Clink-arg=-Tlink.x",
];

const SCRIPT: &str = "tests/released/firmware/qemu.txt";

struct Firmware {
    release: Release,
    /// The name of its package, or `readme`.
    name: &'static str,
    source: PathBuf,
}

/// Compiles each released firmware that differs from today's, and runs it if its board has an emulator.
pub(crate) fn test() -> Result<()> {
    let mut images = Vec::new();
    for (board, packages) in PACKAGES {
        let mut all = in_packages(packages)?;
        if board == "pico" {
            all.extend(in_readmes()?);
        }
        if all.is_empty() {
            say::note(&format!("{board}: the released programs are today's"));
            continue;
        }
        let (mut build, target) = board_build(board)?;
        let libraries = Libraries::of(&mut build, Some(target))?;
        let today = Compiler::for_board(board, target, libraries)?;
        for firmware in all {
            let build = |output, flags: &[&str]| firmware.build(today.clone(), output, flags);
            match board {
                "qemu-mps2" => in_qemu(&build(Output::Program, &[])?)?,
                "pico" => {
                    let built = build(Output::Program, &["-Clink-arg=-Tlink-rp.x"])?;
                    images.push(convert(board, &built)?);
                }
                _ => _ = build(Output::Check, &[])?,
            }
        }
    }
    run(program("node")
        .args(["--test-reporter=spec", "tests/released/firmware/pico.mjs"])
        .arg(pico_emulator()?)
        .args(images))
}

/// The released programs of these packages, each once, without those that the packages still have.
fn in_packages(packages: &[&'static str]) -> Result<Vec<Firmware>> {
    let mut all = Vec::new();
    for &name in packages {
        let path = format!("{BOARDS}/{name}/src/main.rs");
        let mut seen = HashSet::from([code(&root().join(&path))?]);
        for release in RELEASES {
            let source = release.sources()?.join(&path);
            if source.exists() && seen.insert(code(&source)?) {
                all.push(Firmware {
                    release,
                    name,
                    source,
                });
            }
        }
    }
    Ok(all)
}

/// The same for the application in the README.
fn in_readmes() -> Result<Vec<Firmware>> {
    let application = |tree: PathBuf| {
        let page = read(&tree.join(README))?;
        anyhow::Ok(readme::blocks(&page, "rust").next().map(str::to_owned))
    };
    let mut seen = HashSet::from([application(root())?.context("the README has no program")?]);
    let mut all = Vec::new();
    for release in RELEASES {
        if let Some(text) = application(release.sources()?)?
            && seen.insert(text.clone())
        {
            let source = release.write("embedded_readme", &text)?;
            all.push(Firmware {
                release,
                name: "readme",
                source,
            });
        }
    }
    Ok(all)
}

impl Firmware {
    fn build(&self, mut compiler: Compiler, output: Output, flags: &[&str]) -> Result<PathBuf> {
        // `serve` has had a second parameter since 0.1.1, and no signature fits both calls. So a firmware of 0.1.0 keeps
        // its USB console.
        if read(&self.source)?.contains("board_usb::serve(driver)") {
            compiler.add(self.release, "board_usb", &format!("{BOARDS}/usb"))?;
        }
        // A program that uses no board library brings its own memory map.
        let package = self.release.sources()?.join(BOARDS).join(self.name);
        if package.join("memory.x").exists() && !package.join("src/lib.rs").exists() {
            compiler.flags.push(format!("-L{}", package.display()));
        }
        let flags = LINK.iter().chain(flags);
        compiler.flags.extend(flags.map(ToString::to_string));
        compiler.build(self.release, self.name, &self.source, output)
    }
}

fn in_qemu(firmware: &Path) -> Result<()> {
    Tool::Qemu.require()?;
    let mut cluster = program(workspace::program("raftbare-emulator")?);
    run(cluster.arg(firmware).args(["--script", SCRIPT]))
}
