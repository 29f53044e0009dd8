//! [`Cluster`]: the consoles of all nodes, emulated or physical.

use anyhow::{Context, Result, bail, ensure};
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
        mpsc::TryRecvError,
    },
    thread,
    time::{Duration, Instant},
};

use crate::console::{Console, Line};
use crate::node::{Fault, Node, applied_index};
use crate::status::Status;

/// The timeout of every wait. It is generous, because the host may be busy.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(90);

/// How often a wait looks for new output.
const POLL: Duration = Duration::from_millis(5);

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

pub(crate) struct Cluster {
    nodes: Vec<Node>,
    /// The node that `strand` has partitioned last.
    pub(crate) stranded: Option<usize>,
    start: Instant,
    show: Show,
    /// Set to abort all waits.
    pub(crate) is_over: Arc<AtomicBool>,
    /// Whether a [`Fault`] of any node fails all waits.
    pub(crate) is_strict: bool,
}

impl Cluster {
    /// Creates a strict cluster of nodes without power.
    pub(crate) fn new(count: usize, show: Show) -> Self {
        Self {
            nodes: (0..count).map(|_| Node::default()).collect(),
            stranded: None,
            start: Instant::now(),
            show,
            is_over: Arc::default(),
            is_strict: true,
        }
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = usize> + use<> {
        1..=self.nodes.len()
    }

    pub(crate) fn has_power(&self, id: usize) -> bool {
        self.node(id).is_ok_and(|node| node.console.is_some())
    }

    pub(crate) fn fault(&self, id: usize) -> Option<&Fault> {
        self.node(id).ok()?.fault.as_ref()
    }

    pub(crate) fn show(&mut self, event: Event<'_>) {
        (self.show)(event);
    }

    /// Connects the console of a node that is about to boot.
    pub(crate) fn attach(&mut self, id: usize, console: Console) -> Result<()> {
        let node = self.node_mut(id)?;
        (node.console, node.opens_due, node.uptime) = (Some(console), 1, Duration::ZERO);
        self.show(Event::Power {
            node: id,
            is_on: true,
        });
        Ok(())
    }

    /// Connects the console of a node that has booted earlier. `lines` is the part of its output that was not lost.
    pub(crate) fn attach_running(
        &mut self,
        console: Console,
        lines: Vec<Line>,
        status: &Status,
    ) -> Result<()> {
        self.attach(status.id, console)?;
        for line in lines {
            self.on_line(status.id, line)?;
        }
        let node = self.node_mut(status.id)?;
        (node.opens_due, node.fault) = (0, None);
        node.applied_unseen = status.applied();
        Ok(())
    }

    /// Disconnects the console of a node that loses its power.
    pub(crate) fn detach(&mut self, id: usize) -> Result<()> {
        self.receive(id)?;
        let node = self.node_mut(id)?;
        (node.console, node.leads, node.fault) = (None, None, None);
        self.show(Event::Power {
            node: id,
            is_on: false,
        });
        Ok(())
    }

    pub(crate) fn say(&mut self, id: usize, line: &str) -> Result<()> {
        let node = self.node_mut(id)?;
        let console = node.console.as_mut();
        let sent = console
            .with_context(|| format!("node {id} has no power"))?
            .say(line);
        sent.with_context(|| {
            format!(
                "node {id} {}",
                node.fault.get_or_insert(Fault::Disconnected)
            )
        })
    }

    /// Receives console lines for this long.
    pub(crate) fn listen(&mut self, time: Duration) -> Result<()> {
        let start = Instant::now();
        loop {
            ensure!(!self.is_over.load(Ordering::Relaxed), "the user has quit");
            self.ids().try_for_each(|id| self.receive(id))?;
            match time.checked_sub(start.elapsed()) {
                Some(rest) => thread::sleep(rest.min(POLL)),
                None => return Ok(()),
            }
        }
    }

    /// Asks a node for its status. Fails if that node has a fault.
    pub(crate) fn status(&mut self, id: usize, timeout: Duration) -> Result<Status> {
        self.receive(id)?;
        let (start, from) = (Instant::now(), self.node(id)?.lines.len());
        self.say(id, "status")?;
        while start.elapsed() < timeout {
            self.listen(POLL)?;
            if let Some(fault) = self.fault(id) {
                bail!("node {id} {fault}");
            }
            if let Some(status) = self.node(id)?.lines[from..]
                .iter()
                .find_map(|line| Status::parse(line))
            {
                return Ok(status);
            }
        }
        bail!(
            "node {id} has not responded to `status` within {} s",
            timeout.as_secs()
        )
    }

    /// Checks that each node with power still responds, and has no fault.
    pub(crate) fn check_nodes(&mut self) -> Result<()> {
        for id in self.ids() {
            // A restart shows only when the node has opened its store again.
            let start = Instant::now();
            while self.has_power(id) && self.status(id, TIMEOUT)?.is_opening() {
                ensure!(
                    start.elapsed() < TIMEOUT,
                    "node {id} does not open its store"
                );
            }
        }
        Ok(())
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
            self.listen(POLL)?;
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
            let Some(at) = node.lines[node.seen..]
                .iter()
                .position(|line| matches(line))
            else {
                // An entry that the node applied before its console was connected has the same event at other nodes.
                let unseen = 1..=node.applied_unseen;
                let is_unseen =
                    |line| applied_index(line).is_some_and(|index| unseen.contains(&index));
                let mut lines = cluster.nodes.iter().flat_map(|node| &node.lines);
                return lines
                    .find(|&line| is_unseen(line) && matches(line))
                    .cloned();
            };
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
                    .find(|line| line.starts_with("ok ") || line.starts_with("error "))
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
        (node.seen, node.applied_unseen) = (node.lines.len(), 0);
        Ok(())
    }

    /// Discards all output, for the next script.
    pub(crate) fn clear_output(&mut self) {
        for node in &mut self.nodes {
            (node.lines, node.seen, node.applied_unseen) = (Vec::new(), 0, 0);
        }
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

    /// Takes the lines that have arrived from a node.
    fn receive(&mut self, id: usize) -> Result<()> {
        while let Some(console) = &self.node(id)?.console {
            match console.lines.try_recv() {
                Ok(line) => self.on_line(id, line)?,
                Err(TryRecvError::Empty) => break,
                Err(TryRecvError::Disconnected) => {
                    self.node_mut(id)?.fault.get_or_insert(Fault::Disconnected);
                    break;
                }
            }
        }
        match self.fault(id) {
            Some(fault) if self.is_strict => bail!("node {id} {fault}"),
            _ => Ok(()),
        }
    }

    fn on_line(&mut self, id: usize, line: Line) -> Result<()> {
        self.show(Event::Output {
            time: line.received.duration_since(self.start).as_secs_f64(),
            node: id,
            line: &line.text,
        });
        self.node_mut(id)?.on_line(line.text);
        Ok(())
    }

    pub(crate) fn node(&self, id: usize) -> Result<&Node> {
        let node = id.checked_sub(1).and_then(|at| self.nodes.get(at));
        node.with_context(|| format!("there is no node {id}"))
    }

    fn node_mut(&mut self, id: usize) -> Result<&mut Node> {
        let node = id.checked_sub(1).and_then(|at| self.nodes.get_mut(at));
        node.with_context(|| format!("there is no node {id}"))
    }
}
