//! [`Node`]: the thread that owns the engine and the state, and the startup of a node's other threads.
//!
//! The *engine* is Raft with the state machine, without I/O. The thread passes it the inputs that have arrived, and then runs a
//! *turn*: it fires timers, sends messages, starts I/O jobs and completes calls.
//!
//! | File | Job |
//! |---|---|
//! | `launch`, `start` | start the thread; open the store and create the node on it |
//! | this file | waits, and decides when a turn runs |
//! | `inputs`, `calls`, `stale_reads`, `inquiries` | handle what arrives between two turns |
//! | `turn`, `jobs`, `publish` | run a turn, start its I/O, and publish the status |
//!
//! May import `service` and the modules before it in `lib.rs`.

mod calls;
pub(crate) mod connectivity;
mod divergence;
mod inputs;
mod inquiries;
mod jobs;
pub(crate) mod launch;
pub(crate) mod network;
mod panic_guard;
mod poison_log;
mod publish;
mod shared_runtime;
mod shutdown;
mod stale_reads;
pub(crate) mod start;
mod store_watch;
mod tls_watch;
mod turn;
mod witness_task;

use std::collections::HashMap;
use std::fmt;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use raftbare_service::StateMachine;
use raftbare_service::control_plane::ControlPlane;
use raftbare_service::engine::{Engine, RequestId};
use tokio::sync::watch;

use crate::backend::Backend;
use crate::cluster::address_book::AddressBook;
use crate::cluster::bootstrap::Bootstrap;
use crate::cluster::last_copy;
use crate::cluster::quorum::Quorum;
use crate::cluster::witness_links::WitnessLinks;
use crate::inbox::channel::Receiver;
use crate::inbox::read_queue::ReadQueue;
use crate::inbox::{Export, Input, LastStep, ReadProbe};
use crate::machine_type::MachineType;
use crate::net::accept::ClientLimit;
use crate::node::calls::PendingCall;
use crate::node::connectivity::ConnectivityChecker;
use crate::node::divergence::Divergence;
use crate::node::network::Network;
use crate::node::poison_log::PoisonLog;
use crate::node::publish::LastRebuild;
use crate::node::stale_reads::StaleReads;
use crate::node::store_watch::StoreWatch;
use crate::node::tls_watch::TlsWatch;
use crate::rpc::drain::Drain;
use crate::storage::disk::{Disk, Payload};
use crate::telemetry::gauges::Gauges;
use crate::telemetry::metrics::{RequestCounts, Work};
use crate::telemetry::watch_feed::Recorders;
use crate::telemetry::watchdog::Watchdog;
use crate::{Problem, Status, Stop};

/// The most inputs between two turns, so that a busy leader still sends its heartbeats in time.
const INPUTS_PER_TURN: usize = 1_024;
/// The most time for the inputs between two turns. An input can be expensive, and the thread can be preempted.
pub(crate) const INPUT_TIME: Duration = Duration::from_millis(2);
/// How often a leader looks for the result of a connectivity check.
const CHECK_POLL: Duration = Duration::from_millis(5);

/// The event loop of a node. Each iteration handles a batch of inputs and then runs one *turn*.
///
/// | State | New calls | Ends |
/// |---|---|---|
/// | running | are submitted | with [`Input::ShutDown`], which leads to the next state |
/// | draining | are submitted only for the JSON API | when the JSON API has closed its last connection, or at once without that API |
/// | shutting down | are dropped | when the leadership is handed over, and no call is pending |
///
/// An error ends each state at once. Dropping the node drops its pending calls, whose callers then get the reason.
///
/// Each accepted call is in one place until it completes: in `pending_calls`, `stale_reads` or `due_reads`, or with the backend.
/// Only `pending_calls` and `read_probes` hold requests of the engine, and never the same one.
struct Node<M> {
    // Requests.
    /// Calls that were submitted to the engine and have no result yet.
    pending_calls: HashMap<RequestId, PendingCall>,
    stale_reads: StaleReads<PendingCall>,
    /// Reads that run on this thread, and for which the state is recent enough.
    due_reads: ReadQueue,
    /// The reads of readiness probes that have no result yet.
    read_probes: HashMap<RequestId, ReadProbe>,
    /// Responses of completed calls, which leave when the node next waits for an input.
    last_steps: Vec<LastStep>,
    drain: Drain,

    // The replicated state, and the steps around it that need no I/O.
    engine: Engine<M, Payload>,
    control: ControlPlane,
    machine: MachineType,
    /// The instant at which the engine's clock reads 0.
    started: Instant,
    inbox: Receiver<Input>,

    // Storage. Fields are dropped in this order, so the store is closed before the listeners.
    disk: Disk,
    store_dir: PathBuf,
    backend: Box<dyn Backend<M>>,
    divergence: Divergence,
    store_watch: StoreWatch,
    /// Backups and state transfers that are queued but not started.
    exports: Vec<Export>,

    // Observing this thread.
    gauges: Gauges,
    watchdog: Watchdog,

    // The other nodes.
    connectivity: ConnectivityChecker,
    tls_watch: TlsWatch,
    witness_links: WitnessLinks,
    network: Network,
    address_book: AddressBook,
    bootstrap: Bootstrap,
    /// Problems found in the last round of peer discovery.
    discovery_problems: Vec<Problem>,

    // What the node tells the application and the operator.
    status: watch::Sender<Status>,
    last_rebuild: LastRebuild,
    quorum: Quorum,
    clients: ClientLimit,
    poison_log: PoisonLog,
    recording: Recorders,
    /// Counters of completed calls, for the metrics.
    requests: RequestCounts,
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
        last_copy::stop_if_sealed(&self.store_dir, self.engine.replica().node())?;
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
        if !self.due_reads.is_empty() {
            wait = Duration::ZERO;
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

    /// Returns what the engine's clock reads at this instant, rounded down.
    fn engine_ms(&self, instant: Instant) -> u64 {
        u64::try_from((instant - self.started).as_millis()).unwrap_or(u64::MAX)
    }
}
