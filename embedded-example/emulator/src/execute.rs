//! Executes commands on a cluster.

use anyhow::{Context, Result, bail, ensure};
use std::time::{Duration, Instant};

use crate::cluster::Cluster;
use crate::command::{Command, HELP, Target};

/// How often a request is tried at the current leader.
const TRIES: u32 = 30;

/// The IDs of two nodes that a link connects. The lower ID comes first.
pub(crate) type Link = (usize, usize);

/// Controls the power and the links of a cluster. All node IDs are valid.
pub(crate) trait Rig {
    /// Starts nodes that are off, and attaches their consoles.
    fn power_on(&mut self, cluster: &mut Cluster, ids: &[usize]) -> Result<()>;

    /// Cuts the power of nodes that are on, and detaches their consoles.
    fn power_off(&mut self, cluster: &mut Cluster, ids: &[usize]) -> Result<()>;

    fn set_cut(&mut self, cluster: &mut Cluster, links: &[Link], is_cut: bool) -> Result<()>;

    /// Leaves a torn item in the flash of a node that is off.
    fn tear(&mut self, _id: usize) -> Result<()> {
        bail!("only an emulator can tear a write")
    }

    /// Number of bytes that all links have sent, if it is known.
    fn bytes(&self) -> Option<u64> {
        None
    }

    /// Processor time of each running emulator, if the system reports it.
    fn cpu_ticks(&self) -> Vec<u64> {
        Vec::new()
    }
}

/// Executes a command, and waits until it is done. Returns its output.
pub(crate) fn perform(
    cluster: &mut Cluster,
    rig: &mut impl Rig,
    command: &Command,
) -> Result<String> {
    match command {
        Command::Bench(commits) => return bench(cluster, rig, *commits),
        Command::Idle(ms) => return idle(cluster, rig, Duration::from_millis(*ms)),
        Command::Help => return Ok(HELP.to_owned()),
        other => execute(cluster, rig, other)?,
    }
    Ok(String::new())
}

fn execute(cluster: &mut Cluster, rig: &mut impl Rig, command: &Command) -> Result<()> {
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
        Command::Strand(rest) => strand(cluster, rig, &format!("put {rest}")),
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
        Command::Kill(target) | Command::Cycle(target) => {
            let ids = ids(cluster, *target)?;
            for &id in &ids {
                ensure!(cluster.has_power(id), "node {id} has no power");
            }
            rig.power_off(cluster, &ids)?;
            match command {
                Command::Cycle(_) => rig.power_on(cluster, &ids),
                _ => Ok(()),
            }
        }
        Command::Start(target) => {
            let mut ids = ids(cluster, *target)?;
            ids.retain(|&id| !cluster.has_power(id));
            rig.power_on(cluster, &ids)
        }
        Command::Tear(id) => {
            ensure!(
                !cluster.has_power(*id),
                "node {id} has power: `kill` it first"
            );
            cluster.node(*id)?;
            rig.tear(*id)
        }
        Command::Cut(target, peer) => cut(cluster, rig, *target, *peer, true),
        Command::Mend(target, peer) => cut(cluster, rig, *target, *peer, false),
        Command::Wait(ms) => cluster.listen(Duration::from_millis(*ms)),
        Command::Bench(_) | Command::Idle(_) | Command::Help | Command::Quit => Ok(()),
    }
}

fn ids(cluster: &mut Cluster, target: Target) -> Result<Vec<usize>> {
    Ok(match target {
        Target::Node(id) => cluster.node(id).map(|_| vec![id])?,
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
pub(crate) fn leader(cluster: &mut Cluster) -> Result<usize> {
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
fn strand(cluster: &mut Cluster, rig: &mut impl Rig, line: &str) -> Result<()> {
    for _ in 0..TRIES {
        let leader = leader(cluster)?;
        cut(cluster, rig, Target::Node(leader), None, true)?;
        cluster.say(leader, line)?;
        // If the node has stepped down already, its error for the `put` comes before this response.
        let response = cluster.ask(leader, "status")?;
        if response.starts_with("ok node") {
            cluster.stranded = Some(leader);
            return cluster.wait_for("another leader", |cluster| {
                cluster.leader().filter(|&other| other != leader).map(drop)
            });
        }
        cut(cluster, rig, Target::Node(leader), None, false)?;
    }
    bail!("the leader never took `{line}`")
}

/// Cuts or reconnects the links of the target: to `peer`, or to all other nodes.
pub(crate) fn cut(
    cluster: &mut Cluster,
    rig: &mut impl Rig,
    target: Target,
    peer: Option<usize>,
    is_cut: bool,
) -> Result<()> {
    let peers = ids(cluster, peer.map_or(Target::All, Target::Node))?;
    let mut links = Vec::new();
    for id in ids(cluster, target)? {
        let others = peers.iter().filter(|&&peer| peer != id);
        links.extend(others.map(|&peer| (id.min(peer), id.max(peer))));
    }
    rig.set_cut(cluster, &links, is_cut)
}

/// Measures the throughput and the latency of sequential commits.
fn bench(cluster: &mut Cluster, rig: &impl Rig, commits: usize) -> Result<String> {
    ensure!(commits > 0, "`bench` needs at least one commit");
    let mut node = leader(cluster)?;
    let (start, before) = (Instant::now(), rig.bytes());
    let (mut times, mut retries) = (Vec::with_capacity(commits), 0);
    while times.len() < commits {
        let since = Instant::now();
        let response = cluster.ask(node, &format!("put bench {}", times.len()))?;
        if response.starts_with("ok ") {
            times.push(since.elapsed());
        } else {
            // A busy host can cause an election. Any other error is a failure.
            let is_election = response.contains("lead") || cluster.leader() != Some(node);
            ensure!(
                is_election && retries < TRIES,
                "the response was: {response}"
            );
            retries += 1;
            node = leader(cluster)?;
        }
    }
    let rate = commits as f64 / start.elapsed().as_secs_f64();
    times.sort_unstable();
    let median = times[commits / 2].as_secs_f64() * 1e3;
    let mut text = format!(
        "{commits} commits, one after the other: {rate:.0} a second, half of them within {median:.1} ms"
    );
    if let Some((before, after)) = before.zip(rig.bytes()) {
        text += &format!(
            ", {} bytes on all wires for each",
            (after - before) / commits as u64
        );
    }
    if retries > 0 {
        text += &format!(", {retries} retried after an election");
    }
    Ok(text)
}

/// Measures the CPU use and the traffic of an idle cluster, if the rig knows them.
fn idle(cluster: &mut Cluster, rig: &impl Rig, time: Duration) -> Result<String> {
    let (ticks, before) = (rig.cpu_ticks(), rig.bytes());
    cluster.listen(time)?;
    let Some((before, after)) = before.zip(rig.bytes()) else {
        return Ok(String::new());
    };
    let seconds = time.as_secs_f64();
    let bytes = (after - before) as f64 / seconds;
    let later = rig.cpu_ticks();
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
