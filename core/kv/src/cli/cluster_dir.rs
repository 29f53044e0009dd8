//! Lets the admin commands that any member can serve take the directory of `cluster`, which has a data directory for each node.

use std::fs;
use std::path::{Path, PathBuf};

use clap::Command;
use clap::builder::{PathBufValueParser, TypedValueParser as _};

const AT_ANY_MEMBER: [&str; 7] = [
    "status", "doctor", "wait", "backup", "skip", "transfer", "remove",
];

pub(super) fn accept_in(cli: Command) -> Command {
    let parser = || PathBufValueParser::new().map(|dir| running_node_in(&dir).unwrap_or(dir));
    cli.mut_subcommands(
        |command| match AT_ANY_MEMBER.contains(&command.get_name()) {
            true => command.mut_arg("data_dir", |flag| flag.value_parser(parser())),
            false => command,
        },
    )
}

/// Returns the first `node-ID` in this directory that has a running node, unless the directory is a node's own.
fn running_node_in(dir: &Path) -> Option<PathBuf> {
    let entries = fs::read_dir(dir)
        .ok()
        .filter(|_| !is_running(dir))?
        .flatten();
    let nodes = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with("node-"));
    // A witness has `node-ID.witness`.
    let servers = nodes
        .map(|entry| entry.path())
        .filter(|node| node.extension().is_none());
    servers.filter(|node| is_running(node)).min()
}

#[cfg(unix)]
fn is_running(data_dir: &Path) -> bool {
    std::os::unix::net::UnixStream::connect(data_dir.join("admin.sock")).is_ok()
}

#[cfg(not(unix))]
fn is_running(_: &Path) -> bool {
    false
}
