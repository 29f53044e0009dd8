//! Finds and installs the tools that check the deployment files.

use crate::{
    setup::{
        debian::{Found, may_install, missing},
        javascript::has_network_namespaces,
    },
    util::process::{ask, is_installed, program, run, target_dir},
};
use anyhow::{Context, Result};
use std::{fs, path::PathBuf};

const KUBERNETES: &str = "1.34";

const MISSING: &str = "the deployment files are checked on Linux with user namespaces: install micromamba, promtool, \
    systemd-analyze, openssl and iproute2";

pub(crate) fn find() -> Found {
    let can_download =
        is_installed("micromamba") && (is_installed("promtool") || is_installed("apt-get"));
    let has_packages =
        is_installed("systemd-analyze") && is_installed("openssl") && has_network_namespaces();
    match (can_download, has_packages) {
        (true, true) => Found::Ready,
        (true, false) => missing(&["iproute2", "openssl", "systemd"], MISSING),
        (false, _) => Found::Missing(MISSING.to_owned()),
    }
}

/// Returns the path of `promtool`. Debian's package is only unpacked, because installing it would start a server.
pub(crate) fn promtool() -> Result<PathBuf> {
    if is_installed("promtool") {
        return Ok("promtool".into());
    }
    let file = target_dir().join("deploy/promtool");
    if !file.exists() {
        fs::create_dir_all(target_dir().join("deploy"))?;
        let download = tempfile::tempdir_in(target_dir())?;
        if may_install() {
            run(program("apt-get").args(["-q", "update"]))?;
        }
        let has_own_package =
            ask(program("apt-cache").args(["show", "promtool"])).is_some_and(|it| !it.is_empty());
        let package = if has_own_package {
            "promtool"
        } else {
            "prometheus"
        };
        run(program("apt-get")
            .args(["-q", "download", package])
            .current_dir(&download))
        .context("cannot download promtool: run `apt-get update`, or install promtool")?;
        let archive = fs::read_dir(&download)?
            .next()
            .context("apt-get has downloaded nothing")??;
        run(program("dpkg-deb")
            .arg("--extract")
            .arg(archive.path())
            .arg(download.path()))?;
        fs::rename(download.path().join("usr/bin/promtool"), &file)?;
    }
    Ok(file)
}

/// Returns a directory with etcd and the binaries of Kubernetes.
pub(crate) fn kubernetes() -> Result<PathBuf> {
    let prefix = target_dir().join(format!("deploy/kubernetes-{KUBERNETES}"));
    let done = prefix.join("installed");
    if !done.exists() {
        run(program("micromamba")
            .args(["create", "--quiet", "--yes", "--override-channels"])
            .args(["--channel=conda-forge", "--prefix"])
            .arg(&prefix)
            .arg("etcd")
            .args(["server", "client"].map(|it| format!("kubernetes-{it}={KUBERNETES}"))))?;
        fs::write(done, "")?;
    }
    Ok(prefix.join("bin"))
}
