//! Selects the toolchain for a cross target, and installs what is missing.
//!
//! In order of preference: the active toolchain, if it has the target; the standard library's sources from `micromamba`;
//! Debian's compiler and sources, if this is root on Debian; `rustup target add`. If none applies, an error says what to
//! install.

use crate::{
    setup::{
        conda,
        debian::{self, Found, has_package, is_debian_root},
    },
    util::{
        console,
        process::{ask, cargo, is_installed, program, root, run, target_dir},
    },
};
use anyhow::{Context, Result, bail};
use std::{
    env,
    ffi::OsString,
    fs,
    path::{Path, PathBuf},
    process::Command,
    sync::LazyLock,
};

/// Debian's packages for the compiler, cargo, clippy and the library sources. They are newer than its default Rust packages.
const DEBIAN_PACKAGES: [&str; 4] = ["rustc-web", "cargo-web", "rust-web-clippy", "rust-web-src"];
const DEBIAN_BIN: &str = "/usr/bin";

/// The target that stands for all microcontrollers when tools are looked for.
const PICO: &str = "thumbv6m-none-eabi";

/// The Rust version with which all size limits were measured.
const SIZES_MEASURED_WITH: &str = "1.95";

/// The target for which conda-forge's library is installed ready-made. For all others, it is built from its sources.
pub(crate) const WINDOWS: &str = "x86_64-pc-windows-msvc";

/// A sysroot with the library of the active compiler, from conda-forge. It is installed when it is first needed.
///
/// It comes before Debian's packages, because Debian's compiler takes twice as long as that of the Rust project.
static CONDA: LazyLock<Option<PathBuf>> = LazyLock::new(|| {
    find_rust_lld()?;
    let version = version_of(&mut rustc())?;
    let packages = ["rust-src".to_owned(), format!("rust-std-{WINDOWS}")];
    let directory = target_dir().join("library").join(&version);
    conda::install_rust(&directory, &version, &packages).ok()?;
    Some(directory)
});

/// The facts that the decision depends on.
#[derive(Debug, Clone, Copy)]
struct Facts {
    has_target: bool,
    conda: bool,
    debian_root: bool,
    rustup: bool,
}

impl Facts {
    fn of(target: &str) -> Self {
        let has_target = has_target(target);
        Self {
            has_target,
            conda: !has_target && CONDA.is_some(),
            debian_root: is_debian_root(),
            rustup: env::var_os("RUSTUP_TOOLCHAIN").is_some() && is_installed("rustup"),
        }
    }
}

/// How a target gets its standard library.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Plan {
    /// The active toolchain has it.
    Active,
    /// From conda-forge, for the active compiler.
    Conda,
    /// Built from the sources in Debian's packages, with Debian's compiler.
    Debian,
    /// Added by rustup first.
    RustupAdd,
    /// The user must install something.
    Tell,
}

const fn decide(facts: Facts) -> Plan {
    match facts {
        Facts {
            has_target: true, ..
        } => Plan::Active,
        Facts { conda: true, .. } => Plan::Conda,
        Facts {
            debian_root: true, ..
        } => Plan::Debian,
        Facts { rustup: true, .. } => Plan::RustupAdd,
        _ => Plan::Tell,
    }
}

/// A toolchain that can build for one cross target.
#[derive(Debug)]
pub(crate) struct Toolchain {
    target: String,
    /// The linker, where the library is built with Debian's compiler.
    debian_linker: Option<PathBuf>,
    /// The sysroot, where the library is from conda-forge.
    conda: Option<PathBuf>,
}

impl Toolchain {
    /// Finds or installs what `target` needs.
    pub(crate) fn for_target(target: &str) -> Result<Self> {
        let (mut debian_linker, mut conda) = (None, None);
        match decide(Facts::of(target)) {
            Plan::Active => {}
            Plan::Conda => conda.clone_from(&CONDA),
            Plan::Debian => debian_linker = Some(install_debian_packages(target)?),
            Plan::RustupAdd => {
                console::note(&format!("rustup manages this toolchain and adds {target}"));
                run(program("rustup").args(["target", "add", target]))?;
            }
            Plan::Tell => bail!(how_to_install(target)),
        }
        let target = target.to_owned();
        Ok(Self {
            target,
            debian_linker,
            conda,
        })
    }

