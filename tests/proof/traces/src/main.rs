//! Writes traces of simulated clusters to standard output. `cargo xtask proof` pipes them into the checker.
//!
//! Each module imports only from the rows above it:
//!
//! | Module | Purpose |
//! |---|---|
//! | `step`, `text` | a step of a trace; its text, in the terms of the model |
//! | `recorder` | collects the steps, and assigns each output to one |
//! | `tokens` | the read tokens of a `Node`, also those of earlier terms |
//! | `server`, `witness` | the simulator's servers with witnesses; a witness as a machine of the simulator |
//! | `recorded` | a machine that reports each call to the recorder |
//! | `world` | the cluster of a seed |

mod recorded;
mod recorder;
mod server;
mod step;
mod text;
mod tokens;
mod witness;
mod world;

use std::io::{self, Write};
use std::process::ExitCode;

use clap::Parser;

/// Writes traces of simulated clusters, for the checker of the proof
#[derive(Debug, Parser)]
struct Options {
    /// The first seed
    start: u64,
    /// The seed after the last one
    end: u64,
    /// The number of steps in each trace
    steps: usize,
    /// Continue after a violation that the simulator finds, so that only the checker judges
    #[arg(long)]
    unchecked: bool,
}

fn main() -> ExitCode {
    let options = Options::parse();
    let mut output = io::stdout().lock();
    let mut undone = 0;
    for seed in options.start..options.end {
        let trace = match world::run(seed, options.steps, !options.unchecked) {
            Ok(trace) => trace,
            Err(violation) => {
                eprintln!("seed {seed}: the simulator has found a violation: {violation}");
                return ExitCode::FAILURE;
            }
        };
        undone += trace.undone;
        // A checker that has ended says why.
        if output.write_all(text::of(seed, &trace).as_bytes()).is_err() {
            return ExitCode::FAILURE;
        }
    }
    eprintln!("{undone} steps are left out: a crash undid them before they had any output");
    ExitCode::SUCCESS
}
