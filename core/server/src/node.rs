//! [`Node`]: the thread that owns the engine and the state, and the startup of a node's other threads.
//!
//! May import `service` and the modules before it in `lib.rs`.

mod calls;
pub(crate) mod connectivity;
mod divergence;
mod inquiries;
mod jobs;
pub(crate) mod network;
mod panic_guard;
mod poison_log;
mod publish;
mod shared_runtime;
mod shutdown;
pub(crate) mod start;
mod store_watch;
mod turn;
mod witness_task;

use std::collections::HashMap;
use std::fmt;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use raftbare::NodeId;
use raftbare_service::StateMachine;
use raftbare_service::control_plane::ControlPlane;
use raftbare_service::engine::{Change, Engine, RequestId};
use tokio::sync::watch;
use tracing::info;

use crate::backend::Backend;
use crate::cluster::address_book::AddressBook;
use crate::cluster::bootstrap::Bootstrap;
use crate::cluster::quorum::Quorum;
use crate::cluster::witness_links::WitnessLinks;
use crate::inbox::channel::Receiver;
use crate::inbox::{Callback, Export, Input, LastStep, ReadProbe, VisitContext};
use crate::machine_type::MachineType;
use crate::net::handshake::PeerInfo;
use crate::node::connectivity::ConnectivityChecker;
use crate::node::divergence::Divergence;
use crate::node::network::Network;
use crate::node::poison_log::PoisonLog;
use crate::node::publish::LastRebuild;
use crate::node::store_watch::StoreWatch;
use crate::storage::disk::{Disk, Payload};
use crate::storage::open::failure;
use crate::telemetry::gauges::Gauges;
use crate::telemetry::metrics::{Kind, RequestCounts, Work};
use crate::telemetry::watch_feed::Recorders;
use crate::telemetry::watchdog::Watchdog;
use crate::util::tasks::discard;
use crate::{Problem, Status, Stop};

/// The most inputs between two turns, so that a busy leader still sends its heartbeats in time.
const INPUTS_PER_TURN: usize = 1_024;
/// The most time for the inputs between two turns. An input can be expensive, and the thread can be preempted.
pub(crate) const INPUT_TIME: Duration = Duration::from_millis(2);
/// How often a leader looks for the result of a connectivity check.
const CHECK_POLL: Duration = Duration::from_millis(5);

/// The event loop of a node. Each iteration handles a batch of inputs and then runs one *turn* of the engine.
struct Node<M> {
    /// Calls that were submitted to the engine and have no result yet.
    pending_calls: HashMap<RequestId, (Kind, Callback)>,
    /// Stale reads. They complete after the next turn, unless the state is being rebuilt.
    stale_reads: Vec<(Kind, Callback)>,
    /// The reads of readiness probes that have no result yet.
    read_probes: HashMap<RequestId, ReadProbe>,
    /// Responses of completed calls, which leave when the node next waits for an input.
    last_steps: Vec<LastStep>,
    /// Counters of completed calls, for the metrics.
    requests: RequestCounts,
    engine: Engine<M, Payload>,
    control: ControlPlane,
    machine: MachineType,
    /// The instant at which the engine's clock reads 0.
    started: Instant,
    inbox: Receiver<Input>,
    disk: Disk,
    store_dir: PathBuf,
    backend: Box<dyn Backend<M>>,
    poison_log: PoisonLog,
    divergence: Divergence,
    connectivity: ConnectivityChecker,
    gauges: Gauges,
    watchdog: Watchdog,
    store_watch: StoreWatch,
    witness_links: WitnessLinks,
    network: Network,
    address_book: AddressBook,
    status: watch::Sender<Status>,
    last_rebuild: LastRebuild,
    /// Backups and state transfers that are queued but not started.
    exports: Vec<Export>,
    bootstrap: Bootstrap,
    quorum: Quorum,
    /// Problems found in the last round of peer discovery.
    discovery_problems: Vec<Problem>,
    recording: Recorders,
    work: Work,
    /// Keeps the HTTP port open until the node has stopped.
    #[cfg(feature = "http")]
    _http_server: Option<std::sync::Arc<crate::telemetry::http::HttpServer>>,
}

