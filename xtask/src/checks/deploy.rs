//! Checks the files in `docs/deploy` with the tools of systemd, Prometheus and Kubernetes.
//!
//! | File | Check |
//! |---|---|
//! | `jobs.service` | `systemd-analyze verify` has no warning. The unit's assertion fails until the commands in `earlier-releases.md` have moved the data |
//! | `kubernetes.yaml` | the API server of Kubernetes 1.34 accepts it under the `restricted` Pod Security Standard. The controllers create three pods, whose names are the peers. The disruption budget admits one eviction of a ready pod, and refuses a second. A rollout waits for a pod that is not ready, and scaling down does not. The repair pod has the volume, but no probes and no labels |
//! | `alerts.yaml` | `promtool` accepts the rules, and sees each alert stay silent and fire. `cargo test` checks that running nodes export each metric of the rules |

use crate::{
    setup::{deploy, tools::Tool},
    util::{
        console,
        process::{ask, program, root, run, shown},
    },
};
use anyhow::{Context as _, Result, ensure};
use std::{fs, path::Path};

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
    let binary = setting(&unit, "ExecStart=")?.trim_end_matches(" serve");
    let name = binary.rsplit('/').next().unwrap_or(binary);
    ensure!(
        ask(program("sh").args(["-c", r#"PATH= command -v "$0""#, name])).is_none(),
        "a shell runs its builtin `{name}` instead of {binary}: rename the binary"
    );
    // Without this setting, a host name that maps to 127.0.0.1 hides the node.
    setting(&unit, "Environment=RAFTBARE_LISTEN=")?;
    // The unit declares its network trusted.
    setting(&unit, "IPAddressDeny=any")?;
    // The unit's executable must exist.
    fs::write(&copy, unit.replace(binary, "/bin/true"))?;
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
    data_move(&unit)
}

/// Returns the rest of the unit's line that begins with `key`.
fn setting<'a>(unit: &'a str, key: &str) -> Result<&'a str> {
    let value = unit.lines().find_map(|line| line.strip_prefix(key));
    value.with_context(|| format!("the unit has no line {key}"))
}

/// Checks that the unit does not start beside data at the top of its volume, and that the guide's commands move that data.
fn data_move(unit: &str) -> Result<()> {
    const FILES: [&str; 2] = ["store", "state.sqlite"];
    let volume = tempfile::tempdir()?;
    let mount_point = setting(unit, "RequiresMountsFor=")?;
    let relocate = |text: &str| text.replace(mount_point, &volume.path().to_string_lossy());
    let assertion = format!("AssertPathExists={}", setting(unit, "AssertPathExists=")?);
    let starts =
        || ask(program("systemd-analyze").args(["condition", &relocate(&assertion)])).is_some();
    for name in FILES {
        fs::write(volume.path().join(name), "")?;
    }
    ensure!(!starts(), "the unit starts an empty node beside old data");

    let guide = fs::read_to_string(root().join("docs/guides/earlier-releases.md"))?;
    let mut blocks = guide.split("```").filter_map(|it| it.strip_prefix("sh\n"));
    let commands = blocks.find(|it| it.contains("mv store"));
    let commands = commands.context("the guide has no commands that move the store")?;
    // This machine has no such user.
    let commands = relocate(commands).replace("-o jobs -g jobs ", "");
    run(program("sh").args(["-c", &commands]))?;
    let data_dir = relocate(setting(unit, "Environment=RAFTBARE_DATA_DIR=")?);
    let is_moved = |name: &&str| Path::new(&data_dir).join(name).exists();
    ensure!(
        FILES.iter().all(is_moved) && starts(),
        "the unit does not start with its data after the guide's commands"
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
