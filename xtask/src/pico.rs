//! `cargo xtask pico`: runs the very file that is dropped on a Raspberry Pi Pico on emulated chips, in node.

use crate::{
    firmware,
    javascript::require_node,
    long::LONG,
    npm::{copy, install_packages},
    once::make_once,
    process::{program, root, run, target_dir},
};
use anyhow::{Context, Result, ensure};
use std::{
    env, fs,
    path::{Path, PathBuf},
};

/// The folders with the tests. Everything else beside them belongs to npm.
const SOURCES: [&str; 3] = ["scripts", "src", "test"];
const MANIFESTS: [&str; 4] = [
    ".npmrc",
    "package.json",
    "package-lock.json",
    "tsconfig.json",
];

pub(crate) fn tests() -> Result<()> {
    let image = firmware::image("pico")?;
    let applications = firmware::applications()?.into_iter();
    let folder = emulator()?;
    run(program("node")
        .current_dir(&folder)
        .args(["--test", "--test-concurrency=2", "--test-reporter=spec"])
        .args(compiled(&folder)?)
        .env("RAFTBARE_UF2", image)
        .envs(applications.map(variable)))
}

/// Builds the emulator. Returns its folder.
pub(crate) fn emulator() -> Result<PathBuf> {
    require_node()?;
    let folder = target_dir().join("pico");
    make_once("emulator of the Pico", || {
        bring(&folder)?;
        run(program("node")
            .current_dir(&folder)
            .arg("node_modules/typescript/bin/tsc"))
    })?;
    Ok(folder)
}

/// The variable by which the tests find the image of an application.
fn variable((name, image): (&str, PathBuf)) -> (String, PathBuf) {
    (format!("RAFTBARE_{}_UF2", name.to_uppercase()), image)
}

/// Brings the sources to a folder outside of the tree, with the packages that the lock file names.
fn bring(folder: &Path) -> Result<()> {
    let from = root().join("tests/pico");
    for stale in SOURCES.into_iter().chain(["dist"]) {
        if folder.join(stale).exists() {
            fs::remove_dir_all(folder.join(stale))?;
        }
    }
    for name in SOURCES {
        copy(&from.join(name), &folder.join(name))?;
    }
    for name in MANIFESTS {
        fs::copy(from.join(name), folder.join(name))
            .with_context(|| format!("cannot copy {name}"))?;
    }
    install_packages(folder)
}

/// The compiled tests by name. Node.js would find them automatically, but not in every version.
fn compiled(folder: &Path) -> Result<Vec<String>> {
    let mut tests = Vec::new();
    for entry in fs::read_dir(folder.join("dist/test"))? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if name.ends_with(".test.js") && (name != "long.test.js" || env::var_os(LONG).is_some()) {
            tests.push(format!("dist/test/{name}"));
        }
    }
    tests.sort_unstable();
    ensure!(!tests.is_empty(), "the compiler has made no tests");
    Ok(tests)
}
