//! Simulated clusters: events in the order of their time, including every input, action and fault.
//!
//! A [`Simulation`] has one source of randomness, one queue of events, no threads and no I/O. So a seed determines the
//! whole run, and a clone continues identically. After every step, the [`Checker`] checks Raft's guarantees.
//!
//! ```
//! use raftbare_sim::simulation::Simulation;
//!
//! let mut simulation = Simulation::with_random_faults(42);
//! simulation.run(1_000).expect("no guarantee is broken");
//! ```

use alloc::collections::BinaryHeap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;

use raftbare::{LogPosition, Node, NodeId, NodeOptions, ReadStatus, TransferOutcome};

use crate::checker::Checker;
use crate::flaw::Flaw;
use crate::hardware::Hardware;
use crate::integration::{Answer, Content, Integration};
use crate::network::Network;
use crate::options::Options;
use crate::random::Random;
use crate::server::Server;
use crate::traffic::Traffic;
use crate::violation::{Verdict, Violation};

mod clients;
mod control;
mod effects;
mod event;
mod faults;
mod healing;
mod long_faults;
mod machine;
mod majority;
mod perturbations;
mod targeted_faults;

pub use control::Pending;
use event::{Event, Scheduled};
use machine::Machine;
use majority::Majority;
use perturbations::Perturbations;
use targeted_faults::{Targeting, Trigger};

/// Numbers of events so far.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Counts {
    /// Events, each checked.
    pub steps: u64,
    /// Messages and snapshots that were sent.
    pub messages: u64,
    /// Crashes of servers.
    pub crashes: u64,
    /// Faults of all kinds.
    pub faults: u64,
    /// Elections won.
    pub elections: u64,
    /// Snapshots taken or received.
    pub snapshots: u64,
    /// Changes of the configuration that were proposed.
    pub config_changes: u64,
    /// Reads that were answered.
    pub reads: u64,
    /// Leadership transfers that were started.
    pub transfers: u64,
    /// Leadership transfers that were reported as done.
    pub handovers: u64,
}

/// A simulated cluster that runs automatically. The same seed and options give the same run.
///
/// The servers are the simulator's own, or another [`Integration`].
#[derive(Debug, Clone)]
pub struct Simulation<I: Integration = Server> {
    options: Options,
    hardware: Hardware,
    /// While this is `None`, no perturbation draws a random number, so that saved seeds keep their runs.
    perturbations: Option<Perturbations<I::Packet>>,
    /// While this is `None`, no targeted fault draws a random number.
    targeting: Option<Targeting>,
    /// The servers that are healed, while the faults of the others are frozen.
    majority: Option<Majority>,
    random: Random,
    now: u64,
    next_number: u64,
    events: BinaryHeap<Reverse<Scheduled<I::Packet>>>,
    servers: Vec<I>,
    machines: Vec<Machine>,
    network: Network,
    checker: Checker,
    traffic: Traffic,
    counts: Counts,
    next_command: u64,
    /// Proposals without a final status.
    proposed: Vec<LogPosition>,
    /// Options that the nodes get after each start.
    node_options: Option<NodeOptions>,
}

impl Simulation {
    /// Creates a simulation in which server 1 creates a cluster of the first `options.voters` servers.
    #[must_use]
    pub fn new(seed: u64, options: Options) -> Self {
        Self::with_flaw(seed, options, None)
    }

    /// Like [`new`](Self::new), with the same bug in all servers.
    #[must_use]
    pub fn with_flaw(seed: u64, options: Options, flaw: Option<Flaw>) -> Self {
        Self::with_integration(seed, options, |id| Server::new(id, flaw))
    }

    /// A simulation with a random mixture of faults.
    #[must_use]
    pub fn with_random_faults(seed: u64) -> Self {
        Self::with_integration_and_random_faults(seed, |id| Server::new(id, None))
    }
}

impl<I: Integration> Simulation<I> {
    /// Like [`new`](Simulation::new), with servers that `start` creates: nodes that were never started before.
    #[must_use]
    pub fn with_integration(seed: u64, options: Options, start: impl FnMut(NodeId) -> I) -> Self {
        let ids: Vec<NodeId> = (1..=options.servers).map(NodeId::new).collect();
        let mut this = Self {
            random: Random::new(seed),
            now: 0,
            next_number: 0,
            events: BinaryHeap::new(),
            servers: ids.iter().copied().map(start).collect(),
            machines: ids.iter().map(|_| Machine::NEW).collect(),
            network: Network::default(),
            checker: Checker::default(),
            traffic: Traffic::default(),
            counts: Counts::default(),
            next_command: 1,
            proposed: Vec::new(),
            options,
            hardware: Hardware::default(),
            perturbations: None,
            targeting: None,
            majority: None,
            node_options: None,
        };
        this.bootstrap();
        this.schedule(0, Event::Drain { server: ids[0] });
        this.schedule_next_client();
        this.schedule_next_fault();
        this
    }

