//! Type-checks the crates with other Rust versions from conda-forge: the oldest that they declare, and one for macOS.

use crate::{
    firmware,
    setup::{conda, rustc::host},
    util::process::{cargo, program, run, run_and_capture, target_dir},
};
use anyhow::{Context, Result};
use serde_json::Value;
use std::{collections::BTreeMap, path::PathBuf, process::Command};

const MACOS: &str = "aarch64-apple-darwin";
/// A version for which conda-forge has the library of [`MACOS`].
const RUST_FOR_MACOS: &str = "1.94";

/// The feature that needs a newer Rust than its package declares, as the manual says.
const NEWER_FEATURE: &str = "raftbare-embedded/udp";

/// Checks each package, with its features, with the version in its `rust-version`.
pub(crate) fn check_oldest() -> Result<()> {
    for (version, packages) in by_rust_version(&packages("Cargo.toml")?) {
        let features = packages.iter().flat_map(|it| &it.features);
        let features = features.filter(|it| *it != NEWER_FEATURE);
        run(Rust::install(version, "rust-src")?
            .check()
            .args(packages.iter().flat_map(|it| ["-p", &it.name]))
            .args(features.map(|it| format!("--features={it}"))))?;
    }
    let targets = firmware::package_targets();
    for package in packages(firmware::MANIFEST)? {
        // The other packages are libraries of these, or tests.
        let Some(target) = targets.get(package.name.as_str()) else {
            continue;
        };
        run(Rust::install(&package.rust_version, "rust-src")?
            .check()
            .args(["--manifest-path", firmware::MANIFEST, "-p", &package.name])
            .args(["--target", target, "-Zbuild-std=core,alloc"])
            .env("RUSTC_BOOTSTRAP", "1"))?;
    }
    Ok(())
}

/// Checks the whole workspace, with its tests, for Apple silicon.
pub(crate) fn check_macos() -> Result<()> {
    let mut check = Rust::install(RUST_FOR_MACOS, &format!("rust-std-{MACOS}"))?.check();
    check.args(["--workspace", "--all-targets", "--target", MACOS]);
    // Nothing is linked, so the build scripts of SQLite and ring need no real C compiler.
    run(check.env("TARGET_CC", "true").env("TARGET_AR", "true"))
}

/// An installed version of Rust.
struct Rust {
    directory: PathBuf,
}

impl Rust {
    /// Installs the compiler, its library for this machine, and one further package.
    fn install(version: &str, further: &str) -> Result<Self> {
        let directory = target_dir().join(format!("compilers/{version}"));
        let library = format!("rust-std-{}", host()?);
        let packages = ["rust".to_owned(), library, further.to_owned()];
        conda::install_rust(&directory, version, &packages)?;
        Ok(Self { directory })
    }

    fn check(&self) -> Command {
        let mut command = program(self.directory.join("bin/cargo"));
        command
            .args(["check", "--locked", "--target-dir"])
            .arg(self.directory.join("build"))
            .env("RUSTC", self.directory.join("bin/rustc"));
        // rustup points this to its own toolchain. A compiler of the same version would load that one, with its sysroot.
        command.env_remove("LD_LIBRARY_PATH");
        command
    }
}

struct Package {
    name: String,
    rust_version: String,
    /// Each with the package's name before it, as `--features` takes them.
    features: Vec<String>,
}

/// The members of a workspace.
fn packages(manifest: &str) -> Result<Vec<Package>> {
    let mut metadata = cargo();
    metadata.args(["metadata", "--no-deps", "--format-version=1"]);
    let metadata = run_and_capture(metadata.args(["--manifest-path", manifest]))?;
    let metadata: Value = serde_json::from_str(&metadata)?;
    let package = |json: &Value| {
        let name = json["name"].as_str()?;
        let features = json["features"].as_object()?.keys();
        Some(Package {
            name: name.to_owned(),
            rust_version: json["rust_version"].as_str()?.to_owned(),
            features: features.map(|it| format!("{name}/{it}")).collect(),
        })
    };
    let packages = metadata["packages"].as_array();
    packages
        .and_then(|all| all.iter().map(package).collect())
        .with_context(|| format!("a package of {manifest} has no `rust-version`"))
}

fn by_rust_version(packages: &[Package]) -> BTreeMap<&str, Vec<&Package>> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for package in packages {
        let version = package.rust_version.as_str();
        groups.entry(version).or_default().push(package);
    }
    groups
}
