//! Executes commands on a cluster.

use anyhow::{Context, Result, bail, ensure};
use std::time::{Duration, Instant};

use crate::cluster::Cluster;
use crate::command::{Command, HELP, Target};
use crate::tear::tear;

/// How often a request is tried at the current leader.
const TRIES: u32 = 30;

/// Executes a command, and waits until it is done. Returns its output.
pub(crate) fn perform(cluster: &mut Cluster, command: &Command) -> Result<String> {
    match command {
        Command::Bench(commits) => return bench(cluster, *commits),
        Command::Idle(ms) => return idle(cluster, Duration::from_millis(*ms)),
        Command::Help => return Ok(HELP.to_owned()),
        other => execute(cluster, other)?,
    }
    Ok(String::new())
}

fn execute(cluster: &mut Cluster, command: &Command) -> Result<()> {
    match command {
        Command::Type(target, line) => each(cluster, *target, |cluster, id| cluster.say(id, line)),
        Command::Expect(target, text) => each(cluster, *target, |cluster, id| {
            let matches = |line: &str| line.contains(text);
            cluster.expect(id, &format!("`{text}`"), matches).map(drop)
        }),
        Command::Never(target, text) => each(cluster, *target, |cluster, id| {
            ensure!(
                !cluster.has_printed(id, text)?,
                "node {id} has printed `{text}`"
            );
            Ok(())
        }),
        Command::Strand(rest) => strand(cluster, &format!("put {rest}")),
        Command::Forget => each(cluster, Target::All, Cluster::forget),
        Command::Elect => leader(cluster).map(drop),
        Command::Put(rest) => at_leader(cluster, &format!("put {rest}"), |response| {
            response.starts_with("ok ")
        }),
        Command::Get(key, value) => {
            let expected = format!("ok {key} = {value} in ");
            at_leader(cluster, &format!("get {key}"), |response| {
                response.starts_with(&expected)
            })
        }
        Command::Kill(target) => each(cluster, *target, Cluster::power_off),
        Command::Start(target) => each(cluster, *target, |cluster, id| {
            match cluster.has_power(id) {
                true => Ok(()),
                false => cluster.power_on(id),
            }
        }),
        Command::Cycle(target) => {
            let ids = ids(cluster, *target)?;
            ids.iter().try_for_each(|&id| cluster.power_off(id))?;
            ids.iter().try_for_each(|&id| cluster.power_on(id))
        }
        Command::Tear(id) => {
            ensure!(
                !cluster.has_power(*id),
                "node {id} has power: `kill` it first"
            );
            tear(&cluster.flash_of(*id))
        }
        Command::Cut(target, peer) => cut(cluster, *target, *peer, true),
        Command::Mend(target, peer) => cut(cluster, *target, *peer, false),
        Command::Wait(ms) => cluster.listen(Duration::from_millis(*ms)),
        Command::Bench(_) | Command::Idle(_) | Command::Help | Command::Quit => Ok(()),
    }
}

fn ids(cluster: &mut Cluster, target: Target) -> Result<Vec<usize>> {
    Ok(match target {
        Target::Node(id) => vec![id],
        Target::Leader => vec![leader(cluster)?],
        Target::Stranded => vec![cluster.stranded.context("no node was stranded")?],
        Target::Other => {
            let leader = leader(cluster)?;
            let mut ids = cluster.ids();
            let other = ids.find(|&id| id != leader && cluster.has_power(id));
            vec![other.context("there is no other node with power")?]
        }
        Target::All => cluster.ids().collect(),
    })
}

fn each(
    cluster: &mut Cluster,
    target: Target,
    mut action: impl FnMut(&mut Cluster, usize) -> Result<()>,
) -> Result<()> {
    let ids = ids(cluster, target)?;
    ids.into_iter().try_for_each(|id| action(cluster, id))
}

