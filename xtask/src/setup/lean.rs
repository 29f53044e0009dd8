//! Finds or installs the version of Lean that `tests/proof/lean-toolchain` pins.

use crate::{
    setup::debian::Found,
    util::{
        console,
        process::{ask, is_installed, program, root, run, target_dir},
    },
};
use anyhow::Result;
use std::{env, fs, path::PathBuf, process::Command};

const TOOLCHAIN: &str = include_str!("../../../tests/proof/lean-toolchain");

fn version() -> &'static str {
    TOOLCHAIN.trim().trim_start_matches("leanprover/lean4:v")
}

fn is_in_path() -> bool {
    // In that directory, elan selects the pinned version.
    let directory = root().join("tests/proof");
    let answer = ask(program("lean").arg("--version").current_dir(directory));
    answer.is_some_and(|it| it.contains(&format!("version {},", version())))
}

pub(crate) fn find() -> Found {
    match is_installed("micromamba") || is_in_path() {
        true => Found::Ready,
        false => Found::Missing(format!(
            "Lean {} is missing: put it in PATH, or install micromamba, which downloads it",
            version()
        )),
    }
}

/// An installation of Lean.
#[derive(Debug)]
pub(crate) struct Lean {
    /// The directory of its programs, unless they are in `PATH`.
    programs: Option<PathBuf>,
}

impl Lean {
    /// Uses the Lean in `PATH` if it has the pinned version, and otherwise that of conda-forge.
    pub(crate) fn install() -> Result<Self> {
        if is_in_path() {
            return Ok(Self { programs: None });
        }
        let prefix = target_dir().join(format!("proof/lean-{}", version()));
        let done = prefix.join("installed");
        if !done.exists() {
            console::note("installing Lean, which takes 4 GB of disk");
            run(program("micromamba")
                .args(["create", "--quiet", "--yes", "--override-channels"])
                .args(["--channel=conda-forge", "--prefix"])
                .arg(&prefix)
                .arg(format!("lean4={}", version())))?;
            fs::write(done, "")?;
        }
        let programs = Some(prefix.join("bin"));
        Ok(Self { programs })
    }

    /// A command for Lean's build tool.
    pub(crate) fn lake(&self) -> Result<Command> {
        let mut command = program("lake");
        if let Some(programs) = &self.programs {
            // conda-forge's Lean compiles with the C compiler beside it.
            let inherited = env::var_os("PATH").unwrap_or_default();
            let paths = [programs.clone()].into_iter();
            command.env(
                "PATH",
                env::join_paths(paths.chain(env::split_paths(&inherited)))?,
            );
        }
        Ok(command)
    }
}