    /// The compiler.
    pub(crate) fn rustc(&self) -> PathBuf {
        match self.debian_linker {
            Some(_) => Path::new(DEBIAN_BIN).join("rustc"),
            None => env::var_os("RUSTC")
                .unwrap_or_else(|| "rustc".into())
                .into(),
        }
    }

    /// `cargo <subcommand>` for the target, without the environment that the outer cargo and the user set for host builds.
    pub(crate) fn cargo(&self, subcommand: &str) -> Command {
        let mut command = if self.debian_linker.is_some() {
            program(Path::new(DEBIAN_BIN).join("cargo"))
        } else {
            cargo()
        };
        for (name, _) in env::vars_os() {
            if !name.to_str().is_some_and(is_inherited) {
                command.env_remove(name);
            }
        }
        command.arg(subcommand);
        if let Some(linker) = &self.debian_linker {
            let path = env::var_os("PATH").unwrap_or_default();
            let path = [PathBuf::from(DEBIAN_BIN)]
                .into_iter()
                .chain(env::split_paths(&path));
            command.env(
                "PATH",
                env::join_paths(path).unwrap_or_else(|_| DEBIAN_BIN.into()),
            );
            if !self.has_system() {
                command.env(linker_variable(&self.target), linker);
            }
            self.build_library(&mut command);
        }
        match &self.conda {
            Some(sysroot) if self.target == WINDOWS => {
                command.env(
                    "CARGO_ENCODED_RUSTFLAGS",
                    format!("--sysroot={}", sysroot.display()),
                );
            }
            Some(sysroot) => {
                // Cargo has no other way to take the sources from outside of the toolchain.
                command.env(
                    "__CARGO_TESTS_ONLY_SRC_ROOT",
                    sysroot.join("lib/rustlib/src/rust/library"),
                );
                self.build_library(&mut command);
            }
            None => {}
        }
        command.args(["--target", &self.target]);
        command
    }

    /// Whether cargo builds the standard library from its sources.
    pub(crate) fn builds_library(&self) -> bool {
        self.debian_linker.is_some() || self.conda.is_some() && self.target != WINDOWS
    }

    /// The compiler's version, such as `1.95.0`.
    pub(crate) fn version(&self) -> Option<String> {
        version_of(&mut program(self.rustc()))
    }

    /// Whether the size limits hold for this toolchain. If they do not, it prints why.
    pub(crate) fn checks_sizes(&self) -> bool {
        let is_measured = self.is_measured();
        if !is_measured {
            console::note(&no_size_limits());
        }
        is_measured
    }

    fn is_measured(&self) -> bool {
        has_size_limits(&self.version().unwrap_or_default(), self.builds_library())
    }

    fn build_library(&self, cargo: &mut Command) {
        let parts = if self.has_system() {
            "std"
        } else {
            "core,alloc"
        };
        cargo
            .env("RUSTC_BOOTSTRAP", "1")
            .arg(format!("-Zbuild-std={parts}"));
    }

    fn has_system(&self) -> bool {
        self.target.contains("windows")
    }
}

fn version_of(rustc: &mut Command) -> Option<String> {
    let text = ask(rustc.arg("--version"))?;
    Some(text.split(' ').nth(1)?.to_owned())
}

fn no_size_limits() -> String {
    format!(
        "size limits are not checked: that needs Rust {SIZES_MEASURED_WITH} without ready-made libraries for other targets, \
         and `micromamba`, which fetches the library's sources"
    )
}

/// Sizes change with each compiler, and rustup's ready-made library is optimized for speed.
fn has_size_limits(version: &str, builds_library: bool) -> bool {
    let minor = version.rsplit_once('.').map(|(minor, _patch)| minor);
    builds_library && minor == Some(SIZES_MEASURED_WITH)
}

