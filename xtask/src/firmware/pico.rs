//! `cargo xtask pico`: runs the exact image that users copy to a Raspberry Pi Pico, on chips emulated in Node.js.

use super::{
    applications::{check_heap_limit, run_in_dev_profile},
    build::erasing_image,
    uf2::Family,
};
use crate::{
    firmware,
    util::{
        long::LONG,
        process::{program, root, run},
    },
};
use anyhow::{Context, Result, ensure};
use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
    thread::available_parallelism,
};

pub(crate) fn tests() -> Result<()> {
    let image = firmware::image("pico")?;
    let applications = firmware::applications()?.into_iter();
    check_heap_limit()?;
    play_the_readme()?;
    // Another profile compiles every dependency again.
    if env::var_os(LONG).is_some() {
        run_in_dev_profile()?;
    }
    let directory = firmware::pico_emulator()?;
    run(node(&directory)
        .arg("--test")
        .arg(format!("--test-concurrency={}", available_parallelism()?))
        .args(compiled(&directory)?)
        .env("RAFTBARE_UF2", image)
        .env("RAFTBARE_LIGHTS_UF2", firmware::image("pico-lights")?)
        .env("RAFTBARE_WITNESS_UF2", firmware::image("pico-witness")?)
        .env("RAFTBARE_DEFMT_UF2", firmware::image("pico-defmt")?)
        .env("RAFTBARE_ERASE_UF2", erasing_image(Family::Rp2040)?)
        .envs(applications.map(variable)))
}

/// The command that runs tests in the directory of the built emulator.
pub(crate) fn node(directory: &Path) -> Command {
    let mut node = program("node");
    node.current_dir(directory)
        .arg("--test-reporter=spec")
        .env("RAFTBARE_RELEASED_FILES", root().join("tests/released"));
    node
}

/// Runs the README's commands for boards, the last of which checks the pins of three Picos.
fn play_the_readme() -> Result<()> {
    let readme = fs::read_to_string(root().join("README.md"))?;
    for task in ["build", "emulate"] {
        let start = format!("cargo xtask firmware {task} ");
        let line = readme.lines().find(|line| line.starts_with(&start));
        let line = line.with_context(|| format!("the README has no command `{start}`"))?;
        run(program(env::current_exe()?).args(line.split_whitespace().skip(2)))?;
    }
    Ok(())
}

/// The variable by which the tests find the image of an application.
fn variable((name, image): (&str, PathBuf)) -> (String, PathBuf) {
    (format!("RAFTBARE_{}_UF2", name.to_uppercase()), image)
}

/// The compiled tests by name. Node.js would find them automatically, but not in every version.
fn compiled(directory: &Path) -> Result<Vec<String>> {
    let mut tests = Vec::new();
    for entry in fs::read_dir(directory.join("dist/test"))? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if name.ends_with(".test.js") {
            tests.push(format!("dist/test/{name}"));
        }
    }
    tests.sort_unstable();
    ensure!(!tests.is_empty(), "the compiler has made no tests");
    Ok(tests)
}
