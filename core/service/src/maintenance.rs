//! [`Maintenance`]: the steps that a server runs between the turns of its engine. The simulator runs the same ones.

use raftbare::replica::Payload;

use crate::engine::Engine;
use crate::raw::RawMachine;
use crate::state::replicated::Replicated;

pub(crate) mod consistency_check;
pub(crate) mod diagnostics;
pub(crate) mod poison_recovery;
pub(crate) mod session_expiry;

use consistency_check::Comparing;
use poison_recovery::Healing;
use session_expiry::Tidying;

/// Recovery from poison commands, session expiry, and the consistency check.
#[derive(Debug)]
pub struct Maintenance {
    pub healing: Healing,
    pub tidying: Tidying,
    pub comparing: Comparing,
}

impl Maintenance {
    /// Uses the default limits for sessions.
    #[must_use]
    pub fn new(healing: Healing) -> Self {
        Self {
            healing,
            tidying: Tidying::default(),
            comparing: Comparing::default(),
        }
    }

    /// Call this before each turn. Returns a state that is no longer needed.
    pub fn step<M: RawMachine + Default, P: Payload>(
        &mut self,
        engine: &mut Engine<M, P>,
        now_ms: u64,
    ) -> Option<Replicated<M>> {
        let spoiled = self.healing.step(engine, now_ms);
        self.tidying.step(engine, now_ms);
        self.comparing.step(engine);
        spoiled
    }
}
