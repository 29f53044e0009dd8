//! Detects and installs the external tools that steps need.

use crate::{
    setup::{
        debian::{Found, has_package, may_install, missing},
        deploy, engines, javascript, lean, python, size_limits, std_library,
    },
    util::process::{ask, cargo, is_installed, program},
};
use anyhow::Result;
use std::env::consts::OS;

/// A prerequisite that a machine may lack.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tool {
    /// A browser for the pages.
    Browser,
    Clippy,
    /// The standard library for microcontrollers and WebAssembly.
    Cross,
    Curl,
    /// What checks the deployment files, or downloads their checkers.
    Deploy,
    /// Firefox and WebKit.
    Engines,
    HaProxy,
    /// The git history, with the released versions.
    History,
    /// Lean, or what downloads it.
    Lean,
    /// Linux with glibc, whose calls a test can intercept.
    Linux,
    /// A toolchain that builds the standard library from source, as the size limits assume.
    MeasuredRust,
    /// The linker and C compiler for Windows.
    MinGw,
    /// Network namespaces, in which WebRTC is tested.
    Namespaces,
    Node,
    Python,
    /// The emulator of the boards.
    Qemu,
    Rustfmt,
    /// The program `sqlite3`.
    Sqlite,
    /// A shell, signals, Unix sockets and pseudo-terminals.
    Unix,
    Valgrind,
    Wine,
    Zsh,
}

impl Tool {
    pub(crate) fn find(self) -> Found {
        let by_package = |is_there: bool, package, remedy: &str| match is_there {
            true => Found::Ready,
            false => missing(&[package], remedy),
        };
        let by_check = |check: Result<()>| match check {
            Ok(()) => Found::Ready,
            Err(error) => Found::Missing(error.to_string()),
        };
        let component = |subcommand, name| match ask(cargo().args([subcommand, "--version"])) {
            Some(_) => Found::Ready,
            None => Found::Missing(format!(
                "{name} is missing: install it (with rustup: `rustup component add {name}`)"
            )),
        };
        match self {
            Self::Clippy => component("clippy", "clippy"),
            Self::Rustfmt => component("fmt", "rustfmt"),
            Self::Namespaces if javascript::has_network_namespaces() => Found::Ready,
            Self::Namespaces if !has_package("iproute2") => {
                missing(&["iproute2"], javascript::NO_NAMESPACES)
            }
            Self::Namespaces => Found::Missing(javascript::NO_NAMESPACES.to_owned()),
            Self::Browser if may_install() && javascript::lacks_headless_shell() => {
                Found::Debian(vec![javascript::HEADLESS_SHELL])
            }
            Self::Browser => by_package(
                javascript::browser().is_some(),
                javascript::HEADLESS_SHELL,
                "Chromium is missing: install it, or say where it is with the environment variable CHROMIUM",
            ),
            Self::Cross => std_library::find(),
            Self::Curl => by_package(is_installed("curl"), "curl", "curl is missing: install it"),
            Self::HaProxy => by_package(
                is_installed("haproxy"),
                "haproxy",
                "HAProxy is missing: install it",
            ),
            Self::MeasuredRust => size_limits::find(),
            Self::Linux | Self::Unix => match self.other_platform(OS) {
                None => Found::Ready,
                Some(platform) => Found::Missing(format!("this needs {platform}")),
            },
            Self::Deploy => deploy::find(),
            Self::Engines => engines::find(),
            Self::History => {
                let shallow = ask(program("git").args(["rev-parse", "--is-shallow-repository"]));
                match shallow.as_deref() {
                    Some("false") => Found::Ready,
                    Some(_) => Found::Missing(
                        "this clone lacks the released versions: run `git fetch --unshallow`"
                            .to_owned(),
                    ),
                    None => Found::Missing("this is not a clone of the git repository".to_owned()),
                }
            }
            Self::Lean => lean::find(),
            Self::MinGw => by_package(
                is_installed("x86_64-w64-mingw32-gcc"),
                "gcc-mingw-w64-x86-64-win32",
                "x86_64-w64-mingw32-gcc is missing: install MinGW-w64",
            ),
            Self::Wine => by_package(
                is_installed("wine"),
                "wine",
                "wine is missing: install Wine",
            ),
            Self::Zsh => by_package(is_installed("zsh"), "zsh", "zsh is missing: install it"),
            Self::Node => by_check(javascript::require_node().map(drop)),
            Self::Python => python::find(),
            Self::Qemu => by_package(
                is_installed("qemu-system-arm"),
                "qemu-system-arm",
                "qemu-system-arm is missing: install QEMU for Arm (Homebrew: qemu)",
            ),
            Self::Sqlite => by_package(
                is_installed("sqlite3"),
                "sqlite3",
                "sqlite3 is missing: install it",
            ),
            Self::Valgrind => by_package(
                is_installed("valgrind"),
                "valgrind",
                "valgrind is missing: install it",
            ),
        }
    }

    /// Returns whether steps can run without the tool, by skipping the tests that need it.
    pub(crate) fn is_optional(self) -> bool {
        matches!(self, Self::MeasuredRust | Self::Namespaces)
    }

    /// If the operating system `os` cannot have this tool, returns the systems that can.
    pub(crate) fn other_platform(self, os: &str) -> Option<&'static str> {
        match self {
            Self::Deploy | Self::Engines | Self::Linux | Self::Valgrind if os != "linux" => {
                Some("Linux")
            }
            Self::Unix if os == "windows" => Some("Linux or macOS"),
            _ => None,
        }
    }

    /// Fails with a remedy if the tool is missing, unless the user has asked for its installation.
    pub(crate) fn require(self) -> Result<()> {
        self.find().require()
    }
}

// No integration test: for that, `cargo test` would replace the xtask binary that is running it.
#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use super::*;
    use std::{env, fs, os::unix::fs::PermissionsExt, path::Path, process::Command};

    /// Makes the test's child process require valgrind.
    const IS_CHILD: &str = "RAFTBARE_IS_CHILD";

    /// This `PATH` lacks valgrind. Its user is root, and its `apt-get` only prints the arguments.
    fn write_mocks(path: &Path) -> Result<()> {
        let apt_get = r#"echo "ran $*" >&2; test "$2" = update"#;
        for (name, script) in [("id", "echo 0"), ("apt-get", apt_get)] {
            let file = path.join(name);
            fs::write(&file, format!("#!/bin/sh\n{script}\n"))?;
            fs::set_permissions(file, fs::Permissions::from_mode(0o755))?;
        }
        Ok(())
    }

    #[test]
    fn apt_get_runs_only_on_request() -> Result<()> {
        if env::var_os(IS_CHILD).is_some() {
            write_mocks(Path::new(&env::var("PATH")?))?;
            return Tool::Valgrind.require();
        }
        let path = tempfile::tempdir()?;
        let release = fs::read_to_string("/etc/os-release").unwrap_or_default();
        let is_debian = release.lines().any(|line| line == "ID=debian");
        for request in [None, Some("0"), Some("1")] {
            let output = Command::new(env::current_exe()?)
                .args(["apt_get_runs_only_on_request", "--nocapture"])
                .env_clear()
                .env(IS_CHILD, "1")
                .env("PATH", path.path())
                .envs(request.map(|value| ("XTASK_INSTALL_PACKAGES", value)))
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
}
