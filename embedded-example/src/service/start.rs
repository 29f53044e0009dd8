//! Starts a node: opens or formats its store, and creates the engine.

use alloc::boxed::Box;

use embassy_futures::select::{Either, select};
use embassy_time::Timer;
use raftbare::NodeId;
use raftbare::replica::{ReplicaOptions, Stored};
use raftbare_service::StateMachine;
use raftbare_service::engine::Engine;

use super::admission::{Limits, Payload, Room};
use super::bootstrap::{Card, RollCall, Standing};
use super::event_loop::{EventLoop, MAX_REQUESTS, Parts};
use super::liveness::Hearing;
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
pub(super) async fn live<M: StateMachine, N: Network, B: Board>(
    parts: Parts<'_, M, N, B>,
    config: Config,
    room: Room,
    heap: usize,
    fatal: Option<Work>,
) -> Stop {
    let full_log = match heap >= LARGE_HEAP {
        true => OPTIONS.snapshot_after,
        false => ReplicaOptions::small().snapshot_after,
    };
    let (mut engine, first_nodes) = match start(&parts, &config, full_log).await {
        Ok(started) => started,
        Err(stop) => return stop,
    };
    let mut limits = Limits::new(parts.board, room, full_log);
    match fatal {
        Some(Work::State(index)) => limits.avoided = Some(engine.avoid(index)),
        Some(Work::Trial(command)) => limits.banned = Some(command),
        Some(Work::Copy(len)) => limits.max_copy = len / 2,
        None => {}
    }
    let hearing = Hearing::new(config.silence_ms());
    EventLoop::new(parts, engine, first_nodes, limits, hearing)
        .run()
        .await
}

/// Opens the store. A blank flash is formatted first, once the bootstrap allows that.
async fn start<M: StateMachine, N: Network, B: Board>(
    parts: &Parts<'_, M, N, B>,
    config: &Config,
    full_log: u64,
) -> Result<(Box<Engine<M, Payload>>, u16), Stop> {
    let first_nodes = config.checked_nodes()?;
    let mut roll_call = RollCall::new(config.id, first_nodes, Standing::Blank);
    loop {
        // To format or convert a store can take longer than the watchdog period.
        parts.board.feed();
        let Either::First(done) = select(parts.flash.done(), Timer::after_millis(FEED_MS)).await
        else {
            continue;
        };
        let (stored, life) = match done {
            Done::Opened(Err(OpenError::Blank)) => {
                wait_for_all(parts, &mut roll_call).await?;
                parts.flash.start(Job::Format);
                continue;
            }
            Done::Opened(stored) => stored?,
            _ => continue,
        };
        return Ok((
            restart::<M, B>(config, stored, life, full_log)?,
            first_nodes,
        ));
    }
}

/// Creates the engine on the heap. Not inlined, so that its temporary copy leaves the stack on return.
#[inline(never)]
fn restart<M: StateMachine, B: Board>(
    config: &Config,
    stored: Stored<Payload>,
    life: u32,
    full_log: u64,
) -> Result<Box<Engine<M, Payload>>, OpenError> {
    let mut options = config.engine(life, MAX_REQUESTS + 1, REQUEST_MS);
    options.driver.guard = Some(guard::<B>);
    options.driver.replica.snapshot_after = full_log;
    let id = NodeId::new(u64::from(config.id));
    let engine = Engine::restart(id, M::default(), options, stored, now_ms());
    let mut engine = engine.map(Box::new).map_err(OpenError::Stored)?;
    engine.set_commands_per_turn(COMMANDS_PER_TURN);
    Ok(engine)
}

/// Probes the initial cluster until this node may format its store.
async fn wait_for_all<M, N: Network, B: Board>(
    parts: &Parts<'_, M, N, B>,
    roll_call: &mut RollCall,
) -> Result<(), Stop> {
    while !roll_call.is_complete() {
        parts.board.feed();
        roll_call.ask(parts.network);
        let message = select(parts.network.receive(), Timer::at(roll_call.next)).await;
        if let Either::First((from, payload)) = message
            && let Some(card) = Card::decode(&payload)
        {
            roll_call.answer(from, card, parts.network);
            roll_call.note(from, card)?;
        }
    }
    Ok(())
}
