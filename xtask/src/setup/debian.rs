//! Detects Debian packages, and installs the missing ones if the user has asked for that.

use crate::util::{
    console,
    process::{ask, program, run},
};
use anyhow::{Result, bail};
use std::{env, fs};

/// The variable that allows `apt-get install`. Unlike a flag, it reaches the steps, which are child processes.
/// It reaches their servers too, which would warn of an unknown name that begins with `RAFTBARE_`.
const INSTALL: &str = "XTASK_INSTALL_PACKAGES";

/// Whether a tool is installed, and otherwise how to get it.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Found {
    Ready,
    /// These Debian packages provide the tool, and may be installed. Only [`missing`] returns this.
    Debian(Vec<&'static str>),
    /// The user must install the tool. The text says how.
    Missing(String),
}

impl Found {
    /// Installs the packages, or fails with the remedy.
    pub(super) fn require(self) -> Result<()> {
        match self {
            Self::Ready => Ok(()),
            Self::Debian(packages) => install(&packages),
            Self::Missing(remedy) => bail!(remedy),
        }
    }
}

/// Returns how to get a missing tool that these packages provide. `remedy` is the advice for any platform.
pub(super) fn missing(packages: &[&'static str], remedy: &str) -> Found {
    if may_install() {
        return Found::Debian(packages.to_vec());
    }
    Found::Missing(format!(
        "{remedy}\n  On Debian, as root: run `apt-get install {}`, or set {INSTALL}=1",
        packages.join(" ")
    ))
}

/// Installs the packages of a [`Found::Debian`] with `apt-get`.
pub(crate) fn install(packages: &[&str]) -> Result<()> {
    console::note(&format!("installing from Debian: {}", packages.join(" ")));
    let apt = || {
        let mut apt = program("apt-get");
        apt.env("DEBIAN_FRONTEND", "noninteractive").arg("-q");
        apt
    };
    run(apt().arg("update"))?;
    run(apt()
        .args(["install", "-y", "--no-install-recommends"])
        .args(packages))
}

/// Whether the user has asked for system packages, and this process can install them.
pub(super) fn may_install() -> bool {
    env::var_os(INSTALL).is_some_and(|value| value == "1") && is_debian_root()
}

fn is_debian_root() -> bool {
    let release = fs::read_to_string("/etc/os-release").unwrap_or_default();
    is_debian(&release) && ask(program("id").arg("-u")).as_deref() == Some("0")
}

fn is_debian(os_release: &str) -> bool {
    os_release
        .lines()
        .filter_map(|line| line.strip_prefix("ID="))
        .any(|id| id.trim_matches('"') == "debian")
}

pub(crate) fn has_package(package: &str) -> bool {
    ask(program("dpkg-query").args(["-W", "-f", "${db:Status-Status}", package])).as_deref()
        == Some("installed")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn derived_distributions_are_not_debian() {
        assert!(is_debian("NAME=Debian\nID=debian\n"));
        assert!(is_debian("ID=\"debian\"\n"));
        assert!(!is_debian("ID=ubuntu\nID_LIKE=debian\n"));
        assert!(!is_debian(""));
    }
}
