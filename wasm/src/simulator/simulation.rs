//! [`RawSimulation`]: a simulated cluster that runs automatically.

use super::codes::{AsyncStorageFlawCode, FlawCode, PayloadKind};
use super::options;
use super::trace::Traced;
use super::wire::PutSimulator;
use crate::buffer::Buffer;
use crate::results::Put;
use alloc::boxed::Box;
use alloc::format;
use core::fmt::Display;
use raftbare::{Node, NodeId, NodeOptions};
use raftbare_sim::async_storage::{self, AsyncStorageFlaw, AsyncStorageServer};
use raftbare_sim::checker::{Verdict, Violation};
use raftbare_sim::flaw::Flaw;
use raftbare_sim::integration::Integration;
use raftbare_sim::options::Options;
use raftbare_sim::random::Random;
use raftbare_sim::server::Server;
use raftbare_sim::simulation::Simulation;
use wasm_bindgen::prelude::wasm_bindgen;

/// A number that is not the code of a flaw.
const NO_FLAW: u32 = u32::MAX;

/// A [`Simulation`] and its first violation.
#[wasm_bindgen]
#[derive(Debug)]
pub struct RawSimulation {
    inner: AnySimulation,
    node_options: NodeOptions,
    violation: Option<Violation>,
    buffer: Buffer,
}

/// A simulation of servers of one kind.
#[derive(Debug, Clone)]
enum AnySimulation {
    /// Servers whose writes are durable as soon as the action is taken.
    SyncStorage(Box<Traced<Server>>),
    /// Servers with asynchronous storage.
    AsyncStorage(Box<Traced<AsyncStorageServer>>),
}

/// Evaluates an expression for a simulation of either kind.
macro_rules! dispatch {
    ($any:expr, $traced:ident => $body:expr) => {
        match $any {
            AnySimulation::SyncStorage($traced) => $body,
            AnySimulation::AsyncStorage($traced) => $body,
        }
    };
}

impl AnySimulation {
    /// Creates a simulation with the kind of storage that `node_options` asks for. `flaw` is the code of a flaw of that
    /// kind; any other number means no flaw.
    fn new(seed: u64, options: Options, node_options: NodeOptions, flaw: u32) -> Self {
        if node_options.asynchronous_storage {
            Self::AsyncStorage(trace(with_async_storage(seed, options, flaw), node_options))
        } else {
            let mut flaws = Flaw::ALL.iter().copied();
            let flaw = flaws.find(|&known| FlawCode::from(known) as u32 == flaw);
            Self::SyncStorage(trace(
                Simulation::with_flaw(seed, options, flaw),
                node_options,
            ))
        }
    }
}

fn with_async_storage(seed: u64, options: Options, flaw: u32) -> Simulation<AsyncStorageServer> {
    let mut flaws = AsyncStorageFlaw::ALL.iter().copied();
    let flaw = flaws.find(|&known| AsyncStorageFlawCode::from(known) as u32 == flaw);
    async_storage::world(seed, options, flaw)
}

fn trace<I: Integration>(
    mut simulation: Simulation<I>,
    node_options: NodeOptions,
) -> Box<Traced<I>> {
    simulation.set_node_options(node_options);
    Box::new(Traced::new(simulation))
}

/// The options of a simulation's nodes, as they were at its start.
fn initial_node_options<I: Integration>(simulation: &Simulation<I>) -> NodeOptions {
    let node = simulation.servers().first().and_then(Integration::node);
    node.map(Node::options).copied().unwrap_or_default()
}

impl RawSimulation {
    fn of(inner: AnySimulation, node_options: NodeOptions) -> Self {
        Self {
            inner,
            node_options,
            violation: None,
            buffer: Buffer::default(),
        }
    }

    /// Records a violation, unless there is an earlier one.
    fn keep_first_violation(&mut self, verdict: Verdict) {
        if let Err(violation) = verdict {
            self.violation.get_or_insert(violation);
        }
    }

    /// Adds an intervention to the trace hash, so that only runs with the same interventions have the same hash.
    fn record(&mut self, intervention: &impl Display) {
        dispatch!(&mut self.inner, traced => traced.note(intervention));
    }
}

/// Creating and running a simulation.
#[wasm_bindgen]
impl RawSimulation {
    /// Creates a placeholder with one server and no faults, which `create` or `create_with_random_faults` replaces.
    #[wasm_bindgen(constructor)]
    #[must_use]
    pub fn new() -> Self {
        let node_options = NodeOptions::default();
        Self::of(
            AnySimulation::new(0, Options::calm(1, 1), node_options, NO_FLAW),
            node_options,
        )
    }

