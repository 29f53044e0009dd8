//! Builds the servers of the last release, for the mixed-version clusters of `tests/released/tests/upgrade`.

use super::{
    compiler::{Compiler, Output},
    versions::NEWEST,
};
use crate::util::{
    process::{cargo, root},
    selected_tests,
};
use anyhow::{Context, Result};
use std::path::PathBuf;

/// The binaries that the tests run in both versions: the name in their environment variables, and their main source file.
const PROGRAMS: [(&str, &str); 5] = [
    ("CTL", "core/ctl/src/main.rs"),
    ("KV", "core/kv/src/main.rs"),
    ("SUM", "tests/released/examples/sum.rs"),
    ("SUM_SQLITE", "tests/released/examples/sum_sqlite.rs"),
    ("WITNESS", "core/witness/src/main.rs"),
];

/// The libraries of those binaries, each after its dependencies.
const LIBRARIES: [(&str, &str); 5] = [
    ("raftbare", "core"),
    ("raftbare_rules", "core/rules"),
    ("raftbare_service", "core/service"),
    ("raftbare_server", "core/server"),
    ("raftbare_kv", "core/kv"),
];

/// The tests spend most of their time waiting for elections.
const THREADS: &str = "--test-threads=8";

/// Builds the binaries of both versions. Returns each with its environment variable, such as `RAFTBARE_KV_RELEASED`.
pub(super) fn build(today: &Compiler) -> Result<Vec<(String, PathBuf)>> {
    let released = with_released_libraries(today)?;
    let mut programs = Vec::new();
    for (name, source) in PROGRAMS {
        let built = today.libraries.program(&root().join(source));
        let built = built.with_context(|| format!("cargo has not built {source}"))?;
        programs.push((format!("RAFTBARE_{name}_TODAY"), built.clone()));

        // The tests' own programs come from today's tree.
        let tree = match source.starts_with("tests/") {
            true => root(),
            false => NEWEST.sources()?,
        };
        let file = name.to_lowercase();
        let built = released.build(&file, &tree.join(source), Output::Program)?;
        programs.push((format!("RAFTBARE_{name}_RELEASED"), built));
    }
    Ok(programs)
}

/// Runs the tests on the result of [`build`].
pub(super) fn test(programs: Vec<(String, PathBuf)>) -> Result<()> {
    let mut tests = cargo();
    tests
        .args(["test", "--locked", "--test=upgrade"])
        .args(["--", "--ignored", THREADS])
        .envs(programs);
    selected_tests::run(&mut tests)
}

/// A compiler with the released [`LIBRARIES`], and no library of today's workspace.
fn with_released_libraries(today: &Compiler) -> Result<Compiler> {
    let mut compiler = today.clone();
    compiler.variant = "as-released";
    let files = &mut compiler.libraries.files;
    files.retain(|name, _| !name.starts_with("raftbare"));
    // After 0.1.13, the key-value server also needs `cli` and `http`.
    compiler.enable(&["ctl", "log", "recording", "sqlite"]);
    for (name, package) in LIBRARIES {
        compiler.add(name, package)?;
    }
    Ok(compiler)
}
