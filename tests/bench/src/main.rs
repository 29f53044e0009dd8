//! Runs one workload on one crate, or compares the times of all: `cargo xtask bench` calls it for both.
//!
//! ```text
//! raftbare-bench list                       the crates and the workloads
//! raftbare-bench play CRATE WORKLOAD COUNT  plays COUNT rounds, whose instructions valgrind counts
//! raftbare-bench times                      a table of times
//! ```

use std::process::ExitCode;

use raftbare_bench::cluster::{PEERS, REFERENCE};
use raftbare_bench::entries;
use raftbare_bench::times::{Row, measure};
use raftbare_bench::workload::{WORKLOADS, Workload};

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let done = match arguments[..] {
        ["list"] => {
            PEERS.iter().for_each(|(name, _)| println!("crate\t{name}"));
            WORKLOADS
                .iter()
                .for_each(|it| println!("workload\t{}\t{}", it.name, it.unit));
            Ok(())
        }
        ["play", name, workload, rounds] => play(name, workload, rounds),
        ["times"] => {
            times();
            Ok(())
        }
        _ => Err("usage: list | play CRATE WORKLOAD COUNT | times".to_owned()),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(what) => {
            eprintln!("error: {what}");
            ExitCode::FAILURE
        }
    }
}

fn play(name: &str, workload: &str, rounds: &str) -> Result<(), String> {
    let peer = PEERS.iter().find(|(known, _)| *known == name);
    let &(_, led) = peer.ok_or_else(|| format!("no crate `{name}`"))?;
    let workload = Workload::find(workload).ok_or_else(|| format!("no workload `{workload}`"))?;
    let rounds = rounds
        .parse()
        .map_err(|_| format!("no number: `{rounds}`"))?;
    workload.play(workload.cluster(led).as_mut(), rounds);
    Ok(())
}

fn times() {
    header(PEERS.iter().map(|&(name, _)| name));
    for &workload in WORKLOADS {
        print_row(&measure(workload));
    }
    println!();
    header(entries::CRATES);
    entries::measure().iter().for_each(print_row);
    println!("Each figure: how often the crate does it while {REFERENCE} does it once.");
}

fn header(crates: impl IntoIterator<Item = &'static str>) {
    print!("{:<28}{:>16}", "", "");
    crates.into_iter().for_each(|name| print!("{name:>16}"));
    println!();
}

fn print_row(row: &Row) {
    print!("{:<28}{:>13.1} ns", row.unit, row.reference_ns);
    row.speeds.iter().for_each(|speed| print!("{speed:>16.2}"));
    println!();
}
