//! Python and its virtual environments.

use crate::util::process::{ask, program, run};
use anyhow::{Context, Result, ensure};
use std::{
    fs,
    path::{Path, PathBuf},
};

pub(super) const MISSING: &str = "Python 3.11 or later is missing, or its module venv: install both (on Debian: `apt-get install python3-venv`)";

/// Python's installer for Windows has no `python3`.
const PYTHON: &str = if cfg!(windows) { "python" } else { "python3" };

pub(super) fn is_ready() -> bool {
    let check = "import ensurepip, sys; assert sys.version_info >= (3, 11)";
    ask(program(PYTHON).args(["-c", check])).is_some()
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
        ensure!(is_ready(), MISSING);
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