    /// Reserves space for an argument of `len` bytes, and returns its address.
    pub fn reserve(&mut self, len: usize) -> *mut u8 {
        self.buffer.reserve(len)
    }

    /// Starts a simulation with the options in the buffer.
    pub fn create(&mut self, seed: u64, flaw: u32) {
        let (options, node_options) = options::read(self.buffer.argument());
        *self = Self::of(
            AnySimulation::new(seed, options, node_options, flaw),
            node_options,
        );
    }

    /// Starts the simulation that `cargo xtask simulate` runs for this seed. The flags are its `--options` and
    /// `--async-storage`.
    #[wasm_bindgen(js_name = createWithRandomFaults)]
    pub fn create_with_random_faults(
        &mut self,
        seed: u64,
        has_node_options: bool,
        has_async_storage: bool,
        flaw: u32,
    ) {
        let mut random = Random::new(!seed);
        let (options, mut node_options) = if has_node_options {
            Options::with_random_faults_and_nodes(&mut random)
        } else {
            (
                Options::with_random_faults(&mut random),
                NodeOptions::default(),
            )
        };
        if has_async_storage && !has_node_options {
            // `async_storage::world` derives node options from the seed, which the defaults must not overwrite.
            node_options =
                initial_node_options(&with_async_storage(seed, options.clone(), NO_FLAW));
        }
        node_options.asynchronous_storage = has_async_storage;
        *self = Self::of(
            AnySimulation::new(seed, options, node_options, flaw),
            node_options,
        );
    }

    /// Returns an independent copy that continues identically.
    #[must_use]
    pub fn duplicate(&self) -> Self {
        Self {
            inner: self.inner.clone(),
            node_options: self.node_options,
            violation: self.violation.clone(),
            buffer: Buffer::default(),
        }
    }

    /// Runs `steps` events, or until the first violation.
    pub fn run(&mut self, steps: u32) {
        for _ in 0..steps {
            if self.violation.is_some() {
                return;
            }
            let verdict = dispatch!(&mut self.inner, traced => traced.step());
            self.keep_first_violation(verdict);
        }
    }

    /// [`Simulation::heal`].
    pub fn heal(&mut self) {
        self.record(&"heal");
        let verdict = dispatch!(&mut self.inner, traced => traced.simulation.heal());
        self.keep_first_violation(verdict);
    }

    /// [`Simulation::run_and_heal`]: runs `steps` events, ends all faults, and checks that all servers agree.
    #[wasm_bindgen(js_name = runAndHeal)]
    pub fn run_and_heal(&mut self, steps: u32) {
        self.run(steps);
        if self.violation.is_none() {
            self.record(&"run and heal");
            let verdict = dispatch!(&mut self.inner, traced => traced.simulation.run_and_heal(0));
            self.keep_first_violation(verdict);
        }
    }
}

/// Interventions.
#[wasm_bindgen]
impl RawSimulation {
    /// [`Simulation::withdraw`]: cancels a pending event.
    pub fn withdraw(&mut self, number: u64) -> bool {
        self.record(&format!("withdraw {number}"));
        dispatch!(&mut self.inner, traced => traced.simulation.withdraw(number))
    }

    /// [`Simulation::put_off`]: delays a pending event.
    #[wasm_bindgen(js_name = putOff)]
    pub fn put_off(&mut self, number: u64, by_us: u64) -> bool {
        self.record(&format!("put off {number} by {by_us}"));
        dispatch!(&mut self.inner, traced => traced.simulation.put_off(number, by_us))
    }

    /// [`Simulation::repeat`]: duplicates a packet.
    pub fn repeat(&mut self, number: u64, by_us: u64) -> bool {
        self.record(&format!("repeat {number} after {by_us}"));
        dispatch!(&mut self.inner, traced => traced.simulation.repeat(number, by_us))
    }

    /// [`Simulation::crash_server`].
    pub fn crash(&mut self, id: u64) {
        self.record(&format!("crash {id}"));
        let id = NodeId::new(id);
        let verdict = dispatch!(&mut self.inner, traced => traced.simulation.crash_server(id));
        self.keep_first_violation(verdict);
    }

    /// [`Simulation::restart_server`].
    pub fn restart(&mut self, id: u64) {
        self.record(&format!("restart {id}"));
        let id = NodeId::new(id);
        let verdict = dispatch!(&mut self.inner, traced => traced.simulation.restart_server(id));
        self.keep_first_violation(verdict);
    }

    /// [`Simulation::fire_timer`].
    #[wasm_bindgen(js_name = fireTimer)]
    pub fn fire_timer(&mut self, id: u64) {
        self.record(&format!("timeout {id}"));
        let id = NodeId::new(id);
        let verdict = dispatch!(&mut self.inner, traced => traced.simulation.fire_timer(id));
        self.keep_first_violation(verdict);
    }

