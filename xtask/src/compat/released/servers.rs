//! Builds the servers of earlier releases, for the mixed-version clusters of `tests/released/tests/upgrade`.

use super::{
    compiler::{Compiler, Output},
    sources::{change, read},
    versions::{RELEASES, Release, selected},
};
use crate::{
    npm::copy,
    util::{
        process::{cargo, program, root, run},
        selected_tests,
    },
};
use anyhow::{Context, Result};
use std::path::{Path, PathBuf};

/// The directory of the key-value server in releases up to 0.1.4.
const KV_DIRECTORY: &str = "core/examples/kv";
/// The release whose key-value server also runs on today's core.
const KV_RELEASE: Release = RELEASES[0];

/// A binary that the tests run in several versions: the name in its environment variables, and its main source file.
type Program = (&'static str, &'static str);
const KV_NAME: &str = "KV";
const KV_MAIN: Program = (KV_NAME, "core/kv/src/main.rs");
const KV_MAIN_EARLIER: Program = (KV_NAME, "core/examples/kv/src/main.rs");
const CTL: Program = ("CTL", "core/ctl/src/main.rs");
const SUM: Program = ("SUM", "tests/released/examples/sum.rs");
const SUM_SQLITE: Program = ("SUM_SQLITE", "tests/released/examples/sum_sqlite.rs");
const WITNESS: Program = ("WITNESS", "core/witness/src/main.rs");

/// Error messages that the released tests compare verbatim. Wording may change, so those comparisons are disabled.
const ERROR_MESSAGES: [&str; 2] = [
    "\"error: the command is longer than 32768 bytes\"",
    "\"error: node 3 cannot take over: it is no other voter, or one is on the way\"",
];

/// Released tests that are skipped, because each waits ten seconds for an unreachable node.
/// The test `upgrade` covers membership changes with running nodes.
const SLOW_TESTS: [&str; 2] = [
    "a_cluster_that_is_not_there_is_told",
    "nodes_join_and_leave",
];

const SITE_STUB: &str = "mod site {
    pub struct Site<F, A> { pub html: String, pub port: u16, pub token: String, pub feed: F, pub acts: A }
    impl<F, A> Site<F, A> { pub async fn serve<L>(self, _: L) {} }
}";

/// The tests spend most of their time waiting for elections.
const THREADS: &str = "--test-threads=4";

/// The selected releases that have servers in the tests.
fn releases() -> impl Iterator<Item = Release> {
    let all = selected().iter().copied();
    all.filter(|release| !["0.1.1", "0.1.2"].contains(&release.version))
}

/// Builds today's servers and those of the selected releases. Returns each with its environment variable.
pub(super) fn build(today: &Compiler) -> Result<Vec<(String, PathBuf)>> {
    let mut programs = Vec::new();
    for (name, source) in [CTL, KV_MAIN, SUM, SUM_SQLITE, WITNESS] {
        let built = today.libraries.program(&root().join(source));
        let built = built.with_context(|| format!("cargo has not built {source}"))?;
        programs.push((variable(name, "today"), built.clone()));
    }
    for release in releases() {
        if release == KV_RELEASE {
            let first = build_kv(&mut with_released_core(today, release)?)?;
            programs.push((variable(KV_NAME, release.version), first));
        } else {
            programs.extend(build_release(today, release)?);
        }
    }
    Ok(programs)
}

/// Runs the tests on the result of [`build`].
pub(super) fn test(today: &Compiler, programs: Vec<(String, PathBuf)>) -> Result<()> {
    let versions: Vec<_> = releases().map(|release| release.version).collect();
    let mut tests = cargo();
    tests
        .args(["test", "--locked", "--test=upgrade"])
        .args(["--", "--ignored", THREADS])
        .env("RAFTBARE_RELEASES", versions.join(" "))
        .envs(programs);
    if selected() == RELEASES {
        let mut compiler = today.clone();
        let adapted = build_kv(&mut compiler)?;
        run_kv_tests(&compiler, &adapted)?;
        tests.env(variable(KV_NAME, "adapted"), adapted);
    } else {
        tests.arg("--skip=earlier::");
    }
    selected_tests::run(&mut tests)
}

