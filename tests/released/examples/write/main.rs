//! Writes the files of a release with the release's own programs, and the expected values beside them:
//!
//! ```sh
//! cargo run -p raftbare-released --example write -- tests/released/VERSION
//! ```

mod applications;
mod boards;
mod degraded;
mod marker;
mod programs;
mod replaced;
mod scenarios;
mod server;
mod servers;
mod service;
mod sqlite;
mod stock;
mod survivors;
mod tokens;
mod transfer;
mod types;
mod wires;
mod witness;
mod witness_board;

use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result, bail};

/// Everything that a release can write.
const KINDS: [&str; 22] = [
    "applications",
    "boards",
    "degraded",
    "json-api",
    "last-copy",
    "metadata",
    "recordings",
    "replaced",
    "replay-check",
    "replica",
    "scenarios",
    "server",
    "servers",
    "service",
    "small-store",
    "sqlite",
    "survivors",
    "transfer",
    "types",
    "votes",
    "witness",
    "witness-board",
];

fn main() -> Result<()> {
    let mut arguments = std::env::args().skip(1);
    let directory = arguments.next();
    let directory =
        directory.context("usage: write DIRECTORY [KIND ...], such as tests/released/0.1.1")?;
    let directory = Path::new(&directory);
    let kinds: Vec<_> = arguments.collect();
    if let Some(other) = kinds.iter().find(|kind| !KINDS.contains(&kind.as_str())) {
        bail!("there is no kind {other}: choose from {}", KINDS.join(", "));
    }
    let is_wanted = |kind: &str| kinds.is_empty() || kinds.iter().any(|wanted| wanted == kind);
    for kind in KINDS.into_iter().filter(|kind| is_wanted(kind)) {
        fs::create_dir_all(directory.join(kind))?;
    }
    if is_wanted("applications") {
        applications::write(directory)?;
    }
    if is_wanted("small-store") {
        applications::write_small_store(directory)?;
    }
    if is_wanted("degraded") {
        degraded::write(directory)?;
    }
    if is_wanted("replaced") {
        replaced::write(directory)?;
    }
    if is_wanted("replica") {
        marker::write(directory)?;
    }
    if is_wanted("votes") {
        marker::write_votes(directory)?;
    }
    if is_wanted("metadata") {
        stock::write_board(directory)?;
    }
    if is_wanted("survivors") {
        survivors::write(directory)?;
    }
    if is_wanted("witness-board") {
        witness_board::write(directory)?;
    }
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    if is_wanted("json-api") {
        runtime.block_on(tokens::write(directory))?;
    }
    if is_wanted("last-copy") {
        runtime.block_on(servers::write_last_copy(directory))?;
    }
    if is_wanted("replay-check") {
        runtime.block_on(stock::write_server(directory))?;
    }
    if is_wanted("servers") {
        runtime.block_on(servers::write(directory))?;
    }
    if is_wanted("service") {
        runtime.block_on(service::write(directory))?;
    }
    if is_wanted("transfer") {
        runtime.block_on(transfer::write(directory))?;
    }
    if is_wanted("types") {
        runtime.block_on(types::write(directory))?;
    }
    if is_wanted("witness") {
        runtime.block_on(witness::write(directory))?;
    }
    if !["boards", "recordings", "scenarios", "server", "sqlite"]
        .into_iter()
        .any(is_wanted)
    {
        return Ok(());
    }
    let programs = programs::build()?;
    if is_wanted("scenarios") {
        scenarios::write(&programs, directory)?;
    }
    if is_wanted("boards") {
        boards::write(&programs, directory)?;
    }
    if is_wanted("server") {
        runtime.block_on(server::write(&programs, directory))?;
    }
    if is_wanted("sqlite") {
        runtime.block_on(sqlite::write(&programs, directory))?;
    }
    if is_wanted("recordings") {
        runtime.block_on(server::record(&programs, directory))?;
    }
    Ok(())
}
