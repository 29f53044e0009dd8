//! xtask installs system packages only on request.
#![cfg(target_os = "linux")]

use std::{fs, os::unix::fs::PermissionsExt, process::Command};

#[test]
fn apt_get_runs_only_on_request() -> anyhow::Result<()> {
    // This `PATH` lacks valgrind. Its user is root, and its `apt-get` only prints the arguments.
    let path = tempfile::tempdir()?;
    let apt_get = r#"echo "ran $*" >&2; test "$2" = update"#;
    for (name, script) in [("id", "echo 0"), ("apt-get", apt_get)] {
        let file = path.path().join(name);
        fs::write(&file, format!("#!/bin/sh\n{script}\n"))?;
        fs::set_permissions(file, fs::Permissions::from_mode(0o755))?;
    }
    let release = fs::read_to_string("/etc/os-release").unwrap_or_default();
    let is_debian = release.lines().any(|line| line == "ID=debian");
    for request in [None, Some("0"), Some("1")] {
        let output = Command::new(env!("CARGO_BIN_EXE_xtask"))
            .args(["test", "--only", "limits"])
            .env_clear()
            .env("PATH", path.path())
            .env("CARGO_TARGET_DIR", path.path())
            .envs(request.map(|value| ("RAFTBARE_INSTALL_PACKAGES", value)))
            .output()?;
        let text = String::from_utf8(output.stderr)?;
        if request == Some("1") && is_debian {
            let install = "ran -q install -y --no-install-recommends valgrind";
            assert!(text.contains(install), "{text}");
        } else {
            assert!(!text.contains("ran -q"), "{text}");
            assert!(text.contains("run `apt-get install valgrind`"), "{text}");
        }
    }
    Ok(())
}
