//! `status` without arguments: the nodes that `cluster` runs at its default ports. It asks over HTTP, so it works on Windows too.

use crate::lab::ports::{Addresses, FIRST_PORT};
use crate::lab::probe::{Report, WitnessRecord};
use crate::util::failure::Failure;
use crate::util::output::print_line;

pub(crate) async fn show() -> Result<(), Failure> {
    let mut has_server = false;
    for (place, node) in (1..).zip(Addresses::of_nodes(FIRST_PORT, 3)?) {
        let address = &node.peer;
        if let Some(report) = Report::fetch(&node.http).await {
            has_server = true;
            print_line(format_args!(
                "node {} at {address}: {}",
                report.id,
                describe(&report)
            ))?;
            continue;
        }
        print_line(match WitnessRecord::fetch(address).await {
            Some(WitnessRecord::Position { term, index }) => format!(
                "node {place} at {address}: witness in term {term}, stores its vote and position {index}, and no commands"
            ),
            Some(WitnessRecord::Nothing) => {
                format!("node {place} at {address}: witness without a cluster")
            }
            None => format!("node {place} at {address} does not answer at {}", node.http),
        })?;
    }
    match has_server {
        true => Ok(()),
        false => Err(Failure::failed(
            "no node of `cluster` answers: start it. For any other node, pass its --data-dir",
        )),
    }
}

/// The problems and the last three leader changes follow on lines of their own.
fn describe(report: &Report) -> String {
    let mut text = format!(
        "{} in term {}, commit {}, applied {}, snapshot {}",
        report.role,
        report.term,
        report.commit_index(),
        report.applied,
        report.snapshot_index()
    );
    let problems = report.problems.iter().map(|problem| &problem.message);
    let changes = report.leader_changes.iter().rev().take(3).rev();
    text.extend(problems.chain(changes).map(|line| format!("\n  {line}")));
    text
}
