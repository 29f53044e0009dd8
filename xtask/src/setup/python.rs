//! Python and its virtual environments.

use crate::{
    setup::debian::{Found, missing},
    util::process::{ask, program, run},
};
use anyhow::{Context, Result};
use std::{
    fs,
    path::{Path, PathBuf},
};

const MISSING: &str = "Python 3.11 or later is missing, or its module venv: install both";

/// Python's installer for Windows has no `python3`.
const PYTHON: &str = if cfg!(windows) { "python" } else { "python3" };

pub(super) fn find() -> Found {
    let check = "import ensurepip, sys; assert sys.version_info >= (3, 11)";
    match ask(program(PYTHON).args(["-c", check])) {
        Some(_) => Found::Ready,
        None => missing(&["python3-venv"], MISSING),
    }
}

/// Creates a virtual environment with these requirements, unless it is up to date. Returns its interpreter.
pub(crate) fn environment(directory: &Path, requirements: &Path) -> Result<PathBuf> {
    let python = directory.join(if cfg!(windows) {
        "Scripts/python.exe"
    } else {
        "bin/python"
    });
    let installed = directory.join("requirements.txt");
    if !python.exists() || fs::read(&installed).ok() != Some(fs::read(requirements)?) {
        find().require()?;
        run(program(PYTHON)
            .args(["-m", "venv", "--clear"])
            .arg(directory))?;
        run(program(&python)
            .args(["-m", "pip", "install", "--quiet", "--requirement"])
            .arg(requirements))
        .context("cannot download the Python packages. Is there a network?")?;
        fs::copy(requirements, installed)?;
    }
    Ok(python)
}
