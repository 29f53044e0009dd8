//! The start of a node: its store, and the engine.

use alloc::boxed::Box;

use embassy_futures::select::{Either, select};
use embassy_time::Timer;
use raftbare::NodeId;
use raftbare::replica::Stored;
use raftbare_service::StateMachine;
use raftbare_service::engine::Engine;

use super::event_loop::{EventLoop, MAX_REQUESTS, Parts, Payload, now_ms};
use super::roll_call::{Card, RollCall, Standing};
use super::{Config, Stop};
use crate::board::Board;
use crate::flash::{Done, Job};
use crate::link::Network;
use crate::store::OpenError;

/// The engine ends its requests a little earlier, since it can say why.
const REQUEST_MS: u64 = 9_500;

/// Starts a node, and runs it until it cannot go on.
pub(super) async fn live<M: StateMachine, N: Network, B: Board>(
    parts: Parts<'_, M, N, B>,
    config: Config,
) -> Stop {
    let started = start(&parts, &config).await;
    match started {
        Ok((engine, first_nodes)) => EventLoop::new(parts, engine, first_nodes).run().await,
        Err(stop) => stop,
    }
}

/// Opens the store. If it is empty, and this is the first start of the whole cluster, makes it before.
async fn start<M: StateMachine, N: Network, B: Board>(
    parts: &Parts<'_, M, N, B>,
    config: &Config,
) -> Result<(Box<Engine<M, Payload>>, u16), Stop> {
    let first_nodes = config.checked_nodes()?;
    let mut roll_call = RollCall::new(config.id, first_nodes, Standing::Blank);
    loop {
        let (stored, life) = match parts.flash.done().await {
            Done::Opened(Err(OpenError::Blank)) => {
                wait_for_all(parts, &mut roll_call).await?;
                parts.flash.start(Job::Format);
                continue;
            }
            Done::Opened(stored) => stored?,
            _ => continue,
        };
        return Ok((restart(config, stored, life)?, first_nodes));
    }
}

/// Makes the engine, at the place where it stays.
#[inline(never)]
fn restart<M: StateMachine>(
    config: &Config,
    stored: Stored<Payload>,
    life: u32,
) -> Result<Box<Engine<M, Payload>>, OpenError> {
    let options = config.engine(life, MAX_REQUESTS + 1, REQUEST_MS);
    let id = NodeId::new(u64::from(config.id));
    let engine = Engine::restart(id, M::default(), options, stored, now_ms());
    engine.map(Box::new).map_err(OpenError::Stored)
}

/// Waits until all first nodes are running, and are as new as this one.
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
