//! The packages that `cargo xtask firmware new` of the last release writes, and its pump for the Nucleo, on today's libraries.

use super::{
    sources::{change, emptied, read},
    versions::NEWEST,
};
use crate::{
    firmware::{NEW_CHOICES, build_new, chips, convert, nucleo_pump_of},
    util::process::{cargo, program, root, run, target_dir},
};
use anyhow::{Context, Result};
use std::{env, fs, path::Path};

/// Lets `released.elf` in a directory fill the stores of a cluster, and `upgraded.elf` open them.
type Upgrade = fn(&Path) -> Result<()>;
const UPGRADES: [(&str, Upgrade); 2] =
    [("pico", upgrade_picos), ("nucleo-g474re", upgrade_nucleos)];

/// Switches the lights on with the released program, and expects them on after an upgrade.
const PICO_SCRIPT: &str = "\
wait 1 s
press 1 GP14
expect all GP15 high
install all upgraded.uf2
expect all GP15 low
expect all GP15 high
press 2 GP14
expect all GP15 low
";

pub(crate) fn test() -> Result<()> {
    let tree = NEWEST.sources()?;
    let scratch = emptied(NEWEST.directory().join("new-packages"))?;
    for choice in NEW_CHOICES {
        let package = scratch.join(choice);
        run(cargo()
            .current_dir(&tree)
            .env("CARGO_TARGET_DIR", target_dir().join("released/xtask"))
            .args(["xtask", "firmware", "new", choice])
            .arg(&package))?;
        // In the shared target directory, each package needs a name of its own.
        let name = format!("released-new-{choice}");
        let manifest = package.join("Cargo.toml");
        let example = read(&manifest)?;
        let line = example.lines().find(|line| line.starts_with("name = "));
        let line = line.context("the package has no name")?;
        change(&manifest, line, &format!("name = \"{name}\""))?;
        // The program imports its library by the old name.
        let library = format!("\n[lib]\n{}\n", line.replace('-', "_"));
        fs::write(&manifest, read(&manifest)? + &library)?;

        let build_as = |file| -> Result<()> {
            fs::copy(build_new(choice, &manifest, &name)?, package.join(file))?;
            Ok(())
        };
        let upgrade = UPGRADES.iter().find(|(board, _)| *board == choice);
        if upgrade.is_some() {
            build_as("released.elf")?;
        }
        change(&manifest, &in_toml(&tree)?, &in_toml(&root())?)?;
        build_as("upgraded.elf")?;
        if let Some((_, upgrade)) = upgrade {
            upgrade(&package)?;
        }
    }
    upgrade_pump(&tree, &emptied(scratch.join("nucleo-pump"))?)
}

/// This pump has only 256 KiB for its program, because its store fills the other bank.
fn upgrade_pump(tree: &Path, directory: &Path) -> Result<()> {
    let [released, upgraded] = nucleo_pump_of(tree)?;
    fs::copy(released, directory.join("released.elf"))?;
    fs::copy(upgraded, directory.join("upgraded.elf"))?;
    chips::test_file("scenarios/released_pump.py", directory)
}

/// The path as a manifest has it, without the quotes.
fn in_toml(path: &Path) -> Result<String> {
    Ok(serde_json::to_string(path)?.trim_matches('"').to_owned())
}

fn upgrade_nucleos(package: &Path) -> Result<()> {
    chips::test_file("scenarios/released_nucleo.py", package)
}

fn upgrade_picos(package: &Path) -> Result<()> {
    convert("pico", &package.join("upgraded.elf"))?;
    let script = package.join("upgrade.txt");
    fs::write(&script, PICO_SCRIPT)?;
    run(program(env::current_exe()?)
        .args(["firmware", "emulate"])
        .arg(package.join("released.elf"))
        .arg("--script")
        .arg(script))
}