    /// A simulation with a random mixture of faults, and with servers that `start` creates.
    #[must_use]
    pub fn with_integration_and_random_faults(seed: u64, start: impl FnMut(NodeId) -> I) -> Self {
        let options = Options::with_random_faults(&mut Random::new(!seed));
        Self::with_integration(seed, options, start)
    }

    /// Sets the options of all nodes, now and after each restart.
    pub fn set_node_options(&mut self, options: NodeOptions) {
        self.node_options = Some(options);
        for server in &mut self.servers {
            server.set_node_options(options);
        }
    }

    /// Sets the hardware. It stays the same when the faults end.
    pub fn set_hardware(&mut self, hardware: Hardware) {
        self.hardware = hardware;
    }

    /// The simulated time, in microseconds.
    #[must_use]
    pub fn now_us(&self) -> u64 {
        self.now
    }

    /// Numbers of events so far.
    #[must_use]
    pub fn counts(&self) -> Counts {
        self.counts
    }

    /// The options of this simulation.
    #[must_use]
    pub fn options(&self) -> &Options {
        &self.options
    }

    /// The servers, in the order of their node IDs.
    #[must_use]
    pub fn servers(&self) -> &[I] {
        &self.servers
    }

    /// Describes the next event, with its time.
    #[must_use]
    pub fn next_event(&self) -> Option<String> {
        let Reverse(next) = self.events.peek()?;
        Some(format!(
            "{:>12} us  {}",
            next.at,
            next.event.describe::<I>()
        ))
    }

    /// Runs this number of events.
    pub fn run(&mut self, steps: u64) -> Verdict {
        (0..steps).try_for_each(|_| self.step())
    }

    /// Runs the next event, and checks.
    pub fn step(&mut self) -> Verdict {
        let Some(Reverse(Scheduled { at, event, .. })) = self.events.pop() else {
            return Ok(());
        };
        self.now = at;
        self.counts.steps += 1;
        match event {
            Event::Arrival { to, packet } => self.arrive(to, packet),
            Event::Timeout { server, timer } => self.time_out(server, timer),
            Event::Drain { server } => {
                if self.postpone(server, Event::Drain { server }) {
                    Ok(())
                } else {
                    self.drain(server, usize::MAX)
                }
            }
            Event::DiskDone { server, crashes } => self.finish_disk_work(server, crashes),
            Event::Restart { server } if self.stays_down(server) => Ok(()),
            Event::Restart { server } => self.restart(server),
            Event::Reset { server, crashes } => self.reset(server, crashes),
            Event::Client => self.send_client_request(),
            Event::Fault => self.inject_fault(),
            Event::TargetedFault { server } => self.inject_targeted_fault(server),
            Event::Perturbation => self.perturb(),
            Event::Transfer { from, to } => {
                self.transfer_snapshot(from, to);
                Ok(())
            }
        }
    }

    /// Server 1 bootstraps the cluster. It does so again if a crash has lost the initial configuration.
    fn bootstrap(&mut self) {
        let voters: Vec<NodeId> = (1..=self.options.voters).map(NodeId::new).collect();
        self.servers[0].create_cluster(&voters);
    }

    fn schedule(&mut self, delay_us: u64, event: Event<I::Packet>) {
        let number = self.next_number;
        self.next_number += 1;
        self.events.push(Reverse(Scheduled {
            at: self.now + delay_us,
            number,
            event,
        }));
    }

    fn index_of(id: NodeId) -> usize {
        id.get() as usize - 1
    }

    fn ids(&self) -> Vec<NodeId> {
        (1..=self.options.servers).map(NodeId::new).collect()
    }

    /// The running nodes, in the order of their node IDs.
    fn nodes(&self) -> impl Iterator<Item = &Node> {
        self.servers.iter().filter_map(Integration::node)
    }

    fn server_mut(&mut self, id: NodeId) -> &mut I {
        &mut self.servers[Self::index_of(id)]
    }

    /// Postpones an event if its server is paused. Returns whether the event was postponed.
    fn postpone(&mut self, id: NodeId, event: Event<I::Packet>) -> bool {
        let until = self.machines[Self::index_of(id)].paused_until;
        let is_paused = until > self.now;
        if is_paused {
            self.schedule(until - self.now, event);
        }
        is_paused
    }

