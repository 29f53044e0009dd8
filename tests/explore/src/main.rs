//! The command line of the explorer: `cargo xtask explore --help`.

use std::fs;
use std::io::{IsTerminal, Write, stderr};
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use raftbare::NodeId;
use raftbare_explore::bounds::{Bounds, Opening, disks};
use raftbare_explore::explorer::{Explorer, Report};
use raftbare_explore::trace;

/// Search all states that a small cluster can reach, nearest first, and check Raft's guarantees in each
///
/// Messages can be lost and reordered; the options limit all other events. The search ends when there are no more states
/// within these limits, or after `--states`. A violation is printed as a script with a shortest path to it.
/// Exit codes: 0 no violation, 1 a violation, 2 wrong usage.
#[derive(Debug, Parser)]
#[command(name = "explore", bin_name = "cargo xtask explore")]
struct Arguments {
    /// Maximum number of states: 100 million need about 7 GiB of memory
    #[arg(long, value_name = "N", default_value_t = 1_000_000)]
    states: usize,
    /// Highest term that a timer may start
    #[arg(long, value_name = "N", default_value_t = 3)]
    terms: u64,
    /// Number of timers that fire
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = count())]
    timeouts: u8,
    /// Number of proposed commands
    #[arg(long, value_name = "N", default_value_t = 2, value_parser = count())]
    commands: u8,
    /// Number of membership changes
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = count())]
    changes: u8,
    /// Voters after a membership change
    #[arg(
        long,
        value_name = "IDS",
        value_delimiter = ',',
        default_value = "1,2,4",
        default_value_if("witness", "true", "1,2")
    )]
    target: Vec<u64>,
    /// Voters after a second membership change
    #[arg(long, value_name = "IDS", value_delimiter = ',')]
    second_target: Vec<u64>,
    /// Number of messages that can stay in flight during a step; crashes are then only between steps [default: all]
    #[arg(long, value_name = "N", value_parser = count())]
    delayed: Option<u8>,
    /// Number of crashes, between any two actions or during a write
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = count())]
    crashes: u8,
    /// Number of duplicated messages, and of repeated reports of asynchronous disks
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = count())]
    duplicates: u8,
    /// Number of calls that arrive with only some of their entries
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = count())]
    cuts: u8,
    /// Number of inputs before all actions of the previous one are executed
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = count())]
    waits: u8,
    /// Number of snapshots
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = count())]
    snapshots: u8,
    /// Number of linearizable reads
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = count())]
    reads: u8,
    /// Number of leadership transfers that start or are aborted
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = count())]
    transfers: u8,
    /// Nodes with stable leadership
    #[arg(long)]
    stable: bool,
    /// Servers with the option `never_leads`
    #[arg(long, value_name = "IDS", value_delimiter = ',')]
    never_leads: Vec<u64>,
    /// Servers with a `campaign_delay` of one timeout
    #[arg(long, value_name = "IDS", value_delimiter = ',')]
    leads_last: Vec<u64>,
    /// Use asynchronous storage: each write, with its report, is a separate step
    #[arg(long)]
    async_storage: bool,
    /// Let crashes remove stored entries from disks. This needs a single leader: `--terms 1`
    #[arg(long)]
    lost_data: bool,
    /// Explore two servers and a witness, and also check that the witness never blocks a server that has kept up. A
    /// membership change removes the witness, unless you pass `--target`: node 4 is a new server, and node 5 a new witness
    #[arg(long, conflicts_with_all = ["start", "lost_data"])]
    witness: bool,
    /// Start the search in this state
    #[arg(long, requires = "witness")]
    opening: Option<Opening>,
    /// Let a server dismiss the witness, and check the guarantees of `recover`
    #[arg(long, requires = "witness")]
    recover: bool,
    /// Number of times that each server changes its limit for the witnesses
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = count(), requires = "witness")]
    limits: u8,
    /// Let leaders step down at any time
    #[arg(long, requires = "witness")]
    step_down: bool,
    /// Let each server clear its witnesses and set them again, once
    #[arg(long, requires = "witness")]
    reset_witnesses: bool,
    /// Start from this script, with lines `start IDS` and `restart IDS tTERM vote VOTE LOG`, instead of three new
    /// voters and a fourth server
    #[arg(long, value_name = "FILE")]
    start: Option<PathBuf>,
}

