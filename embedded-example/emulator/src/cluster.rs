//! A cluster of emulated microcontrollers.

use anyhow::{Context, Result, bail, ensure};
use std::{
    fs,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
        mpsc::{self, Receiver, RecvTimeoutError, Sender},
    },
    time::{Duration, Instant},
};

use crate::machine::{ConsoleLine, Machine, connect, flash, link};
use crate::wires::Wires;

/// The timeout of every wait. It is generous, because the host may be busy.
const TIMEOUT: Duration = Duration::from_secs(90);

/// An event to display.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Event<'a> {
    /// A console has printed a line. The time is in seconds since the start.
    Output {
        time: f64,
        node: usize,
        line: &'a str,
    },
    Power {
        node: usize,
        is_on: bool,
    },
    /// A wire was cut or reconnected. The lower node ID comes first.
    Wire {
        ends: (usize, usize),
        is_cut: bool,
    },
}

/// Displays events.
pub(crate) type Show = Box<dyn FnMut(Event<'_>)>;

/// A node, powered on or off.
#[derive(Debug, Default)]
struct Node {
    machine: Option<Machine>,
    /// Counts the boots, so that late output of an earlier boot is recognized.
    boot: u32,
    /// All lines that the node has printed, also before its restarts.
    lines: Vec<String>,
    /// Number of lines that were already matched or skipped.
    seen: usize,
    /// The term in which the node leads, according to its console.
    leads: Option<u64>,
}

/// All nodes, and the wires between them.
pub(crate) struct Cluster {
    dir: PathBuf,
    firmware: PathBuf,
    nodes: Vec<Node>,
    pub(crate) wires: Wires,
    /// The node that `strand` has partitioned last.
    pub(crate) stranded: Option<usize>,
    output: (Sender<ConsoleLine>, Receiver<ConsoleLine>),
    start: Instant,
    show: Show,
    /// Set to abort all waits.
    is_over: Arc<AtomicBool>,
}

impl Cluster {
    /// Starts a number of nodes with new flashes.
    pub(crate) fn start(
        dir: PathBuf,
        firmware: PathBuf,
        count: usize,
        wires: Wires,
        is_over: Arc<AtomicBool>,
        show: Show,
    ) -> Result<Self> {
        if dir.exists() {
            fs::remove_dir_all(&dir)?;
        }
        fs::create_dir_all(&dir)?;
        let mut cluster = Self {
            dir,
            firmware,
            nodes: (0..count).map(|_| Node::default()).collect(),
            wires,
            stranded: None,
            output: mpsc::channel(),
            start: Instant::now(),
            show,
            is_over,
        };
        for id in 1..=count {
            cluster.power_on(id)?;
        }
        Ok(cluster)
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = usize> + use<> {
        1..=self.nodes.len()
    }

    pub(crate) fn has_power(&self, id: usize) -> bool {
        self.node(id).is_ok_and(|node| node.machine.is_some())
    }

    pub(crate) fn power_on(&mut self, id: usize) -> Result<()> {
        ensure!(!self.has_power(id), "node {id} has power already");
        let count = self.nodes.len();
        let sender = self.output.0.clone();
        let (dir, firmware) = (self.dir.clone(), self.firmware.clone());
        let node = self.node_mut(id)?;
        node.boot += 1;
        node.leads = None;
        node.machine = Some(Machine::start(
            &dir, &firmware, id, count, node.boot, sender,
        )?);
        self.wires.record(&format!("power {id} on"));
        (self.show)(Event::Power {
            node: id,
            is_on: true,
        });
        for peer in self.ids().filter(|&peer| peer != id) {
            self.wires.plug(id, peer, connect(&link(&dir, id, peer))?)?;
        }
        Ok(())
    }

    pub(crate) fn power_off(&mut self, id: usize) -> Result<()> {
        let node = self.node_mut(id)?;
        ensure!(node.machine.take().is_some(), "node {id} has no power");
        self.wires.record(&format!("power {id} off"));
        let node = self.node_mut(id)?;
        node.leads = None;
        (self.show)(Event::Power {
            node: id,
            is_on: false,
        });
        Ok(())
    }

    /// Cuts or reconnects the wire between two nodes.
    pub(crate) fn set_cut(&mut self, one: usize, other: usize, is_cut: bool) -> Result<()> {
        self.node(one)?;
        self.node(other)?;
        let ends = (one.min(other), one.max(other));
        self.wires.set_cut(ends, is_cut);
        (self.show)(Event::Wire { ends, is_cut });
        Ok(())
    }

    /// Processor time of each running emulator, if the system reports it.
    pub(crate) fn cpu_ticks(&self) -> Vec<u64> {
        let machines = self.nodes.iter().filter_map(|node| node.machine.as_ref());
        machines.filter_map(Machine::cpu_ticks).collect()
    }

    pub(crate) fn flash_of(&self, id: usize) -> PathBuf {
        flash(&self.dir, id)
    }

    pub(crate) fn say(&mut self, id: usize, line: &str) -> Result<()> {
        let node = self.node_mut(id)?;
        let machine = node.machine.as_mut();
        machine
            .with_context(|| format!("node {id} has no power"))?
            .say(line)
    }

    /// Receives console lines for this long.
    pub(crate) fn listen(&mut self, time: Duration) -> Result<()> {
        let end = Instant::now() + time;
        loop {
            ensure!(!self.is_over.load(Ordering::Relaxed), "the user has quit");
            let rest = end.saturating_duration_since(Instant::now());
            match self.output.1.recv_timeout(rest) {
                Ok(output) => self.on_output(output)?,
                Err(RecvTimeoutError::Timeout) => return Ok(()),
                Err(RecvTimeoutError::Disconnected) => bail!("all consoles are gone"),
            }
        }
    }

    /// Waits until `find` returns a value. `what` describes that value in the timeout error.
    pub(crate) fn wait_for<T>(
        &mut self,
        what: &str,
        mut find: impl FnMut(&mut Self) -> Option<T>,
    ) -> Result<T> {
        let end = Instant::now() + TIMEOUT;
        loop {
            if let Some(found) = find(self) {
                return Ok(found);
            }
            ensure!(
                Instant::now() < end,
                "timed out after {} s, waiting for {what}",
                TIMEOUT.as_secs()
            );
            self.listen(Duration::from_millis(5))?;
        }
    }

    /// Waits until the node prints a matching line. The next call continues after that line.
    pub(crate) fn expect(
        &mut self,
        id: usize,
        what: &str,
        matches: impl Fn(&str) -> bool,
    ) -> Result<String> {
        self.node(id)?;
        self.wait_for(&format!("{what} from node {id}"), |cluster| {
            let node = cluster.node_mut(id).ok()?;
            let at = node
                .lines
                .iter()
                .skip(node.seen)
                .position(|line| matches(line))?;
            node.seen += at + 1;
            node.lines.get(node.seen - 1).cloned()
        })
    }

    /// Types a line, and waits for the response.
    pub(crate) fn ask(&mut self, id: usize, line: &str) -> Result<String> {
        let from = self.node(id)?.lines.len();
        self.say(id, line)?;
        self.wait_for(
            &format!("the response of node {id} to `{line}`"),
            |cluster| {
                let lines = cluster.node(id).ok()?.lines.iter().skip(from);
                lines
                    .into_iter()
                    .find(|line| !line.starts_with('*'))
                    .cloned()
            },
        )
    }

    /// Returns whether the node has ever printed a line that contains `text`.
    pub(crate) fn has_printed(&self, id: usize, text: &str) -> Result<bool> {
        Ok(self.node(id)?.lines.iter().any(|line| line.contains(text)))
    }

    /// Skips all lines that the node has printed so far.
    pub(crate) fn forget(&mut self, id: usize) -> Result<()> {
        let node = self.node_mut(id)?;
        node.seen = node.lines.len();
        Ok(())
    }

    /// Returns the leader of the highest term, according to the consoles.
    pub(crate) fn leader(&self) -> Option<usize> {
        let leads = self
            .ids()
            .zip(&self.nodes)
            .map(|(id, node)| (node.leads, id));
        let (term, id) = leads.max()?;
        term.map(|_| id)
    }

    fn on_output(&mut self, output: ConsoleLine) -> Result<()> {
        let time = self.start.elapsed().as_secs_f64();
        self.wires
            .record(&format!("said {} {}", output.node, output.line));
        (self.show)(Event::Output {
            time,
            node: output.node,
            line: &output.line,
        });
        let node = self.node_mut(output.node)?;
        if output.boot == node.boot {
            if let Some(term) = output.line.strip_prefix("* leader of term ") {
                node.leads = term.parse().ok();
            } else if output.line.starts_with("* follower")
                || output.line.starts_with("* candidate")
            {
                node.leads = None;
            }
        }
        node.lines.push(output.line);
        Ok(())
    }

    fn node(&self, id: usize) -> Result<&Node> {
        let node = id.checked_sub(1).and_then(|at| self.nodes.get(at));
        node.with_context(|| format!("there is no node {id}"))
    }

    fn node_mut(&mut self, id: usize) -> Result<&mut Node> {
        let node = id.checked_sub(1).and_then(|at| self.nodes.get_mut(at));
        node.with_context(|| format!("there is no node {id}"))
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.nodes.clear();
        let _ = fs::remove_dir_all(&self.dir);
    }
}
