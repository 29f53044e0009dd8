//! `cargo xtask chaos`: injects faults into the processes of a service, and of two servers with a witness, for a chosen time.

use crate::util::{process::cargo, selected_tests};
use anyhow::Result;
use clap::Args;
use std::hash::{BuildHasher as _, RandomState};

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Run for this number of minutes
    #[arg(long, default_value_t = 1)]
    minutes: u64,
    /// The seed for the faults [default: random]
    #[arg(long)]
    seed: Option<u64>,
}

/// Runs the test `chaos` for longer than the ordinary test run does.
pub(crate) fn run(options: &Options) -> Result<()> {
    let seconds = options.minutes.saturating_mul(60);
    let seed = options
        .seed
        .unwrap_or_else(|| RandomState::new().hash_one(()) % 1_000_000);
    selected_tests::run(
        cargo()
            .env("RAFTBARE_CHAOS_SECONDS", seconds.to_string())
            .env("RAFTBARE_SEED", seed.to_string())
            .args(["test", "--locked", "-p", "raftbare-kv", "--test", "chaos"])
            .args(["survives", "--", "--nocapture"]),
    )
}
