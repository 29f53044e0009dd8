//! Builds servers as they were released. `tests/released/tests/upgrade.rs` forms clusters of these and today's.

use super::{
    compiler::{Compiler, Output},
    sources::{change, read},
    versions::{RELEASES, Release},
};
use crate::{
    npm::copy,
    process::{program, root, run},
};
use anyhow::{Context, Result};
use std::path::{Path, PathBuf};

/// The key-value server, and the release that it must form a cluster with.
const KV: &str = "core/examples/kv";
const KV_RELEASE: Release = RELEASES[0];

/// A program on `raftbare-server`, and the release that it must form a cluster with.
const SERVICE: &str = "tests/released/examples/sum.rs";
const SERVICE_RELEASE: Release = RELEASES[3];

/// Errors of the core that the released tests of the server compare word by word. They may be reworded.
const TEXTS: [&str; 2] = [
    "\"error: the command is longer than 32768 bytes\"",
    "\"error: node 3 cannot take over: it is no other voter, or one is on the way\"",
];

/// Released tests that wait ten seconds for nodes which are not there. `upgrade.rs` adds and removes nodes that are.
const SLOW: [&str; 2] = [
    "a_cluster_that_is_not_there_is_told",
    "nodes_join_and_leave",
];

const NO_SITE: &str = "mod site {
    pub struct Site<F, A> { pub html: String, pub port: u16, pub token: String, pub feed: F, pub acts: A }
    impl<F, A> Site<F, A> { pub async fn serve<L>(self, _: L) {} }
}";

/// The tests spend most of their time waiting for elections.
const THREADS: &str = "--test-threads=4";

pub(super) fn test(today: &Compiler) -> Result<()> {
    let built = |source: &str| {
        let program = today.libraries.program(&root().join(source));
        program.with_context(|| format!("cargo has not built {source}"))
    };
    let released = kv(&mut with_released_core(today, KV_RELEASE)?)?;
    let (service, later) = later_servers(today)?;
    let mut compiler = today.clone();
    let adapted = kv(&mut compiler)?;
    kv_tests(&compiler, &adapted)?;
    let source = root().join("tests/released/tests/upgrade.rs");
    let upgrade = today.build(SERVICE_RELEASE, "upgrade", &source, Output::Tests)?;
    run(program(upgrade)
        .arg(THREADS)
        .env("RAFTBARE_KV_RELEASED", released)
        .env("RAFTBARE_KV_LATER", later)
        .env("RAFTBARE_KV_ADAPTED", adapted)
        .env("RAFTBARE_KV_TODAY", built(&format!("{KV}/src/main.rs"))?)
        .env("RAFTBARE_SUM_RELEASED", service)
        .env("RAFTBARE_SUM_TODAY", built(SERVICE)?))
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

/// Builds the service, and the key-value server of the same release.
fn later_servers(today: &Compiler) -> Result<(PathBuf, PathBuf)> {
    let release = SERVICE_RELEASE;
    let mut compiler = with_released_core(today, release)?;
    compiler.add(release, "raftbare_service", "core/service")?;
    compiler.add(release, "raftbare_server", "core/server")?;
    let service = compiler.build(release, "sum", &root().join(SERVICE), Output::Program)?;
    let sources = release.folder().join("kv");
    copy(&release.sources()?.join(KV).join("src"), &sources)?;
    // The page of `--watch` needed a web framework, and no test opens it.
    change(&sources.join("watch.rs"), "mod site;", NO_SITE)?;
    change(
        &sources.join("watch/page.rs"),
        "env!(\"CARGO_MANIFEST_DIR\")",
        "\"\"",
    )?;
    let library = compiler.build(
        release,
        "raftbare_kv",
        &sources.join("lib.rs"),
        Output::Library,
    )?;
    compiler.libraries.add("raftbare_kv", library);
    let kv = compiler.build(
        release,
        "raftbare-kv",
        &sources.join("main.rs"),
        Output::Program,
    )?;
    Ok((service, kv))
}

/// Builds the released key-value server on the compiler's core.
fn kv(compiler: &mut Compiler) -> Result<PathBuf> {
    compiler.add(KV_RELEASE, "raftbare_kv", KV)?;
    let main = KV_RELEASE.sources()?.join(KV).join("src/main.rs");
    compiler.build(KV_RELEASE, "raftbare-kv", &main, Output::Program)
}

/// Runs the quick tests of the released key-value server.
fn kv_tests(compiler: &Compiler, server: &Path) -> Result<()> {
    let tests = KV_RELEASE.sources()?.join(KV).join("tests");
    let process = KV_RELEASE.write("process", &read(&tests.join("process.rs"))?)?;
    for text in TEXTS {
        change(&process, text, "&error[..]")?;
    }
    let server = format!("{server:?}");
    change(&process, "env!(\"CARGO_BIN_EXE_raftbare-kv\")", &server)?;
    for (name, source) in [("process", process), ("failing", tests.join("failing.rs"))] {
        let built = compiler.build(KV_RELEASE, name, &source, Output::Tests)?;
        let slow = SLOW.map(|name| format!("--skip={name}"));
        run(program(built).arg(THREADS).args(slow))?;
    }
    Ok(())
}