    fn arrive(&mut self, to: NodeId, packet: I::Packet) -> Verdict {
        if self.machines[Self::index_of(to)].paused_until > self.now {
            self.postpone(to, Event::Arrival { to, packet });
            return Ok(());
        }
        if self.defers_arrival(to, &packet) {
            return Ok(());
        }
        if self.perturbations.is_some() && matches!(I::content(&packet), Content::Snapshot(_)) {
            self.redeliver(to);
        }
        self.target_arrival(to, &packet);
        let server = &mut self.servers[Self::index_of(to)];
        if server.node().is_some() && !server.begin_receiving(&packet) {
            return self.after_input(to);
        }
        match (I::content(&packet), server.node()) {
            (Content::Message(message), Some(node)) => self.traffic.note_reply(node, &message),
            (Content::Message(_), None) | (Content::Part(_), _) => {}
            (Content::Snapshot(_), _) => self.counts.snapshots += 1,
        }
        if server.node().is_some() {
            server.receive(packet);
        }
        self.after_input(to)
    }

    fn time_out(&mut self, id: NodeId, timer: u64) -> Verdict {
        if self.machines[Self::index_of(id)].timer != timer
            || self.postpone(id, Event::Timeout { server: id, timer })
        {
            return Ok(());
        }
        let held_until = self.machines[Self::index_of(id)].timer_held_until;
        if held_until > self.now {
            self.schedule(held_until - self.now, Event::Timeout { server: id, timer });
            return Ok(());
        }
        self.server_mut(id).handle_timeout();
        self.after_input(id)
    }

    /// A disk has done its work, if the power has not failed meanwhile.
    fn finish_disk_work(&mut self, id: NodeId, crashes: u64) -> Verdict {
        let event = Event::DiskDone {
            server: id,
            crashes,
        };
        if self.machines[Self::index_of(id)].crashes != crashes || self.postpone(id, event) {
            return Ok(());
        }
        self.server_mut(id).finish_disk_work();
        self.drain(id, usize::MAX)
    }

    fn crash(&mut self, id: NodeId) {
        let server = &mut self.servers[Self::index_of(id)];
        if server.node().is_none() {
            return;
        }
        server.lose_power(&mut self.random);
        assert!(
            server.node().is_none(),
            "{id}: `node` must return `None` after `lose_power`"
        );
        let machine = &mut self.machines[Self::index_of(id)];
        machine.timer += 1;
        machine.crashes += 1;
        machine.reads.clear();
        self.checker.note_crash(id);
        self.counts.crashes += 1;
        let delay = self.random.between(1_000, 1_500_000);
        self.schedule(delay, Event::Restart { server: id });
    }

    fn restart(&mut self, id: NodeId) -> Verdict {
        if self.servers[Self::index_of(id)].node().is_some() {
            return Ok(());
        }
        let server = &mut self.servers[Self::index_of(id)];
        server.restart();
        assert!(
            server.node().is_some(),
            "{id}: `node` must return a node after `restart`"
        );
        if let Some(options) = self.node_options {
            server.set_node_options(options);
        }
        self.bootstrap();
        self.schedule_next_reset(id);
        self.schedule_targeted_fault(Trigger::Restart, id);
        self.after_input(id)
    }

    /// Applies the committed entries on one server, and checks the server.
    fn check(&mut self, id: NodeId) -> Verdict {
        let server = &mut self.servers[Self::index_of(id)];
        let leaders_before = self.checker.leaders_seen();
        self.checker.check_server(server)?;
        self.counts.elections += self.checker.leaders_seen() - leaders_before;
        if server.node().is_none() {
            return Ok(());
        }
        let violation = |what| Violation {
            property: "Committed entries can be applied",
            detail: format!("{id}: {what}"),
        };
        while self.server_mut(id).apply_next().map_err(violation)? {
            let state = self.server_mut(id).state();
            self.checker.check_applied(id, state)?;
            self.send_stray_snapshots(id);
        }
        let server = &mut self.servers[Self::index_of(id)];
        while let Some(event) = server.next_event() {
            self.checker.check_event(id, event)?;
            self.counts.handovers += u64::from(matches!(
                event,
                raftbare::Event::TransferEnded(_, TransferOutcome::Done)
            ));
        }
        while let Some(answer) = server.next_answer() {
            self.checker.check_answer(id, answer)?;
            self.counts.reads += u64::from(matches!(answer, Answer::Read { .. }));
        }
        let machine = &mut self.machines[Self::index_of(id)];
        for read in core::mem::take(&mut machine.reads) {
            let status = server.read_status(&read);
            Checker::check_read(id, read.bound, status)?;
            match status {
                ReadStatus::Pending => machine.reads.push(read),
                ReadStatus::Ready(_) => self.counts.reads += 1,
                ReadStatus::Lost => {}
            }
        }
        if let Some(&position) = self.random.pick(&self.proposed)
            && let Some(status) = server.commit_status(position)
        {
            self.checker.check_status(position, status)?;
        }
        Ok(())
    }
}
