//! Measures replicated SQLite on Linux: next to hiqlite, and with a large database. The nodes are processes of this program.

mod cluster;
mod compare;
mod files;
mod orders;
#[path = "../../../../core/server/examples/jobs/queue.rs"]
mod queue;
mod sizes;
mod stores;
mod table;
#[path = "../../../../core/server/examples/jobs/tables.rs"]
mod tables;
mod tokens;
mod traffic;

use std::path::PathBuf;

use anyhow::{Result, ensure};
use clap::{Parser, Subcommand};
use orders::Place;
use tokio::task::block_in_place;

/// Measure replicated SQLite
#[derive(Debug, Parser)]
struct Options {
    #[command(subcommand)]
    task: Task,
    /// A directory on the disk to measure. The nodes are removed afterwards [default: the system's temporary directory]
    #[arg(long, global = true)]
    dir: Option<PathBuf>,
    /// The nodes listen on 127.0.0.1, at the 20 ports after this one
    #[arg(long, global = true, default_value_t = 27_500)]
    ports: u16,
}

#[derive(Debug, Subcommand)]
enum Task {
    /// Compare writes, reads, restarts, joins and memory with hiqlite
    Compare(compare::Options),
    /// Run the job queue with more jobs than fit into memory
    Sizes(sizes::Options),
    /// Measure writes with retry tokens, with an empty and a full session table
    Tokens(tokens::Options),
    #[command(hide = true)]
    RowsNode(Place),
    #[command(hide = true)]
    JobsNode(Place),
}

#[tokio::main]
async fn main() -> Result<()> {
    let Options { task, dir, ports } = Options::parse();
    let dir = dir.unwrap_or_else(std::env::temp_dir);
    ensure!(dir.is_dir(), "{} is not a directory", dir.display());
    tracing_subscriber::fmt()
        .with_writer(std::io::stderr)
        .init();
    match task {
        Task::Compare(options) => compare::run(&options, ports.into(), &dir).await,
        Task::Sizes(options) => sizes::run(&options, ports.into(), &dir).await,
        Task::Tokens(options) => block_in_place(|| tokens::run(&options, ports, &dir)),
        Task::RowsNode(place) => stores::run_rows(place).await,
        Task::JobsNode(place) => stores::run_jobs(place).await,
    }
}
