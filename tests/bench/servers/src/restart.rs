//! The cost of the replay check: a restart of the key-value server with the same binary, and with a new one.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use tokio::time::sleep;

use crate::load::{self, Work, median};
use crate::servers::{Kind, Servers};

const CLIENTS: usize = 64;
const VALUE_BYTES: [usize; 2] = [1 << 10, 10 << 10];
/// After this time without a write, a node has recorded its results for the next binary.
const IDLE: Duration = Duration::from_secs(3);

pub(crate) async fn print_table(program: &Path, directory: &Path, rounds: usize) -> Result<()> {
    println!("\n| state, MB | CPU ms of a node's start: same binary | new binary |");
    println!("|---:|---:|---:|");
    let binary = directory.join("server");
    fs::copy(program, &binary)?;
    for size in VALUE_BYTES {
        let stores = tempfile::tempdir_in(directory)?;
        let mut servers = Servers::start(Kind::Raftbare, &binary, stores.path()).await?;
        let work = Work {
            put: Some(size),
            clients: CLIENTS,
        };
        let [mut same, mut new] = [Vec::new(), Vec::new()];
        for round in 1..=rounds {
            eprint!("\rrestarts after {work}: round {round} of {rounds} ");
            load::measure(&servers, work, 0.5).await?;
            sleep(IDLE).await;
            servers.stop().await?;
            same.push(time_start(&mut servers).await?);
            servers.stop().await?;
            // A node knows its executable by a checksum.
            File::options()
                .append(true)
                .open(&binary)?
                .write_all(&[0])?;
            new.push(time_start(&mut servers).await?);
        }
        eprintln!();
        servers.stop().await?;
        let megabytes = (CLIENTS * load::KEYS * size) as f64 / 1e6;
        let [same, new] = [same, new].map(|times| median(times.into_iter()));
        println!("| {megabytes:.1} | {same:.0} | {new:.0} |");
    }
    Ok(())
}

/// Starts all nodes. Returns the processor time of a node until the first read, in milliseconds.
async fn time_start(servers: &mut Servers) -> Result<f64> {
    servers.spawn().await?;
    let mut connection = servers.connect(&servers.leader().await?).await?;
    connection.get(load::key(0, 0)).await?;
    Ok(servers.cpu_seconds() * 1e3 / 3.0)
}