/// Flags for the compiler, so that panics name files by their packages, and not by the directories of this machine.
pub(crate) fn remapped_paths() -> Vec<String> {
    let sources = cargo_home().map(|home| home.join("registry/src"));
    let registries = sources.and_then(|directory| fs::read_dir(directory).ok());
    let registries = registries
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| (entry.path(), "crates"));
    [(root(), "."), (target_dir().join("library"), "")]
        .into_iter()
        .chain(registries)
        .map(|(path, name)| format!("--remap-path-prefix={}={name}", path.display()))
        .collect()
}

fn cargo_home() -> Option<PathBuf> {
    let home = || Some(env::home_dir()?.join(".cargo"));
    env::var_os("CARGO_HOME").map(PathBuf::from).or_else(home)
}

/// Returns whether a cross build inherits this variable. Cargo's network, home and terminal settings are inherited; flags,
/// wrappers and toolchain overrides are not, because they are meant for another compiler.
fn is_inherited(name: &str) -> bool {
    const KEPT: [&str; 7] = [
        "CARGO_HOME",
        "CARGO_HTTP_",
        "CARGO_INCREMENTAL",
        "CARGO_NET_",
        "CARGO_REGISTR",
        "CARGO_SOURCE_",
        "CARGO_TERM_",
    ];
    const DROPPED: [&str; 6] = [
        "CARGO",
        "LD_LIBRARY_PATH",
        "RUSTC",
        "RUSTDOC",
        "RUSTFLAGS",
        "DYLD_FALLBACK_LIBRARY_PATH",
    ];
    let starts = |prefix: &&str| name.starts_with(*prefix);
    name == "CARGO_BUILD_JOBS" || KEPT.iter().any(starts) || !DROPPED.iter().any(starts)
}

/// The variable that names cargo's linker for a target.
fn linker_variable(target: &str) -> String {
    format!(
        "CARGO_TARGET_{}_LINKER",
        target.to_uppercase().replace(['-', '.'], "_")
    )
}

/// The name of this machine's target, such as `x86_64-unknown-linux-gnu`.
pub(crate) fn host() -> Result<String> {
    ask(rustc().args(["--print", "host-tuple"])).context("rustc does not print its host")
}

fn rustc() -> Command {
    program(env::var_os("RUSTC").unwrap_or_else(|| OsString::from("rustc")))
}

/// Whether the active toolchain has a standard library for the target.
fn has_target(target: &str) -> bool {
    ask(rustc().args(["--print", "target-libdir", "--target", target]))
        .is_some_and(|directory| Path::new(&directory).is_dir())
}

/// Installs Debian's compiler and library sources if they are missing, and returns the linker to use with them.
fn install_debian_packages(target: &str) -> Result<PathBuf> {
    let lld = find_rust_lld();
    let missing = missing_debian_packages(lld.is_some());
    if !missing.is_empty() {
        debian::install(&missing).with_context(|| {
            format!("these packages are needed, unless the active toolchain has {target}")
        })?;
    }
    Ok(lld.unwrap_or_else(|| Path::new(DEBIAN_BIN).join("ld.lld")))
}

fn missing_debian_packages(has_linker: bool) -> Vec<&'static str> {
    let packages = DEBIAN_PACKAGES.iter().copied();
    packages
        .chain((!has_linker).then_some("lld"))
        .filter(|package| !has_package(package))
        .collect()
}

/// Whether this machine can build for microcontrollers, or how it could.
pub(crate) fn find() -> Found {
    match decide(Facts::of(PICO)) {
        Plan::Active | Plan::Conda | Plan::RustupAdd => Found::Ready,
        Plan::Debian => match missing_debian_packages(find_rust_lld().is_some()) {
            missing if missing.is_empty() => Found::Ready,
            missing => Found::Debian(missing),
        },
        Plan::Tell => Found::Missing(how_to_install(PICO)),
    }
}

