//! The range of rusqlite versions. A workspace can have only one `libsqlite3-sys`, so other crates narrow that range.

use crate::util::process::{cargo, root, run, target_dir};
use anyhow::{Context, Result};
use std::{fs, path::PathBuf};

/// The lock file has the SQLite driver of sqlx even if only another driver is on.
const OTHER_CRATES: &str = r#"
diesel = { version = "2.4", features = ["sqlite"] }
sqlx = { version = "0.9", features = ["postgres", "sqlite"] }
"#;

/// Resolves the feature `sqlite` beside sqlx and diesel, and compiles nothing.
pub(crate) fn resolve() -> Result<()> {
    resolve_beside(OTHER_CRATES).map(drop)
}

/// Compiles the server with the lowest rusqlite that its manifest allows.
pub(crate) fn check_lowest() -> Result<()> {
    let workspace = fs::read_to_string(root().join("Cargo.toml"))?;
    let (lowest, _) = workspace
        .split_once("rusqlite = { version = \">=")
        .and_then(|(_, range)| range.split_once(','))
        .context("Cargo.toml has no range of versions for rusqlite")?;
    let manifest = resolve_beside(&format!("rusqlite = \"{lowest}\""))?;
    run(cargo().args(["check", "--manifest-path"]).arg(manifest))
}

/// Writes and resolves a package that depends on the server and on these crates. Returns its manifest.
fn resolve_beside(dependencies: &str) -> Result<PathBuf> {
    let (package, server) = (target_dir().join("rusqlite"), root().join("core/server"));
    fs::create_dir_all(package.join("src"))?;
    fs::write(package.join("src/lib.rs"), "")?;
    let text = format!(
        r#"[package]
name = "consumer-sqlite"
edition = "2024"

[workspace]

[dependencies]
raftbare-server = {{ path = {server:?}, features = ["cli", "sqlite"] }}
{dependencies}"#
    );
    let manifest = package.join("Cargo.toml");
    fs::write(&manifest, text)?;
    run(cargo()
        .args(["generate-lockfile", "--manifest-path"])
        .arg(&manifest))?;
    Ok(manifest)
}
