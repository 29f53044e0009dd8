//! Starts a node: opens or formats its store, and creates the engine.

use alloc::boxed::Box;

use embassy_futures::select::{Either, select};
use embassy_time::Timer;
use raftbare::NodeId;
use raftbare::replica::{ReplicaOptions, Stored};
use raftbare_service::StateMachine;
use raftbare_service::engine::Engine;

use super::admission::{AdmissionControl, Capacity, Payload};
use super::bootstrap::{Bootstrap, BootstrapState, Probe};
use super::event_loop::{EventLoop, MAX_REQUESTS, NodeIo};
use super::panics::guard;
use super::{Config, Stop};
use crate::board::{Board, FEED_MS, now_ms};
use crate::flash::{Done, Job};
use crate::link::Network;
use crate::note::Work;
use crate::options::OPTIONS;
use crate::store::OpenError;

/// The engine's timeout. It is a little shorter than that of a call, because the engine's error is more specific.
const REQUEST_MS: u64 = 9_500;

/// The watchdog is fed between turns, so the replay of a whole log must be spread over several turns.
const COMMANDS_PER_TURN: usize = 4;

/// With less free heap at boot, a board compacts its log earlier.
const LARGE_HEAP: usize = 32 * 1024;

/// Starts a node, and runs it until a fatal error. The node avoids the `fatal` operation, at which the board has
/// crashed.
pub(super) async fn run_node<M: StateMachine, N: Network, B: Board>(
    io: NodeIo<'_, M, N, B>,
    config: Config,
    capacity: Capacity,
    heap: usize,
    fatal: Option<Work>,
) -> Stop {
    let full_log = match heap >= LARGE_HEAP {
        true => OPTIONS.snapshot_after,
        false => ReplicaOptions::small().snapshot_after,
    };
    let (mut engine, initial_cluster) = match start(&io, &config, full_log).await {
        Ok(started) => started,
        Err(stop) => return stop,
    };
    let mut admission = AdmissionControl::new(io.board, capacity, full_log);
    match fatal {
        Some(Work::State(index)) => admission.avoided = Some(engine.halt_before(index)),
        Some(Work::DryRun(command)) => admission.banned = Some(command),
        Some(Work::Copy(len)) => admission.max_copy = len / 2,
        None => {}
    }
    EventLoop::new(io, engine, initial_cluster, admission, &config)
        .run()
        .await
}

/// Opens the store. A blank flash is formatted first, once the bootstrap allows that.
async fn start<M: StateMachine, N: Network, B: Board>(
    io: &NodeIo<'_, M, N, B>,
    config: &Config,
    full_log: u64,
) -> Result<(Box<Engine<M, Payload>>, u16), Stop> {
    let initial_cluster = config.checked_initial_cluster()?;
    let mut bootstrap = Bootstrap::new(config.id, initial_cluster, BootstrapState::Blank);
    loop {
        // To format or convert a store can take longer than the watchdog period.
        io.board.feed();
        let Either::First(done) = select(io.flash.done(), Timer::after_millis(FEED_MS)).await
        else {
            continue;
        };
        io.service
            .status
            .lock(|it| it.borrow_mut().is_opening = false);
        let (stored, incarnation) = match done {
            Done::Opened(Err(OpenError::Blank)) => {
                wait_for_bootstrap(io, &mut bootstrap).await?;
                io.flash.start(Job::Format);
                continue;
            }
            Done::Opened(stored) => stored?,
            _ => continue,
        };
        return Ok((
            restart::<M, B>(config, stored, incarnation, full_log)?,
            initial_cluster,
        ));
    }
}

/// Creates the engine on the heap. Not inlined, so that its temporary copy leaves the stack on return.
#[inline(never)]
fn restart<M: StateMachine, B: Board>(
    config: &Config,
    stored: Stored<Payload>,
    incarnation: u32,
    full_log: u64,
) -> Result<Box<Engine<M, Payload>>, OpenError> {
    let mut options = config.engine(incarnation, MAX_REQUESTS + 1, REQUEST_MS);
    options.driver.guard = Some(guard::<B>);
    options.driver.replica.snapshot_after = full_log;
    let id = NodeId::new(u64::from(config.id));
    let engine = Engine::restart(id, M::default(), options, stored, now_ms());
    let mut engine = engine.map(Box::new).map_err(OpenError::Stored)?;
    engine.set_commands_per_turn(COMMANDS_PER_TURN);
    Ok(engine)
}

/// Probes the initial cluster until this node may format its store.
async fn wait_for_bootstrap<M, N: Network, B: Board>(
    io: &NodeIo<'_, M, N, B>,
    bootstrap: &mut Bootstrap,
) -> Result<(), Stop> {
    while !bootstrap.is_complete() {
        io.board.feed();
        io.service.set_waiting(bootstrap.waiting());
        bootstrap.send_probes(io.network);
        let message = select(io.network.receive(), Timer::at(bootstrap.next)).await;
        if let Either::First((from, payload)) = message
            && let Some(probe) = Probe::decode(&payload)
        {
            bootstrap.respond(from, probe, io.network);
            bootstrap.on_probe(from, probe)?;
        }
    }
    io.service.set_waiting(None);
    Ok(())
}