/// Whether this machine builds with the toolchain that the size limits were measured with.
pub(crate) fn find_measured() -> Found {
    match Toolchain::for_target(PICO).is_ok_and(|it| it.is_measured()) {
        true => Found::Ready,
        false => Found::Missing(no_size_limits()),
    }
}

fn how_to_install(target: &str) -> String {
    format!(
        "the standard library for {target} is missing; with rustup: `rustup target add {target}`, else install it for \
         the `rustc` that is first in PATH (on Debian, root gets it from packages)"
    )
}

/// A linker for microcontrollers.
pub(crate) fn linker() -> PathBuf {
    find_rust_lld().unwrap_or_else(|| "ld.lld".into())
}

/// The linker of the active toolchain. Debian's package does not contain one.
fn find_rust_lld() -> Option<PathBuf> {
    let libraries = ask(rustc().args(["--print", "target-libdir"]))?;
    let tools = Path::new(&libraries).parent()?.join("bin");
    let linker = tools.join(format!("rust-lld{}", env::consts::EXE_SUFFIX));
    linker.is_file().then_some(linker)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plans_follow_the_order() {
        let plan = |has_target, debian_root, rustup| {
            decide(Facts {
                has_target,
                conda: false,
                debian_root,
                rustup,
            })
        };
        for (debian_root, rustup) in [(false, false), (false, true), (true, false), (true, true)] {
            assert_eq!(plan(true, debian_root, rustup), Plan::Active);
        }
        let all = Facts {
            has_target: false,
            conda: true,
            debian_root: true,
            rustup: true,
        };
        assert_eq!(decide(all), Plan::Conda);
        // Debian's packages come before rustup, which may have no way to fetch anything.
        assert_eq!(plan(false, true, true), Plan::Debian);
        assert_eq!(plan(false, true, false), Plan::Debian);
        assert_eq!(plan(false, false, true), Plan::RustupAdd);
        assert_eq!(plan(false, false, false), Plan::Tell);
    }

    #[test]
    fn flags_for_the_host_do_not_reach_cross_builds() {
        for kept in [
            "PATH",
            "HOME",
            "CARGO_HOME",
            "CARGO_NET_OFFLINE",
            "CARGO_REGISTRIES_X_INDEX",
        ] {
            assert!(is_inherited(kept), "{kept}");
        }
        for kept in [
            "CARGO_BUILD_JOBS",
            "CARGO_TERM_COLOR",
            "RUST_BACKTRACE",
            "RUSTUP_TOOLCHAIN",
        ] {
            assert!(is_inherited(kept), "{kept}");
        }
        for dropped in [
            "CARGO",
            "CARGO_TARGET_DIR",
            "CARGO_BUILD_RUSTFLAGS",
            "CARGO_MANIFEST_DIR",
        ] {
            assert!(!is_inherited(dropped), "{dropped}");
        }
        for dropped in [
            "RUSTC",
            "RUSTC_WRAPPER",
            "RUSTFLAGS",
            "RUSTDOCFLAGS",
            "LD_LIBRARY_PATH",
        ] {
            assert!(!is_inherited(dropped), "{dropped}");
        }
    }

    #[test]
    fn size_limits_hold_only_for_the_toolchain_that_they_were_measured_with() {
        let measured = format!("{SIZES_MEASURED_WITH}.1");
        assert!(has_size_limits(&measured, true));
        assert!(!has_size_limits(&measured, false));
        assert!(!has_size_limits("1.91.0", true));
        assert!(!has_size_limits("", true));
    }

    #[test]
    fn the_active_toolchain_is_asked() {
        let host = host().unwrap();
        assert!(has_target(&host), "{host}");
        assert!(!has_target("there-is-no-such-target"));
    }

    #[test]
    fn linker_variables_are_cargos() {
        assert_eq!(
            linker_variable("thumbv7m-none-eabi"),
            "CARGO_TARGET_THUMBV7M_NONE_EABI_LINKER"
        );
    }
}