/// Waits for a node that leads, and still does 150 ms later.
fn leader(cluster: &mut Cluster) -> Result<usize> {
    loop {
        let leader = cluster.wait_for("a leader", |cluster| cluster.leader())?;
        cluster.listen(Duration::from_millis(150))?;
        if cluster.leader() == Some(leader) {
            return Ok(leader);
        }
    }
}

/// Sends a request to the leader, and retries until the response matches: the leader may change meanwhile.
fn at_leader(cluster: &mut Cluster, line: &str, matches: impl Fn(&str) -> bool) -> Result<()> {
    let mut last = String::new();
    for _ in 0..TRIES {
        let leader = leader(cluster)?;
        last = cluster.ask(leader, line)?;
        if matches(&last) {
            return Ok(());
        }
        cluster.listen(Duration::from_millis(300))?;
    }
    bail!("`{line}` has failed {TRIES} times; the last response was `{last}`")
}

/// Partitions the leader with an uncommitted command in its log, and waits until another node leads.
fn strand(cluster: &mut Cluster, line: &str) -> Result<()> {
    for _ in 0..TRIES {
        let leader = leader(cluster)?;
        cut(cluster, Target::Node(leader), None, true)?;
        cluster.say(leader, line)?;
        // If the node has stepped down already, its error for the `put` comes before this response.
        let response = cluster.ask(leader, "status")?;
        if response.starts_with("ok node") {
            cluster.stranded = Some(leader);
            return cluster.wait_for("another leader", |cluster| {
                cluster.leader().filter(|&other| other != leader).map(drop)
            });
        }
        cut(cluster, Target::Node(leader), None, false)?;
    }
    bail!("the leader never took `{line}`")
}

fn cut(cluster: &mut Cluster, target: Target, peer: Option<usize>, is_cut: bool) -> Result<()> {
    each(cluster, target, |cluster, id| {
        let mut others = cluster.ids().filter(|&other| other != id);
        match peer {
            Some(peer) => cluster.set_cut(id, peer, is_cut),
            None => others.try_for_each(|other| cluster.set_cut(id, other, is_cut)),
        }
    })
}

/// Measures the throughput and the latency of sequential commits.
fn bench(cluster: &mut Cluster, commits: usize) -> Result<String> {
    ensure!(commits > 0, "`bench` needs at least one commit");
    let leader = leader(cluster)?;
    let (start, bytes) = (Instant::now(), cluster.wires.bytes());
    let mut times = Vec::with_capacity(commits);
    for number in 0..commits {
        let since = Instant::now();
        let response = cluster.ask(leader, &format!("put bench {number}"))?;
        ensure!(response.starts_with("ok "), "the response was: {response}");
        times.push(since.elapsed());
    }
    let seconds = start.elapsed().as_secs_f64();
    let bytes = cluster.wires.bytes() - bytes;
    times.sort_unstable();
    let rate = commits as f64 / seconds;
    let median = times[commits / 2].as_secs_f64() * 1e3;
    Ok(format!(
        "{commits} commits, one after the other: {rate:.0} a second, half of them within {median:.1} ms, \
         {} bytes on all wires for each",
        bytes / commits as u64
    ))
}

/// Measures the CPU use and the traffic of an idle cluster.
fn idle(cluster: &mut Cluster, time: Duration) -> Result<String> {
    let (ticks, bytes) = (cluster.cpu_ticks(), cluster.wires.bytes());
    cluster.listen(time)?;
    let seconds = time.as_secs_f64();
    let bytes = (cluster.wires.bytes() - bytes) as f64 / seconds;
    let later = cluster.cpu_ticks();
    // A tick is a hundredth of a second.
    let percent = later.iter().zip(ticks).map(|(later, before)| {
        let ticks = later.saturating_sub(before);
        format!("{:.1} %", ticks as f64 / seconds)
    });
    Ok(format!(
        "idle: {bytes:.0} bytes a second on all wires; of a core of the host, the emulators take {}",
        percent.collect::<Vec<_>>().join(", ")
    ))
}