fn count() -> clap::builder::RangedI64ValueParser<u8> {
    clap::value_parser!(u8).range(0..=7)
}

const START: &str = "restart 1,2,3 t0 vote - snapshot {1,2,3} log 0/0[]\nstart 4";

fn bounds(arguments: &Arguments) -> Result<Bounds, String> {
    let start = match &arguments.start {
        Some(file) => {
            fs::read_to_string(file).map_err(|error| format!("{}: {error}", file.display()))?
        }
        None => START.to_string(),
    };
    let (target, second_target) = (&arguments.target, &arguments.second_target);
    let disks = match arguments.witness {
        true => Bounds::with_witness(&[target, second_target]).disks,
        false => disks(&start)?,
    };
    if !(1..=Bounds::MAX_SERVERS).contains(&disks.len()) {
        return Err(format!(
            "there may be 1 to {} servers, not {}",
            Bounds::MAX_SERVERS,
            disks.len()
        ));
    }
    let last_term = disks.iter().map(|disk| disk.current_term.get()).max();
    if arguments.lost_data && arguments.terms > last_term.unwrap_or_default() + 1 {
        return Err(
            "data that is lost between two leaders is not detected: use --lost-data with --terms 1"
                .to_string(),
        );
    }
    let servers = |flag: &str, ids: &[u64]| {
        let count = disks.len() as u64;
        match ids.iter().find(|id| !(1..=count).contains(id)) {
            Some(id) => Err(format!("{flag}: there is no node {id}: use 1 to {count}")),
            None => Ok(ids.iter().copied().map(NodeId::new).collect()),
        }
    };
    Ok(Bounds {
        never_leads: servers("--never-leads", &arguments.never_leads)?,
        leads_last: servers("--leads-last", &arguments.leads_last)?,
        disks,
        max_term: arguments.terms,
        timeouts: arguments.timeouts,
        commands: arguments.commands,
        changes: arguments.changes,
        snapshots: arguments.snapshots,
        reads: arguments.reads,
        crashes: arguments.crashes,
        duplicates: arguments.duplicates,
        cuts: arguments.cuts,
        waits: arguments.waits,
        transfers: arguments.transfers,
        target: target.iter().copied().map(NodeId::new).collect(),
        second_target: second_target.iter().copied().map(NodeId::new).collect(),
        delayed: arguments.delayed,
        opening: arguments.opening,
        steps_down: arguments.step_down,
        resets_witnesses: arguments.reset_witnesses,
        limits: arguments.limits,
        recovers: arguments.recover,
        is_stable: arguments.stable,
        has_async_storage: arguments.async_storage,
        forgets: arguments.lost_data,
        has_witness: arguments.witness,
        denied_exception: None,
        flaw: None,
        async_storage_flaw: None,
        witness_flaw: None,
    })
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let bounds = match bounds(&arguments) {
        Ok(bounds) => bounds,
        Err(what) => {
            eprintln!("error: {what}");
            return ExitCode::from(2);
        }
    };
    println!("{bounds}");
    let is_watched = stderr().is_terminal();
    let result = Explorer::new(bounds.clone()).run(arguments.states, |report| {
        if is_watched {
            let _ = write!(
                stderr(),
                "\r{} states, depth {} ",
                report.states,
                report.depth
            );
        }
    });
    if is_watched {
        eprintln!();
    }
    match result {
        Ok(report) => {
            show(&report);
            let end = match report.is_complete {
                true => "the search is complete within the bounds",
                false => "the bounds have more states",
            };
            println!("no violation; {end}");
            ExitCode::SUCCESS
        }
        Err(found) => {
            show(&found.report);
            println!(
                "{}\n\n{}",
                found.violation,
                trace::script(&bounds, &found.path)
            );
            ExitCode::FAILURE
        }
    }
}

fn show(report: &Report) {
    println!("{report}");
    if let Some(memory) = peak_memory() {
        println!("memory: {memory}");
    }
}

/// Peak memory of this process, if the system reports it.
fn peak_memory() -> Option<String> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let peak = status
        .lines()
        .find_map(|line| line.strip_prefix("VmHWM:"))?;
    let kib: u64 = peak.trim().strip_suffix(" kB")?.parse().ok()?;
    Some(format!("{} MiB", kib / 1024))
}
