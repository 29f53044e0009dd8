//! Runs scripts on three physical boards, whose cables the `user` pulls.
//!
//! `device` opens a serial device, and `identify` finds the node behind it. `boards` asks for each change of power or
//! links, and verifies that change at the consoles. `steps` adapts the commands of a script to physical boards.
//!
//! On Linux, the test follows a renamed device through `/dev/serial/by-id`. Afterwards, the boards hold the cluster of the
//! last script. The test skips:
//!
//! - The script for five boards.
//! - `tear`, which writes a torn item into an emulator's flash. The user's power cuts hit idle boards, so they do not test
//!   torn writes.
//! - The replacement of an isolated leader's uncommitted entry, because the leader steps down while the user pulls its
//!   wires. The test checks instead that this node refuses a write.

mod boards;
mod device;
mod identify;
mod links;
mod steps;
mod user;

use anyhow::{Context, Result, ensure};
use std::{
    env::consts::{ARCH, OS},
    fs::File,
    io::Write,
    path::{Path, PathBuf},
};

use crate::cluster::{Cluster, Event, Show};
use crate::script::Script;
use boards::Boards;

const WARNING: &str = "\
The test ERASES the stores of all three boards, which may hold the last copy of their data.
If their cluster has other members, `remove` these three nodes there first, and disconnect them from it.
Type `yes` to erase them:";

/// Runs the scripts until one fails, and prints a report. Writes the output of all consoles to `log`.
pub(crate) fn run(devices: &[PathBuf], scripts: &[PathBuf], log: &Path) -> Result<()> {
    let scripts = scripts.iter().map(|path| Script::read(path));
    let scripts = scripts.collect::<Result<Vec<_>>>()?;
    let found = identify::all(devices)?;
    let mut report = vec![format!(
        "raftbare {} self-test, on {OS} {ARCH}",
        env!("CARGO_PKG_VERSION")
    )];
    for board in &found {
        let name = format!("node {} at {}", board.status.id, board.path.display());
        println!("{name}: {}", board.status.contents());
        report.push(format!("{name}: {}", board.status.text));
    }
    ensure!(
        user::confirms(WARNING).unwrap_or(false),
        "you did not type `yes`, so nothing was erased or tested"
    );

    let mut cluster = Cluster::new(found.len(), write_to(log)?);
    let mut boards = Boards::new(&mut cluster, found)?;
    let mut result = Ok(());
    report.push(String::new());
    for script in &scripts {
        let name = &script.name;
        if script.nodes != devices.len() {
            report.push(format!("skipped  {name}: it needs {} boards", script.nodes));
        } else if result.is_err() {
            report.push(format!("not run  {name}"));
        } else {
            println!("\nScript {name}");
            result = steps::run(&mut cluster, &mut boards, script);
            report.push(match &result {
                Ok(()) => format!("passed   {name}"),
                Err(error) if error.is::<user::Quit>() => format!("aborted  {name}: {error:#}"),
                Err(error) => format!("FAILED   {name}: {error:#}"),
            });
            report.extend(
                boards
                    .notes
                    .drain(..)
                    .map(|note| format!("         {note}")),
            );
        }
    }
    report.push(String::new());
    report.extend(boards.last_statuses(&mut cluster));
    println!(
        "\n----- report -----\n{}\n----- end of report -----",
        report.join("\n")
    );
    println!(
        "Share it with the types of your boards, and with the output of their consoles: {}",
        log.display()
    );
    result.context("the self-test has not passed")
}

fn write_to(log: &Path) -> Result<Show> {
    let mut file = File::create(log).with_context(|| format!("cannot write {}", log.display()))?;
    Ok(Box::new(move |event| {
        // After an error, the log is incomplete, but the test continues.
        let _ = match event {
            Event::Output { time, node, line } => writeln!(file, "{time:8.3} {node}> {line}"),
            Event::Power { node, is_on } => {
                writeln!(file, "node {node} is {}", if is_on { "on" } else { "off" })
            }
            Event::Wire {
                ends: (one, other),
                is_cut,
            } => {
                writeln!(
                    file,
                    "link {one}-{other} is {}",
                    if is_cut { "cut" } else { "connected" }
                )
            }
        };
    }))
}