    /// [`Simulation::propose_at`]. The result is the position.
    pub fn propose(&mut self, id: u64) -> *const u8 {
        self.record(&format!("propose {id}"));
        let id = NodeId::new(id);
        let (position, verdict) =
            dispatch!(&mut self.inner, traced => traced.simulation.propose_at(id));
        self.keep_first_violation(verdict);
        self.buffer.result(|result| result.position(position))
    }

    /// [`Simulation::transfer_from`].
    pub fn transfer(&mut self, id: u64, target: u64) -> bool {
        self.record(&format!("transfer {id} {target}"));
        let id = NodeId::new(id);
        let target = NodeId::new(target);
        let started =
            dispatch!(&mut self.inner, traced => traced.simulation.transfer_from(id, target));
        match started {
            Ok(is_started) => is_started,
            Err(violation) => {
                self.keep_first_violation(Err(violation));
                false
            }
        }
    }

    /// [`Simulation::cut_link`].
    pub fn cut(&mut self, from: u64, to: u64) {
        self.record(&format!("cut {from}->{to}"));
        let from = NodeId::new(from);
        let to = NodeId::new(to);
        dispatch!(&mut self.inner, traced => traced.simulation.cut_link(from, to));
    }

    /// [`Simulation::mend_links`]: heals all partitions.
    pub fn mend(&mut self) {
        self.record(&"mend");
        dispatch!(&mut self.inner, traced => traced.simulation.mend_links());
    }

    /// [`Simulation::is_linked`].
    #[wasm_bindgen(js_name = isLinked)]
    #[must_use]
    pub fn is_linked(&self, from: u64, to: u64) -> bool {
        let from = NodeId::new(from);
        let to = NodeId::new(to);
        dispatch!(&self.inner, traced => traced.simulation.is_linked(from, to))
    }
}

/// Queries.
#[wasm_bindgen]
impl RawSimulation {
    /// Returns the hash of the run so far.
    #[wasm_bindgen(js_name = traceHash)]
    #[must_use]
    pub fn trace_hash(&self) -> u64 {
        dispatch!(&self.inner, traced => traced.hash())
    }

    /// [`Simulation::now_us`].
    #[wasm_bindgen(js_name = nowUs)]
    #[must_use]
    pub fn now_us(&self) -> u64 {
        dispatch!(&self.inner, traced => traced.simulation.now_us())
    }

    /// Returns the first violation, if any.
    pub fn violation(&mut self) -> *const u8 {
        let violation = self.violation.as_ref();
        self.buffer.result(|result| result.violation(violation))
    }

    /// [`Simulation::counts`], integers in the order of their declaration.
    pub fn counts(&mut self) -> *const u8 {
        let counts = dispatch!(&self.inner, traced => traced.simulation.counts());
        self.buffer.result(|result| {
            for count in [
                counts.steps,
                counts.messages,
                counts.crashes,
                counts.faults,
                counts.elections,
                counts.snapshots,
                counts.config_changes,
                counts.reads,
                counts.transfers,
                counts.handovers,
            ] {
                result.number(count);
            }
        })
    }

    /// [`Simulation::options`], and those of the nodes.
    pub fn options(&mut self) -> *const u8 {
        let options = dispatch!(&self.inner, traced => traced.simulation.options());
        self.buffer
            .result(|result| options::put(options, &self.node_options, result))
    }

    /// [`Simulation::servers`].
    pub fn servers(&mut self) -> *const u8 {
        self.buffer.result(|result| match &self.inner {
            AnySimulation::SyncStorage(traced) => {
                let servers = traced.simulation.servers();
                result.list(servers, PutSimulator::server);
            }
            AnySimulation::AsyncStorage(traced) => {
                let servers = traced.simulation.servers();
                result.list(servers, |result, server| result.server(server.server()));
            }
        })
    }

    /// [`Simulation::pending`].
    pub fn pending(&mut self) -> *const u8 {
        let pending = dispatch!(&self.inner, traced => traced.simulation.pending());
        self.buffer.result(|result| {
            result.list(pending, |result, pending| {
                result.number(pending.number);
                result.number(pending.at_us);
                result.optional(pending.server.map(NodeId::get));
                result.byte(u8::from(pending.is_timer));
                result.text(&pending.text);
                match pending.packet {
                    Some(packet) => result.payload(packet),
                    None => result.byte(PayloadKind::None as u8),
                }
            });
        })
    }
}

impl Default for RawSimulation {
    fn default() -> Self {
        Self::new()
    }
}
