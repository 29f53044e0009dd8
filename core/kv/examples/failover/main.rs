//! Two key-value servers and a witness on an emulated board: `cargo xtask failover` builds the parts and runs this.
//!
//! It uses the workload of the chaos test. It panics if a write is lost, a history is not linearizable, or a process fails.

mod board;
mod kills;
mod servers;
mod speed;
mod writers;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use raftbare_server::internal::data_dir;

/// Kill the servers beside a witness on an emulated board, and measure pauses and speed
#[derive(Debug, Parser)]
struct Options {
    /// The program `raftbare-kv`
    #[arg(long, value_name = "FILE")]
    server: PathBuf,
    /// The program `raftbare-emulator`
    #[arg(long, value_name = "FILE")]
    emulator: PathBuf,
    /// The firmware `qemu-witness`
    #[arg(long, value_name = "FILE")]
    firmware: PathBuf,
    /// A directory on the disk to measure
    #[arg(long, default_value_os_t = std::env::temp_dir())]
    dir: PathBuf,
    /// Number of kills; 0 leaves them out
    #[arg(long, default_value_t = 200)]
    kills: usize,
    /// Number of rounds of the comparison with three servers; 0 leaves it out
    #[arg(long, default_value_t = 5)]
    rounds: usize,
    /// Accept any pause, as on a busy machine
    #[arg(long)]
    any_time: bool,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let options = &Options::parse();
    if data_dir::is_in_memory(&options.dir) {
        let dir = options.dir.display();
        println!(
            "{dir} is in memory (tmpfs), where syncs cost nothing: name a directory on a disk with --dir."
        );
    }
    let are_pauses_short = options.kills == 0 || kills::run(options).await;
    if options.rounds > 0 {
        speed::run(options).await;
    }
    if options.any_time || are_pauses_short {
        return ExitCode::SUCCESS;
    }
    eprintln!("error: a pause above misses its goal. If the machine is busy, try again later");
    ExitCode::FAILURE
}

/// Returns the median (the upper median for an even count), or 0 if there are no values.
fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut values: Vec<_> = values.collect();
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or_default()
}
