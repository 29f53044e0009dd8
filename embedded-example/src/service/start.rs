//! Starts a node: opens or formats its store, and creates the engine.

use alloc::boxed::Box;
use core::pin::{Pin, pin};

use embassy_futures::select::{Either, select};
use embassy_time::Timer;
use raftbare::LogIndex;
use raftbare::replica::ReplicaOptions;
use raftbare_service::StateMachine;
use raftbare_service::engine::Engine;

use super::admission::{AdmissionControl, Capacity, Payload};
use super::blank::wait_for_cluster;
use super::commit_mark::CommitMark;
use super::event_loop::{EventLoop, MAX_REQUESTS, NodeIo};
use super::panics::guard;
use super::{Config, Stop, images, types};
use crate::board::{Board, FEED_MS, now_ms};
use crate::flash::{Done, Job, Opened};
use crate::identity::raft_id;
use crate::link::Network;
use crate::note::Work;
use crate::options::OPTIONS;
use crate::outline::outlined;
use crate::store::OpenError;

/// The engine's timeout. It is a little shorter than that of a call, because the engine's error is more specific.
const REQUEST_MS: u64 = 9_500;

/// The watchdog is fed between turns, so the replay of a whole log must be spread over several turns.
const COMMANDS_PER_TURN: usize = 4;

/// With less free heap at boot, a board compacts its log earlier.
const LARGE_HEAP: usize = 32 * 1024;

type Started<M> = (Box<Engine<M, Payload>>, CommitMark);

/// Starts a node, and runs it until a fatal error. The node avoids the `fatal` operation, at which the board has
/// crashed.
pub(super) async fn run_node<M: StateMachine, N: Network, B: Board>(
    io: NodeIo<'_, M, N, B>,
    config: &Config,
    capacity: Capacity,
    heap: usize,
    spare: usize,
    mut fatal: Option<Work>,
) -> Stop {
    let snapshot_after = match heap >= LARGE_HEAP {
        true => OPTIONS.snapshot_after,
        false => ReplicaOptions::small().snapshot_after,
    };
    let initial_cluster = match config.checked_initial_cluster() {
        Ok(nodes) => nodes,
        Err(stop) => return stop,
    };
    loop {
        let started = start(&io, config, initial_cluster, snapshot_after, fatal.as_ref()).await;
        let (mut engine, mut mark) = match started {
            Ok(started) => started,
            Err(stop) => return stop,
        };
        if io.board.image_id().is_none() {
            mark.metadata.record = None;
        } else if images::age(io.board, &mark.metadata) != Some(0) {
            mark.is_outdated = true;
            let has_crashed = !matches!(fatal, None | Some(Work::Types));
            let adopt = images::adopt(&io, config, &engine, &mut mark.metadata, has_crashed);
            // Without `dyn`, the compiler would keep the code after an `await` even for a board without an image ID.
            let adopt: Pin<&mut dyn Future<Output = _>> = pin!(adopt);
            if let Err(stop) = adopt.await {
                return stop;
            }
        }
        let mut admission = AdmissionControl::new(io.board, capacity, spare, snapshot_after);
        match fatal.take() {
            Some(Work::State(index)) => admission.poison_index = Some(engine.halt_before(index)),
            Some(Work::DryRun(command)) => admission.poison_command = Some(command),
            Some(Work::Copy(len)) => admission.max_copy = len / 2,
            Some(Work::Types) | None => {}
        }
        let mut event_loop = EventLoop::new(&io, engine, mark, initial_cluster, admission, config);
        match outlined(pin!(event_loop.run())).await {
            Ok(invited) => io.flash.start(Job::Format(invited)),
            Err(stop) => return stop,
        }
    }
}

/// Opens the store. A blank flash is formatted first, once the bootstrap or an invitation allows that.
async fn start<M: StateMachine, N: Network, B: Board>(
    io: &NodeIo<'_, M, N, B>,
    config: &Config,
    initial_cluster: u16,
    snapshot_after: u64,
    fatal: Option<&Work>,
) -> Result<Started<M>, Stop> {
    loop {
        // To format or convert a store can take longer than the watchdog period.
        io.board.feed();
        let Either::First(done) = select(io.flash.done(), Timer::after_millis(FEED_MS)).await
        else {
            continue;
        };
        io.service
            .status
            .lock(|status| status.borrow_mut().is_opening = false);
        let opened = match done {
            Done::Opened(Err(OpenError::Blank)) => {
                let identity = wait_for_cluster(io, config, initial_cluster).await?;
                io.flash.start(Job::Format(identity));
                continue;
            }
            Done::Opened(opened) => opened?,
            _ => continue,
        };
        return restart(io.board, config, opened, snapshot_after, fatal);
    }
}

/// Creates the engine on the heap. Not inlined, so that its temporary copy leaves the stack on return.
#[inline(never)]
fn restart<M: StateMachine, B: Board>(
    board: &B,
    config: &Config,
    opened: Opened<Payload>,
    snapshot_after: u64,
    fatal: Option<&Work>,
) -> Result<Started<M>, Stop> {
    let id = raft_id(config.id, opened.metadata.identity.generation);
    let mut options = config.engine(id, opened.incarnation, MAX_REQUESTS + 1, REQUEST_MS);
    options.driver.guard = Some(guard::<B>);
    options.driver.replica.snapshot_after = snapshot_after;
    let engine = Engine::restart(id, M::default(), options, opened.stored, now_ms());
    let mut engine = engine.map(Box::new).map_err(OpenError::Stored)?;
    engine.set_commands_per_turn(COMMANDS_PER_TURN);
    let commit_index = LogIndex::new(opened.metadata.commit_index);
    engine.replica_mut().restore_commit_index(commit_index);
    let is_new = images::age(board, &opened.metadata).is_none();
    let types = types::adopt::<M, B>(
        board,
        config,
        engine.replica(),
        &opened.types,
        is_new,
        fatal,
    )?;
    Ok((engine, CommitMark::new(opened.metadata, types)))
}
