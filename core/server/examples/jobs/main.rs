//! A job queue with leases. Flags, signals, logs, probes and administration all come from the feature `cli`.
//!
//! ```sh
//! cargo build -p raftbare-server --features cli --example jobs
//! export RAFTBARE_PEERS=127.0.0.1:7201,127.0.0.1:7202,127.0.0.1:7203
//! for n in 1 2 3; do target/debug/examples/jobs serve --data-dir jobs-$n --address 127.0.0.1:720$n & done
//! target/debug/examples/jobs init --data-dir jobs-1
//! target/debug/examples/jobs add sweep mop
//! target/debug/examples/jobs work
//! target/debug/examples/jobs status --data-dir jobs-1
//! ```
//!
//! To keep the jobs in SQLite, build with `--features cli,sqlite`, and run all nodes with `--sqlite`.

mod queue;
#[cfg(feature = "sqlite")]
mod tables;

use std::process::ExitCode;

use clap::{Args, Parser};
use queue::{Command, Jobs};
#[cfg(feature = "sqlite")]
use raftbare_server::sqlite::Sqlite;
use raftbare_server::{Builder, Client, Error, Queries, cli, ctl};

/// A replicated job queue
#[derive(Parser)]
enum Cli {
    /// Run a node
    Serve {
        /// Keep the jobs in SQLite
        #[cfg(feature = "sqlite")]
        #[arg(long)]
        sqlite: bool,
        #[command(flatten)]
        node: cli::Serve,
    },
    /// Add jobs
    Add {
        #[arg(required = true)]
        texts: Vec<String>,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// Run jobs until none is available
    Work(Cluster),
    #[command(flatten)]
    Admin(ctl::Command),
}

#[derive(Args)]
struct Cluster {
    /// The nodes
    #[arg(long, env = "RAFTBARE_PEERS", required = true)]
    peers: Vec<String>,
}

fn main() -> Result<ExitCode, Error> {
    match Cli::parse() {
        #[cfg(feature = "sqlite")]
        Cli::Serve { node, sqlite: true } => Ok(serve::<Sqlite<tables::JobTables>>(node)),
        Cli::Serve { node, .. } => Ok(serve::<Jobs>(node)),
        Cli::Add { texts, cluster } => add(cluster, texts).map(|()| ExitCode::SUCCESS),
        Cli::Work(cluster) => work(cluster).map(|()| ExitCode::SUCCESS),
        Cli::Admin(command) => Ok(command.run_for::<Jobs>()),
    }
}

fn serve<Q: Queries + Send>(node: cli::Serve) -> ExitCode {
    node.run(Builder::<Q>::queries, async |_, _| Ok(()))
}

#[tokio::main]
async fn add(cluster: Cluster, texts: Vec<String>) -> Result<(), Error> {
    let jobs = Client::<Jobs>::open(cluster.peers).await?;
    for text in texts {
        jobs.write(Command::Add(text)).await?;
    }
    Ok(())
}

/// If this worker dies, its lease expires after five seconds, and another worker gets the job.
#[tokio::main]
async fn work(cluster: Cluster) -> Result<(), Error> {
    let jobs = Client::<Jobs>::open(cluster.peers).await?;
    while let Some(id) = jobs.write(Command::Take { lease_ms: 5_000 }).await? {
        let (_, page) = jobs.query((id, 1)).await?;
        if let Some((_, text)) = page.first().filter(|(first_id, _)| *first_id == id) {
            println!("job {id}: {text}");
        }
        jobs.write(Command::Finish(id)).await?;
    }
    Ok(())
}