/// The environment variable with the path of a program, such as `RAFTBARE_KV_0_1_3`.
fn variable(name: &str, version: &str) -> String {
    let version = version.replace('.', "_").to_uppercase();
    format!("RAFTBARE_{name}_{version}")
}

/// A compiler with the core of a release, and no other library of this workspace.
fn with_released_core(today: &Compiler, release: Release) -> Result<Compiler> {
    let mut compiler = today.clone();
    compiler.variant = "as-released";
    let files = &mut compiler.libraries.files;
    files.retain(|name, _| !name.starts_with("raftbare"));
    compiler.add(release, "raftbare", "core")?;
    Ok(compiler)
}

/// Builds the programs that a release supports on its own libraries. Returns each with its environment variable.
fn build_release(today: &Compiler, release: Release) -> Result<Vec<(String, PathBuf)>> {
    let sources = release.sources()?;
    let mut compiler = with_released_core(today, release)?;
    compiler.enable(&["ctl", "log", "recording", "sqlite"]);
    compiler.add(release, "raftbare_service", "core/service")?;
    compiler.add(release, "raftbare_server", "core/server")?;
    // The tests' own programs come from today's tree.
    let mut programs = vec![(SUM, root())];
    if release.version == "0.1.3" {
        let source = kv_without_site(release)?.join("lib.rs");
        let library = compiler.build(release, "raftbare_kv", &source, Output::Library)?;
        compiler.libraries.add("raftbare_kv", library);
    } else {
        compiler.add(release, "raftbare_rules", "core/rules")?;
        let kv = if release.version == "0.1.4" {
            KV_DIRECTORY
        } else {
            "core/kv"
        };
        compiler.add(release, "raftbare_kv", kv)?;
        programs.push((SUM_SQLITE, root()));
    }
    for (name, source) in [CTL, KV_MAIN, KV_MAIN_EARLIER, WITNESS] {
        if sources.join(source).exists() {
            programs.push(((name, source), sources.clone()));
        }
    }
    let build = |((name, source), tree): (Program, PathBuf)| {
        let file = name.to_lowercase();
        let built = compiler.build(release, &file, &tree.join(source), Output::Program)?;
        Ok((variable(name, release.version), built))
    };
    programs.into_iter().map(build).collect()
}

/// Copies the sources of the key-value server without the page of `--watch`. It needed a web framework, and no test opens it.
fn kv_without_site(release: Release) -> Result<PathBuf> {
    let sources = release.directory().join("kv");
    copy(&release.sources()?.join(KV_DIRECTORY).join("src"), &sources)?;
    change(&sources.join("watch.rs"), "mod site;", SITE_STUB)?;
    Ok(sources)
}

/// Builds the released key-value server on the compiler's core.
fn build_kv(compiler: &mut Compiler) -> Result<PathBuf> {
    compiler.add(KV_RELEASE, "raftbare_kv", KV_DIRECTORY)?;
    let main = KV_RELEASE.sources()?.join(KV_DIRECTORY).join("src/main.rs");
    compiler.build(KV_RELEASE, "raftbare-kv", &main, Output::Program)
}

/// Runs the quick tests of the released key-value server.
fn run_kv_tests(compiler: &Compiler, server: &Path) -> Result<()> {
    let tests = KV_RELEASE.sources()?.join(KV_DIRECTORY).join("tests");
    let process = KV_RELEASE.write("process", &read(&tests.join("process.rs"))?)?;
    for text in ERROR_MESSAGES {
        change(&process, text, "&error[..]")?;
    }
    let server = format!("{server:?}");
    change(&process, "env!(\"CARGO_BIN_EXE_raftbare-kv\")", &server)?;
    for (name, source) in [("process", process), ("failing", tests.join("failing.rs"))] {
        let built = compiler.build(KV_RELEASE, name, &source, Output::Tests)?;
        let slow = SLOW_TESTS.map(|name| format!("--skip={name}"));
        run(program(built).arg(THREADS).args(slow))?;
    }
    Ok(())
}
