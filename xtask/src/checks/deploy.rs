//! Checks the files in `docs/deploy` with the tools of systemd, Prometheus and Kubernetes.

use crate::{
    setup::{deploy, tools::Tool},
    util::{
        console,
        process::{program, root, run, shown},
    },
};
use anyhow::{Result, ensure};
use std::fs;

const RULES: &str = "docs/deploy/alerts.yaml";
const RULE_TESTS: &str = "xtask/src/checks/deploy/alerts.test.yaml";

pub(crate) fn check() -> Result<()> {
    Tool::Deploy.require()?;
    systemd()?;
    alerts()?;
    kubernetes()
}

fn systemd() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let copy = directory.path().join("jobs.service");
    let unit = fs::read_to_string(root().join("docs/deploy/jobs.service"))?;
    // The unit's executable must exist.
    fs::write(&copy, unit.replace("/usr/local/bin/jobs", "/bin/true"))?;
    let mut verify = program("systemd-analyze");
    verify.args(["verify", "--recursive-errors=no"]).arg(copy);
    console::command(&shown(&verify));
    // An unknown key or a wrong value can be a mere warning.
    let output = verify.output()?;
    let warnings = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success() && warnings.is_empty(),
        "systemd rejects the unit:\n{warnings}"
    );
    Ok(())
}

fn alerts() -> Result<()> {
    let tests = fs::read_to_string(root().join(RULE_TESTS))?;
    for line in fs::read_to_string(root().join(RULES))?.lines() {
        if let Some((_, name)) = line.split_once("- alert: ") {
            ensure!(
                tests.contains(&format!("alertname: {name}\n")),
                "{name} has no test: add one to {RULE_TESTS}"
            );
        }
    }
    let promtool = deploy::promtool()?;
    run(program(&promtool).args(["check", "rules", RULES]))?;
    run(program(&promtool).args(["test", "rules", RULE_TESTS]))
}

fn kubernetes() -> Result<()> {
    let directory = tempfile::tempdir()?;
    // The servers get only a loopback interface, and end with the script, which is the first process of their namespace.
    run(program("unshare")
        .args(["--map-root-user", "--net", "--pid", "--kill-child", "sh"])
        .arg(root().join("xtask/src/checks/deploy/kubernetes.sh"))
        .arg(deploy::kubernetes()?)
        .arg(root().join("docs/deploy/kubernetes.yaml"))
        .current_dir(&directory))
}
