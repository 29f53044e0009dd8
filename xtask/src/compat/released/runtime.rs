//! Today's runtime tutorial, on a store and a datagram that the tutorial of a release has written.

use super::{
    compiler::{Compiler, Output},
    programs::titled_blocks,
    sources::{change, emptied, read},
    versions::NEWEST,
};
use crate::util::{
    process::{program, root, run},
    readme::Node,
};
use anyhow::{Context, Result, bail, ensure};
use std::{
    fs,
    net::{Ipv4Addr, UdpSocket},
    path::{Path, PathBuf},
    thread::sleep,
    time::{Duration, Instant},
};

const PAGE: &str = "docs/tutorials/runtime.md";
/// A node of the tutorial listens on this port plus its node ID.
const BASE_PORT: &str = "7100";
/// The store of node 3, a request of its leader, node 1, and what node 3 has then sent and printed.
const FOLLOWER: &str = "tests/released/0.1.9/runtime/follower";
/// Ends the wait for something that never happens.
const TIME_LIMIT: Duration = Duration::from_secs(60);

pub(super) fn test(compiler: &Compiler) -> Result<()> {
    let base_port = raftbare_ports::consecutive(4).start;
    let directory = emptied(NEWEST.directory().join("todays-runtime"))?;
    let counter = build(compiler, &directory, base_port)?;
    let files = root().join(FOLLOWER);
    let archive = files.with_extension("tar.gz");
    run(program("tar")
        .arg("-xf")
        .arg(archive)
        .current_dir(&directory))?;
    refuses_other_node_id(&counter, &directory)
        .and_then(|()| follows_leader(&counter, &directory, &files, base_port))
        .with_context(|| format!("{PAGE} misreads {FOLLOWER}.*"))
}

fn build(compiler: &Compiler, directory: &Path, base_port: u16) -> Result<PathBuf> {
    fs::create_dir(directory.join("src"))?;
    for (path, text) in titled_blocks(&read(&root().join(PAGE))?) {
        fs::write(directory.join(path), text)?;
    }
    let main = directory.join("src/main.rs");
    change(&main, BASE_PORT, &base_port.to_string())?;
    compiler.build("todays_runtime", &main, Output::Program)
}

/// The released store names its owner, so node 2 must not start on a copy.
fn refuses_other_node_id(counter: &Path, directory: &Path) -> Result<()> {
    fs::copy(directory.join("node-3.redb"), directory.join("node-2.redb"))?;
    let log = directory.join("node-2.log");
    let mut command = program(counter);
    command.arg("2").current_dir(directory);
    let mut node = Node::start(command.stderr(fs::File::create(&log)?))?;
    until("node 2 refuses the store of node 3", || {
        Ok(node.process.try_wait()?.is_some())
    })?;
    let error = read(&log)?;
    ensure!(error.contains("node 3"), "node 2 names no owner: {error}");
    Ok(())
}

/// The request commits the stored entries, so the node prints its snapshot and its log after that snapshot.
fn follows_leader(counter: &Path, directory: &Path, files: &Path, base_port: u16) -> Result<()> {
    let request = fs::read(files.with_extension("request.bin"))?;
    let response = fs::read(files.with_extension("response.bin"))?;
    let expected = read(&files.with_extension("txt"))?;
    let leader = UdpSocket::bind((Ipv4Addr::LOCALHOST, base_port + 1))?;
    leader.set_nonblocking(true)?;
    let log = directory.join("node-3.log");
    let mut command = program(counter);
    command.arg("3").current_dir(directory);
    let mut node = command.stdout(fs::File::create(&log)?).spawn()?;

    let mut datagram = [0; 1024];
    let result = until("node 3 sends the released response", || {
        leader.send_to(&request, (Ipv4Addr::LOCALHOST, base_port + 3))?;
        let received = leader.recv(&mut datagram);
        Ok(received.is_ok_and(|len| datagram[..len] == response))
    })
    .and_then(|()| {
        until("node 3 prints as many lines as the release", || {
            Ok(read(&log)?.matches('\n').count() >= expected.lines().count())
        })
    });
    node.kill()?;
    node.wait()?;
    let output = read(&log)?;
    result.with_context(|| format!("node 3 has printed:\n{output}"))?;
    // Wording may change, so only the indexes and the counts are compared.
    ensure!(
        numbers(&output) == numbers(&expected),
        "node 3 prints:\n{output}and not:\n{expected}"
    );
    Ok(())
}

fn numbers(text: &str) -> Vec<u64> {
    let words = text.split(|character: char| !character.is_ascii_digit());
    words.filter_map(|word| word.parse().ok()).collect()
}

fn until(condition: &str, mut holds: impl FnMut() -> Result<bool>) -> Result<()> {
    let start = Instant::now();
    while !holds()? {
        if start.elapsed() > TIME_LIMIT {
            bail!("waited {TIME_LIMIT:?} in vain until {condition}");
        }
        sleep(Duration::from_millis(10));
    }
    Ok(())
}