impl<M> fmt::Debug for Node<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Node").finish_non_exhaustive()
    }
}

impl<M: StateMachine + Send> Node<M> {
    /// Runs until the node is shut down or hits a fatal error.
    fn run(&mut self) -> Stop {
        let mut idle_since = Instant::now();
        loop {
            match self.run_once(idle_since) {
                Ok(ended) => idle_since = ended,
                Err(stop) => return stop,
            }
        }
    }

    /// Waits for an input or the next deadline, handles a bounded batch of inputs, and runs a turn. Returns when that ended.
    ///
    /// The clock is read once after each of these steps, and the next step takes that reading as its own time.
    fn run_once(&mut self, idle_since: Instant) -> Result<Instant, Stop> {
        let first = self.wait_for_input(self.engine_ms(idle_since));
        let begun = Instant::now();
        // Timers fire only after the inputs, because a queued frame can be the heartbeat that resets the election timer.
        let now_ms = self.handle_inputs(first, begun)?;
        if let Some(stop) = self.poll_shutdown(now_ms) {
            return Err(stop);
        }
        self.turn(now_ms)?;
        let ended = Instant::now();
        let busy = ended - begun;
        self.work.turns += busy;
        self.work.longest_turn = self.work.longest_turn.max(busy);
        Ok(ended)
    }

    /// Sends the responses of the last turn, and serves the sockets until an input arrives or the next turn is due.
    fn wait_for_input(&mut self, now_ms: u64) -> Option<Input> {
        let deadline_ms = self.control.deadline(&self.engine, now_ms);
        let mut wait = Duration::from_millis(deadline_ms.saturating_sub(now_ms));
        // Writes may wait for the result of a check, and its thread sends no input.
        if self.control.witness_policy_mut().wants_check() {
            wait = wait.min(CHECK_POLL);
        }
        let responses = std::mem::take(&mut self.last_steps);
        self.network.runtime().receive(responses, &self.inbox, wait)
    }

    /// Handles `first` and the queued inputs, up to the limits of a turn. Returns the engine's time after the last input.
    fn handle_inputs(&mut self, mut first: Option<Input>, begun: Instant) -> Result<u64, Stop> {
        let mut now_ms = self.engine_ms(begun);
        for _ in 0..INPUTS_PER_TURN {
            let Some(input) = first.take().or_else(|| self.inbox.try_recv()) else {
                break;
            };
            self.handle_input(input, now_ms)?;
            let now = Instant::now();
            now_ms = self.engine_ms(now);
            if now - begun >= INPUT_TIME && !self.is_election_due(now_ms) {
                break;
            }
        }
        Ok(now_ms)
    }

    /// Returns whether the next turn would start an election. If so, the inbox is drained beyond the time limit, because it
    /// can hold the leader's heartbeat.
    fn is_election_due(&self, now_ms: u64) -> bool {
        !self.engine.replica().node().role().is_leader() && self.engine.is_timer_due(now_ms)
    }

