//! Detects and installs Debian packages.

use crate::util::{
    console,
    process::{ask, program, run},
};
use anyhow::Result;
use std::fs;

/// Whether a tool is installed, and otherwise how to get it.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Found {
    Ready,
    /// These Debian packages provide the tool.
    Debian(Vec<&'static str>),
    /// The user must install the tool. The text says how.
    Missing(String),
}

/// Installs Debian packages with `apt-get`.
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

pub(crate) fn is_debian_root() -> bool {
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
    fn debian_is_told_from_its_children() {
        assert!(is_debian("NAME=Debian\nID=debian\n"));
        assert!(is_debian("ID=\"debian\"\n"));
        assert!(!is_debian("ID=ubuntu\nID_LIKE=debian\n"));
        assert!(!is_debian(""));
    }
}
