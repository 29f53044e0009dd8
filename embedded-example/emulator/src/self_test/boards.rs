//! [`Boards`]: asks the user to change the power and the links, until the consoles confirm the change.

use anyhow::{Context, Result, bail, ensure};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    time::{Duration, Instant},
};

use super::identify::{BOOT, Board, handshake};
use super::{device, links, user};
use crate::cluster::{Cluster, Event};
use crate::execute::{Link, Rig};
use crate::node::Fault;
use crate::status::Status;

/// A serial adapter stays when its board loses power, so this silence counts as off. The uptime confirms that later.
const SILENCE: Duration = Duration::from_secs(2);

/// The rate of the fastest clock that a board may have: an RC oscillator.
const FAST_CLOCK: f64 = 1.02;

pub(super) struct Boards {
    /// The device at which each node was last found.
    paths: BTreeMap<usize, PathBuf>,
    /// All devices that the user has named. No other device is ever opened.
    named: BTreeSet<PathBuf>,
    /// The nodes that must be off.
    off: BTreeSet<usize>,
    /// When the user was asked to unplug a node. Its next boot must be later.
    unplugged: BTreeMap<usize, Instant>,
    /// The links that must be disconnected.
    cut: BTreeSet<Link>,
    /// Remarks for the report.
    pub(super) notes: Vec<String>,
}

impl Boards {
    pub(super) fn new(cluster: &mut Cluster, found: Vec<Board>) -> Result<Self> {
        let mut boards = Self {
            paths: BTreeMap::new(),
            named: BTreeSet::new(),
            off: BTreeSet::new(),
            unplugged: BTreeMap::new(),
            cut: BTreeSet::new(),
            notes: Vec::new(),
        };
        for board in found {
            boards.attach(cluster, board)?;
        }
        Ok(boards)
    }

    fn attach(&mut self, cluster: &mut Cluster, board: Board) -> Result<()> {
        self.named.insert(board.path.clone());
        self.paths.insert(board.status.id, board.path);
        cluster.attach_running(board.console, board.lines, &board.status)
    }

    /// Asks for corrections until exactly the links in `cut` are disconnected.
    pub(super) fn verify_links(&mut self, cluster: &mut Cluster) -> Result<()> {
        while let Some(problem) = links::check(cluster, &self.cut)? {
            let wanted = match self.cut.is_empty() {
                true => {
                    "Connect all three links: TX to RX, with a common ground and the same speed"
                        .to_owned()
                }
                false => format!(
                    "Disconnect both data wires {}, and connect all others",
                    between(&Vec::from_iter(self.cut.clone()))
                ),
            };
            self.note(problem);
            self.request(cluster, wanted)?;
        }
        Ok(())
    }

    pub(super) fn note(&mut self, note: String) {
        println!("      {note}");
        self.notes.push(note);
    }

    /// Gives an instruction, then asks for corrections until exactly the nodes in `off` are off.
    fn request(&mut self, cluster: &mut Cluster, mut instruction: String) -> Result<()> {
        cluster.check_nodes()?;
        cluster.is_strict = false;
        loop {
            let typed = user::ask(&format!("{instruction}. Then press Enter, or type `quit`."))?;
            let warning = format!(
                "The test will ERASE the board at {typed}. Is it one of the three? Type `yes` or `no`:"
            );
            if typed.contains('/') && user::confirms(&warning)? {
                self.named.insert(device::stable_name(typed.as_ref()));
            }
            let is_mistake = self.detach_lost(cluster)?;
            let (returned, errors) =
                self.reconnect(cluster, if is_mistake { Duration::ZERO } else { BOOT })?;
            returned.iter().try_for_each(check_boot)?;
            let is_wrong = |id: &usize| cluster.has_power(*id) == self.off.contains(id);
            let (on, off): (Vec<_>, Vec<_>) = cluster
                .ids()
                .filter(is_wrong)
                .partition(|id| self.off.contains(id));
            let mut corrections = Vec::new();
            if !on.is_empty() {
                self.note(format!("still running: {}", nodes(&on)));
                corrections.push(format!("Unplug the power of {}", nodes(&on)));
            }
            if !off.is_empty() {
                self.note(format!("not responding: {}", nodes(&off)));
                errors.iter().for_each(|error| println!("      {error}"));
                corrections.push(format!(
                    "Plug in {}. If a device has a new name, type its path",
                    nodes(&off)
                ));
            }
            if corrections.is_empty() {
                cluster.is_strict = true;
                return Ok(());
            }
            instruction = corrections.join(". ");
        }
    }

    /// Detaches the nodes that have lost power. Returns whether any of them should have kept it.
    fn detach_lost(&mut self, cluster: &mut Cluster) -> Result<bool> {
        let mut is_mistake = false;
        for id in cluster.ids() {
            let is_wanted = !self.off.contains(&id);
            if !cluster.has_power(id)
                || cluster
                    .status(id, if is_wanted { BOOT } else { SILENCE })
                    .is_ok()
            {
                continue;
            }
            if let Some(fault @ (Fault::Crashed(_) | Fault::Stopped(_))) = cluster.fault(id) {
                bail!("node {id} {fault}");
            }
            cluster.detach(id)?;
            if is_wanted {
                // Only the user can tell a wrong cable from a brown-out.
                let question = format!(
                    "Node {id} has restarted or is gone. Did you unplug it? Type `yes` or `no`:"
                );
                ensure!(
                    user::confirms(&question)?,
                    "node {id} has restarted or disconnected unexpectedly: check its supply and its cable"
                );
                self.note(format!("node {id} was unplugged by mistake"));
                is_mistake = true;
            }
        }
        Ok(is_mistake)
    }

