//! `cargo xtask npm-git`: installs the last commit by its git URL, and compares the result with the packed file.
//!
//! npm builds the package from nothing in a clone of its own, which takes minutes.

use crate::{
    npm::{TARGET, install_packed, pack_all},
    setup::std_library::prefer_installed,
    util::process::{npm, program, root, run, run_and_capture},
};
use anyhow::{Result, ensure};
use std::{collections::BTreeSet, fs, path::Path};
use tempfile::TempDir;

/// Prints the files of the installed package, and the names that each entry point exports.
const LIST_CONTENTS: &str = r#"
import { readFileSync, readdirSync } from "node:fs";
for (const file of readdirSync("node_modules/raftbare", { recursive: true })) console.log(file);
const { exports } = JSON.parse(readFileSync("node_modules/raftbare/package.json", "utf8"));
for (const [path, { types }] of Object.entries(exports)) {
  if (types) console.log(path, types, ...Object.keys(await import(`raftbare${path.slice(1)}`)));
}
"#;

pub(crate) fn test() -> Result<()> {
    let from_git = empty_project()?;
    let mut install = npm();
    prefer_installed(&mut install, TARGET);
    run(install
        .current_dir(&from_git)
        .env_remove("CARGO_TARGET_DIR")
        // As in a deployment. The build needs its own development dependencies all the same.
        .env("NODE_ENV", "production")
        .args(["install", "--no-audit", "--no-fund"])
        .arg(format!("git+file://{}", root().display())))?;
    let from_file = empty_project()?;
    install_packed(&pack_all()?, from_file.path())?;

    let expected = contents(from_file.path())?;
    let found = contents(from_git.path())?;
    let differences: Vec<_> = expected.symmetric_difference(&found).collect();
    ensure!(
        differences.is_empty(),
        "the last commit and the packed file differ in {differences:#?}"
    );
    run(program("node")
        .current_dir(&from_git)
        .arg("node_modules/raftbare/examples/three-nodes.mjs"))
}

fn empty_project() -> Result<TempDir> {
    let directory = TempDir::new()?;
    fs::write(directory.path().join("package.json"), "{}")?;
    Ok(directory)
}

fn contents(project: &Path) -> Result<BTreeSet<String>> {
    fs::write(project.join("contents.mjs"), LIST_CONTENTS)?;
    let output = run_and_capture(program("node").current_dir(project).arg("contents.mjs"))?;
    Ok(output.lines().map(str::to_owned).collect())
}
