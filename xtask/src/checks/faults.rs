//! `cargo xtask faults`: puts a service through restores, recoveries, address changes, interrupted joins and slow links.

use crate::util::{process::cargo, selected_tests};
use anyhow::Result;
use clap::Args;

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Run for this number of minutes
    #[arg(long, default_value_t = 10)]
    minutes: u64,
    /// The seed for the faults
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

pub(crate) fn run(options: &Options) -> Result<()> {
    selected_tests::run(
        cargo()
            .env(
                "RAFTBARE_FAULTS_SECONDS",
                options.minutes.saturating_mul(60).to_string(),
            )
            .env("RAFTBARE_SEED", options.seed.to_string())
            .args([
                "test",
                "--locked",
                "-p",
                "raftbare-server",
                "--test",
                "edges",
            ])
            .args(["random_faults", "--", "--nocapture"]),
    )
}