    /// Tries the free devices until all nodes that must be on are attached, or the timeout ends. Returns the statuses
    /// of the nodes that were found, and why the other devices are unusable.
    fn reconnect(
        &mut self,
        cluster: &mut Cluster,
        timeout: Duration,
    ) -> Result<(Vec<Status>, Vec<String>)> {
        let (start, mut returned) = (Instant::now(), Vec::new());
        loop {
            let mut errors = Vec::new();
            for path in self.named.clone() {
                if self
                    .paths
                    .iter()
                    .any(|(&id, used)| cluster.has_power(id) && device::is_same(used, &path))
                {
                    continue;
                }
                let found = device::open(&path).and_then(|console| {
                    let board = handshake(&path, console, SILENCE)?;
                    let id = board.status.id;
                    ensure!(
                        self.paths.contains_key(&id) && !cluster.has_power(id),
                        "it is now node {id}: check its node ID pins"
                    );
                    Ok(board)
                });
                match found {
                    Ok(board) => {
                        returned.push(board.status.clone());
                        self.attach(cluster, board)?;
                    }
                    Err(error) => errors.push(format!("{}: {error:#}", path.display())),
                }
            }
            let is_complete = cluster
                .ids()
                .all(|id| cluster.has_power(id) || self.off.contains(&id));
            if is_complete || start.elapsed() >= timeout {
                return Ok((returned, errors));
            }
            cluster.listen(Duration::from_millis(100))?;
        }
    }

    /// Returns a line for each node. Waits for a board that has just crashed, because its status has the reason.
    pub(super) fn last_statuses(&mut self, cluster: &mut Cluster) -> Vec<String> {
        cluster.is_strict = false;
        let mut timeout = Duration::ZERO;
        for id in cluster.ids() {
            if cluster.fault(id).is_some() && cluster.detach(id).is_ok() {
                timeout = BOOT;
            }
        }
        // A node that stays away gets an error in its line.
        let _ = self.reconnect(cluster, timeout);
        let lines = cluster.ids().map(|id| match cluster.status(id, BOOT) {
            Ok(status) => format!("node {id} at the end: {}", status.text),
            Err(_) => format!("node {id} at the end: no response"),
        });
        lines.collect()
    }
}

impl Rig for Boards {
    fn power_off(&mut self, cluster: &mut Cluster, ids: &[usize]) -> Result<()> {
        self.off.extend(ids);
        self.unplugged
            .extend(ids.iter().map(|&id| (id, Instant::now())));
        self.request(cluster, format!("Unplug the power of {}", nodes(ids)))
    }

    fn power_on(&mut self, cluster: &mut Cluster, ids: &[usize]) -> Result<()> {
        if ids.is_empty() {
            return Ok(());
        }
        self.off.retain(|id| !ids.contains(id));
        self.request(cluster, format!("Plug in {}", nodes(ids)))?;
        for id in ids {
            let uptime = cluster.status(*id, BOOT)?.uptime();
            let unplugged = self
                .unplugged
                .remove(id)
                .context("the node was not unplugged")?;
            ensure!(
                uptime <= unplugged.elapsed().mul_f64(FAST_CLOCK),
                "node {id} kept running while it was unplugged: disconnect any second supply, such as a debug probe, \
                 and check the resistors in its data wires"
            );
        }
        Ok(())
    }

    fn set_cut(&mut self, cluster: &mut Cluster, links: &[Link], is_cut: bool) -> Result<()> {
        match is_cut {
            true => self.cut.extend(links),
            false => self.cut.retain(|link| !links.contains(link)),
        }
        let verb = if is_cut { "Disconnect" } else { "Reconnect" };
        self.request(
            cluster,
            format!("{verb} both data wires {}", between(links)),
        )?;
        self.verify_links(cluster)?;
        for &ends in links {
            cluster.show(Event::Wire { ends, is_cut });
        }
        Ok(())
    }
}

/// Fails if a node has crashed since it got power, or has not found its store.
fn check_boot(status: &Status) -> Result<()> {
    let id = status.id;
    if let Some(reason) = status.crash() {
        bail!("node {id} {}", Fault::Crashed(reason.to_owned()));
    }
    if let Some(error) = status.store_error() {
        bail!("node {id} cannot use its store after the power cut: {error}");
    }
    Ok(())
}

fn nodes(ids: &[usize]) -> String {
    let names: Vec<_> = ids.iter().map(|id| format!("node {id}")).collect();
    names.join(" and ")
}

fn between(links: &[Link]) -> String {
    let names = links
        .iter()
        .map(|(one, other)| format!("between nodes {one} and {other}"));
    names.collect::<Vec<_>>().join(", and ")
}
