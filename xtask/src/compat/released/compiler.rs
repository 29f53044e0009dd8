//! Compiles released sources with rustc, on the libraries that cargo has built for the other steps.
//!
//! In a package of their own, cargo would choose other features for the dependencies, and compile these again.

use super::{libraries::Libraries, sources::code, versions::NEWEST};
use crate::{
    setup::{
        rustc::{self, linker},
        toolchain::Toolchain,
    },
    util::{
        checksums::sha256,
        process::{program, run},
    },
};
use anyhow::{Context, Result};
use std::{
    collections::BTreeSet,
    env::consts::EXE_SUFFIX,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

/// Cargo builds these where the toolchain lacks a target.
const STANDARD: [&str; 3] = ["alloc", "compiler_builtins", "core"];
/// Macros use this library in programs that never name it.
const RUNTIME: &str = "cortex_m_rt";

/// The result of compiling a source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Output {
    /// Only errors, as with `cargo check`.
    Check,
    Library,
    Program,
    Tests,
}

#[derive(Debug, Clone)]
pub(super) struct Compiler {
    rustc: PathBuf,
    pub(super) libraries: Libraries,
    pub(super) flags: Vec<String>,
    /// The name of the directory for the results, inside that of the release.
    pub(super) variant: &'static str,
}

impl Compiler {
    pub(super) fn for_host(libraries: Libraries) -> Self {
        Self {
            rustc: rustc::path(),
            libraries,
            flags: vec!["-Cstrip=debuginfo".into()],
            variant: "host",
        }
    }

    pub(super) fn for_board(
        name: &'static str,
        target: &str,
        libraries: Libraries,
    ) -> Result<Self> {
        let mut flags = vec![format!("--target={target}"), "-Cpanic=abort".into()];
        if libraries.files.contains_key("core") {
            flags.push("-Zunstable-options".into());
            flags.push(format!("-Clinker={}", linker().display()));
        }
        Ok(Self {
            rustc: Toolchain::for_target(target)?.rustc(),
            libraries,
            flags,
            variant: name,
        })
    }

    /// Enables these cargo features in all sources.
    pub(super) fn enable(&mut self, features: &[&str]) {
        let flags = features
            .iter()
            .map(|feature| format!("--cfg=feature=\"{feature}\""));
        self.flags.extend(flags);
    }

    /// Compiles a released library. Later sources get it instead of today's library of that name.
    pub(super) fn add(&mut self, name: &str, package: &str) -> Result<()> {
        let source = NEWEST.sources()?.join(package).join("src/lib.rs");
        self.libraries.files.remove(name);
        let file = self.build(name, &source, Output::Library)?;
        self.libraries.add(name, file);
        Ok(())
    }

    /// Compiles a source, unless its code, its libraries and the flags are unchanged. Returns the result.
    pub(super) fn build(&self, name: &str, source: &Path, output: Output) -> Result<PathBuf> {
        let (flag, file) = match output {
            Output::Check => ("--emit=metadata", format!("{name}.rmeta")),
            Output::Library => ("--crate-type=lib", format!("lib{name}.rlib")),
            Output::Program => ("--crate-type=bin", format!("{name}{EXE_SUFFIX}")),
            Output::Tests => ("--test", format!("{name}{EXE_SUFFIX}")),
        };
        let directory = NEWEST.directory().join(self.variant);
        fs::create_dir_all(&directory)?;
        let stamp = directory.join(format!("{file}.done"));
        let file = directory.join(file);
        let code = code(source)?;
        let mut rustc = self.command(&code);
        let crate_name = name.replace('-', "_");
        // Warnings are allowed: a newer compiler has more of them.
        rustc
            .arg(source)
            .args(["--cap-lints=allow", "-Cmetadata=released"])
            .args(["--crate-name", &crate_name, flag, "-o"])
            .arg(&file)
            .env("CARGO_CRATE_NAME", &crate_name)
            .env("CARGO_MANIFEST_DIR", "")
            .env("CARGO_PKG_NAME", name)
            .env("CARGO_PKG_VERSION", NEWEST.version);
        let mut times = Vec::new();
        for (_, library) in self.libraries_of(&code) {
            times.push(fs::metadata(library)?.modified()?);
        }
        let inputs = sha256(format!("{rustc:?}{times:?}{code}").as_bytes());
        if !file.exists() || !fs::read_to_string(&stamp).is_ok_and(|done| done == inputs) {
            fs::write(&stamp, "")?;
            let failed = || format!("`{name}` of version {} does not compile", NEWEST.version);
            run(&mut rustc).with_context(failed)?;
            fs::write(stamp, inputs)?;
        }
        Ok(file)
    }

    /// The compiler with its flags, and the libraries that some code uses.
    fn command(&self, code: &str) -> Command {
        let mut rustc = program(&self.rustc);
        rustc
            .arg("--edition=2024")
            .args(&self.flags)
            .args(self.libraries.search.iter().map(|path| format!("-L{path}")));
        for (name, library) in self.libraries_of(code) {
            let mut option = "";
            if STANDARD.contains(&name.as_str()) {
                rustc.env("RUSTC_BOOTSTRAP", "1");
                option = "noprelude:";
            }
            rustc.arg(format!("--extern={option}{name}={}", library.display()));
        }
        rustc
    }

    /// The libraries that some code uses. Cargo builds these again whenever one of their dependencies changes.
    fn libraries_of(&self, code: &str) -> impl Iterator<Item = (&String, &PathBuf)> {
        let words = code.split(|c: char| !c.is_alphanumeric() && c != '_');
        let words: BTreeSet<_> = words.chain(STANDARD).chain([RUNTIME]).collect();
        let files = self.libraries.files.iter();
        files.filter(move |(name, _)| words.contains(name.as_str()))
    }
}
