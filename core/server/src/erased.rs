//! [`AnyState`] and [`AnyEngine`]: references to a node's state and engine, without the type of the state machine.
//!
//! Code that is generic over the state machine is compiled in the application's crate, for each type and at each rebuild.
//! So only the event loop, the backends and thin public methods know the type. Everything between them passes these
//! references on, and is compiled once.
//!
//! A downcast cannot fail: a node has one state machine, and its `Builder`, `Service` and `Access` all have that type.
//!
//! May import `storage` and the modules before it in `lib.rs`.

use std::any::Any;

use raftbare::NodeId;
use raftbare::replica::Replica;
use raftbare_service::StateMachine;
use raftbare_service::engine::{Engine, Obstacle, Stall};

use crate::storage::log::Payload;

const WRONG_TYPE: &str = "the node runs another state machine: this is a bug";

/// A reference to the state of any state machine.
#[derive(Debug, Clone, Copy)]
pub(crate) struct AnyState<'a>(&'a dyn Any);

impl<'a> AnyState<'a> {
    pub(crate) fn new<M: StateMachine>(state: &'a M) -> Self {
        Self(state)
    }

    /// Returns the state. `M` must be the node's state machine.
    pub(crate) fn downcast<M: StateMachine>(self) -> &'a M {
        self.0.downcast_ref().expect(WRONG_TYPE)
    }
}

/// The [`Engine`] of any state machine. Each method calls the engine's method of the same name.
pub(crate) trait AnyEngine: Any {
    fn replica(&self) -> &Replica<Payload>;
    fn replica_mut(&mut self) -> &mut Replica<Payload>;
    fn applied(&self) -> u64;
    fn acknowledge(&mut self, session: u64, first_unacked: u64, now_ms: u64);
    /// This method belongs to the engine's replicated state.
    #[cfg(feature = "http")]
    fn is_overtaken(&self, session: u64, seq: u64) -> bool;
    fn stall(&self) -> Option<Stall>;
    fn stalled_command(&self) -> Option<(u64, &[u8])>;
    fn has_failed_step(&self) -> bool;
    fn skip_drops_later_writes(&self) -> bool;
    fn request_skip(&mut self, index: u64) -> bool;
    fn withdraw_skip(&mut self, index: u64);
    fn finalize_upgrade(&mut self, now_ms: u64) -> Result<bool, Obstacle>;
    fn is_checking_steps(&self) -> bool;
    fn cancel_finalization(&mut self) -> Option<NodeId>;
    fn save_soon(&mut self) -> bool;
    fn is_saving_snapshot(&self) -> bool;
    fn snapshot_closes_rollback_window(&self) -> bool;
}

impl dyn AnyEngine {
    /// Returns the whole engine. `M` must be the node's state machine.
    pub(crate) fn downcast<M: StateMachine>(&mut self) -> &mut Engine<M, Payload> {
        (self as &mut dyn Any).downcast_mut().expect(WRONG_TYPE)
    }
}

impl<M: StateMachine> AnyEngine for Engine<M, Payload> {
    fn replica(&self) -> &Replica<Payload> {
        self.replica()
    }

    fn replica_mut(&mut self) -> &mut Replica<Payload> {
        self.replica_mut()
    }

    fn applied(&self) -> u64 {
        self.applied()
    }

    fn acknowledge(&mut self, session: u64, first_unacked: u64, now_ms: u64) {
        self.acknowledge(session, first_unacked, now_ms);
    }

    #[cfg(feature = "http")]
    fn is_overtaken(&self, session: u64, seq: u64) -> bool {
        self.replicated().is_overtaken(session, seq)
    }

    fn stall(&self) -> Option<Stall> {
        self.stall()
    }

    fn stalled_command(&self) -> Option<(u64, &[u8])> {
        self.stalled_command()
    }

    fn has_failed_step(&self) -> bool {
        self.has_failed_step()
    }

    fn skip_drops_later_writes(&self) -> bool {
        self.skip_drops_later_writes()
    }

    fn request_skip(&mut self, index: u64) -> bool {
        self.request_skip(index)
    }

    fn withdraw_skip(&mut self, index: u64) {
        self.withdraw_skip(index);
    }

    fn finalize_upgrade(&mut self, now_ms: u64) -> Result<bool, Obstacle> {
        self.finalize_upgrade(now_ms)
    }

    fn is_checking_steps(&self) -> bool {
        self.is_checking_steps()
    }

    fn cancel_finalization(&mut self) -> Option<NodeId> {
        self.cancel_finalization()
    }

    fn save_soon(&mut self) -> bool {
        self.save_soon()
    }

    fn is_saving_snapshot(&self) -> bool {
        self.is_saving_snapshot()
    }

    fn snapshot_closes_rollback_window(&self) -> bool {
        self.snapshot_closes_rollback_window()
    }
}
