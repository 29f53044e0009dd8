//! Runs one script on physical boards. They are not blank, and a person is slower than an election.

use anyhow::{Context, Result, bail, ensure};
use std::time::Duration;

use super::boards::Boards;
use crate::cluster::{Cluster, TIMEOUT};
use crate::command::{Command, Target};
use crate::console::is_store_event;
use crate::execute::{cut, leader, perform};
use crate::script::Script;
use crate::status::Status;

const ERASE_ROUNDS: u32 = 16;

/// Erases the stores, and runs the script. Precondition: the user has confirmed the erase.
pub(super) fn run(cluster: &mut Cluster, boards: &mut Boards, script: &Script) -> Result<()> {
    println!("      erasing the stores");
    erase(cluster)?;
    for step in &script.steps {
        println!("{:4}  {}", step.line, step.text);
        let output = adapt(cluster, boards, &step.command).with_context(|| step.to_string())?;
        if !output.is_empty() {
            boards.note(format!("{step}: {output}"));
        }
    }
    cluster.check_nodes()
}

fn adapt(cluster: &mut Cluster, boards: &mut Boards, command: &Command) -> Result<String> {
    match command {
        Command::Tear(_) => return Ok("skipped, only an emulator can tear a write".to_owned()),
        Command::Expect(Target::Stranded, _) => {
            return Ok("skipped, the leader steps down while you pull its wires".to_owned());
        }
        Command::Strand(rest) => strand(cluster, boards, rest)?,
        // `erase` has done this.
        Command::Type(_, line) if line == "format" => {}
        Command::Type(Target::Node(id), line) if line.starts_with("format ") => {
            format(cluster, &[*id], &line.replacen("format", "format yes", 1))?;
            boards.verify_links(cluster)?;
        }
        _ => return perform(cluster, boards, command),
    }
    Ok(String::new())
}

/// Empties all stores. That can take several rounds, because a node that finishes first receives the old log again, and a
/// node refuses while it hears a board of another cluster.
fn erase(cluster: &mut Cluster) -> Result<()> {
    let ids: Vec<usize> = cluster.ids().collect();
    for _ in 0..ERASE_ROUNDS {
        format(cluster, &ids, "format yes")?;
        // Frames of the old cluster may still be queued.
        cluster.listen(Duration::from_millis(300))?;
        let statuses = ids.iter().map(|&id| cluster.status(id, TIMEOUT));
        if statuses
            .collect::<Result<Vec<_>>>()?
            .iter()
            .all(Status::is_empty)
        {
            cluster.clear_output();
            return Ok(());
        }
    }
    bail!(
        "the stores still have data: unplug all links, type `format yes` at each board, and connect only these three"
    )
}

/// Types a `format` request at these nodes, and waits for their new stores, or their refusals.
fn format(cluster: &mut Cluster, ids: &[usize], request: &str) -> Result<()> {
    for &id in ids {
        cluster.forget(id)?;
        cluster.say(id, request)?;
    }
    for &id in ids {
        let line = cluster.expect(id, "a new store", |line| {
            is_store_event(line) || line.starts_with("error not erased")
        })?;
        if let Some((_, error)) = line.split_once("has no store: ") {
            bail!("node {id} cannot create a store: {error}");
        }
    }
    Ok(())
}

/// Isolates the leader, waits for its successor, and checks that the isolated node acknowledges no write.
fn strand(cluster: &mut Cluster, boards: &mut Boards, setting: &str) -> Result<()> {
    let old = leader(cluster)?;
    cut(cluster, boards, Target::Node(old), None, true)?;
    cluster.stranded = Some(old);
    cluster.wait_for("another leader", |cluster| {
        cluster.leader().filter(|&new| new != old)
    })?;
    let response = cluster.ask(old, &format!("put {setting}"))?;
    ensure!(
        response.starts_with("error "),
        "the isolated node {old} has responded `{response}`"
    );
    Ok(())
}