    fn handle_input(&mut self, input: Input, now_ms: u64) -> Result<(), Stop> {
        if !input.is_routine() {
            self.last_rebuild.expire();
        }
        match input {
            Input::Frame(..) | Input::FrameProgress(_) if self.recording.is_partitioned() => {}
            Input::Frame(from, bytes, permit) => {
                self.on_frame(from, &bytes, now_ms);
                drop(permit);
            }
            Input::FrameProgress(from) => {
                self.control
                    .on_partial_frame(&mut self.engine, from, now_ms);
            }
            Input::Call(call, then) if !self.control.is_shutting_down() => {
                self.submit_call(call, then, now_ms);
            }
            Input::Calls(calls) if !self.control.is_shutting_down() => {
                let submit = |(call, then)| self.submit_call(call, then, now_ms);
                calls.into_iter().for_each(submit);
            }
            // The node is shutting down. Callers get the reason once it has stopped.
            Input::Call(..) | Input::Calls(_) => {}
            Input::DiskDone(done) => {
                let done = (*done).map_err(failure)?;
                discard(self.engine.finish(done.into()));
            }
            Input::Discovered(report) => {
                if let Some(initial_cluster) = report.initial_cluster {
                    self.bootstrap_cluster(initial_cluster, now_ms);
                }
                self.discovery_problems = report.problems;
                self.last_rebuild.expire_addresses();
            }
            Input::WitnessReport(id, report) => self.witness_links.set_report(id, report),
            Input::CancelChange(change) => self.engine.cancel_change(&change),
            Input::Refused(refusal) => return Err(refusal.to_stop()),
            Input::Claimed(member) => {
                let node = self.engine.replica().node();
                self.bootstrap.on_claim(node, member)?;
            }
            Input::Export(export) => self.exports.push(export),
            Input::SnapshotEncoded(spooled) => self.save(spooled.0, spooled.1, spooled.2)?,
            Input::Checksum(checksum, time) => {
                self.work.checksums += time;
                self.divergence.checksum_time = time;
                self.control
                    .consistency_check_mut()
                    .record(&mut self.engine, checksum);
            }
            Input::IdleChecksum(checksum, time) => {
                self.work.checksums += time;
                self.divergence.checksum_time = time;
                self.control
                    .consistency_check_mut()
                    .record_idle(&self.engine, checksum);
            }
            Input::UnstableChecksums => {
                info!(
                    "equal states have different checksums, as with a HashMap, so this node never counts as diverged"
                );
                self.control.consistency_check_mut().set_unstable();
            }
            Input::Resync(from, reply) => self.begin_resync(from, reply, now_ms),
            Input::WakeBackend => {}
            Input::Failed(stop) => return Err(stop),
            Input::Inquiry(inquiry) => self.on_inquiry(inquiry, now_ms),
            Input::Visit(visit) => visit(VisitContext {
                engine: &mut self.engine,
                now_ms,
                busy: self.work.turns,
                store_times: self.disk.times(),
            }),
            Input::ShutDown => self.begin_shutdown(now_ms),
            Input::Abort => return Err(Stop::shut_down()),
        }
        Ok(())
    }

    fn on_frame(&mut self, from: NodeId, bytes: &[u8], now_ms: u64) {
        let backend = &mut *self.backend;
        let is_received = self
            .control
            .on_frame(&mut self.engine, backend, from, bytes, now_ms);
        if is_received {
            let node = self.engine.replica().node();
            self.recording.record(|it| it.record_receive(node, bytes));
        }
    }

    /// Bootstraps a cluster of these nodes, unless this node already has one.
    fn bootstrap_cluster(&mut self, nodes: Vec<PeerInfo>, now_ms: u64) {
        let voters: Vec<_> = nodes.iter().map(|it| NodeId::new(it.id)).collect();
        if !self.engine.bootstrap(&voters) {
            return;
        }
        info!(?voters, "bootstrapping a cluster");
        // Each node also registers itself. But if a node lost its data before that, nobody would know its original store ID.
        let own = self.engine.replica().node().id().get();
        for PeerInfo {
            id, address, store, ..
        } in nodes.into_iter().filter(|it| it.id != own)
        {
            let _ = self
                .engine
                .change_members(Change::Add { id, address, store }, now_ms);
        }
    }

    /// Returns what the engine's clock reads at this instant, rounded down.
    fn engine_ms(&self, instant: Instant) -> u64 {
        u64::try_from((instant - self.started).as_millis()).unwrap_or(u64::MAX)
    }
}
