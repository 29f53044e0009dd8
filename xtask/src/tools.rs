//! The programs that steps need: which are missing, and how to get them.

use crate::{
    debian::{Found, install, is_debian_root},
    javascript,
    process::{ask, is_installed, program},
    toolchain,
};
use anyhow::{Result, bail};

/// Something that not every machine has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tool {
    /// A browser for the pages.
    Browser,
    /// The standard library for microcontrollers and WebAssembly.
    Cross,
    /// The git history, with the released versions.
    History,
    /// The linker and C compiler for Windows.
    MinGw,
    Node,
    /// The emulator of the boards.
    Qemu,
    /// The program `sqlite3`.
    Sqlite,
    Valgrind,
    Wine,
}

impl Tool {
    pub(crate) fn find(self) -> Found {
        let by_package = |is_there: bool, package, remedy: &str| match is_there {
            true => Found::Ready,
            false if is_debian_root() => Found::Debian(vec![package]),
            false => Found::Missing(remedy.to_owned()),
        };
        match self {
            Self::Browser => by_package(
                javascript::browser().is_some(),
                "chromium-headless-shell",
                "Chromium is missing: install it, or say where it is with the environment variable CHROMIUM",
            ),
            Self::Cross => toolchain::find(),
            Self::History => {
                let shallow = ask(program("git").args(["rev-parse", "--is-shallow-repository"]));
                match shallow.as_deref() {
                    Some("false") => Found::Ready,
                    Some(_) => Found::Missing(
                        "this clone lacks the released versions: run `git fetch --unshallow`"
                            .to_owned(),
                    ),
                    None => Found::Missing("this is no clone of the git repository".to_owned()),
                }
            }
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
            Self::Node => match javascript::require_node() {
                Ok(()) => Found::Ready,
                Err(error) => Found::Missing(error.to_string()),
            },
            Self::Qemu => by_package(
                is_installed("qemu-system-arm"),
                "qemu-system-arm",
                "qemu-system-arm is missing: install QEMU for Arm (Debian: qemu-system-arm, Homebrew: qemu)",
            ),
            Self::Sqlite => by_package(
                is_installed("sqlite3"),
                "sqlite3",
                "sqlite3 is missing: install it (on Debian: `apt-get install sqlite3`)",
            ),
            Self::Valgrind => by_package(
                is_installed("valgrind"),
                "valgrind",
                "valgrind is missing: install it (on Debian: `apt-get install valgrind`)",
            ),
        }
    }

    /// Installs the tool, or says what to do.
    pub(crate) fn require(self) -> Result<()> {
        match self.find() {
            Found::Ready => Ok(()),
            Found::Debian(packages) => install(&packages),
            Found::Missing(remedy) => bail!(remedy),
        }
    }
}
