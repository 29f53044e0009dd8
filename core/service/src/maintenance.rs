//! Optional background work that a runtime runs between the turns of its engine. Firmware that does not call it does
//! not contain it.
//!
//! | Module | Job |
//! |---|---|
//! | `timing` | the thresholds that follow a server's election timeout |
//! | `poison_recovery` | takes the cluster past a command that panics |
//! | `session_expiry` | bounds the memory of idle sessions |
//! | `consistency_check` | detects, contains and repairs divergence between members |
//! | `diagnostics` | explains leader changes and health problems; not a part of [`Maintenance`] |
//! | `witness_policy` | decides when a leader relies on its witness; not a part of [`Maintenance`] |
//!
//! A server calls all of them through its control plane, which fixes their order.
//!
//! May import `engine`, `state`, `driver` and `codec`. The engine re-exports these types, but never calls them.

use raftbare::replica::Payload;

use crate::engine::Engine;
use crate::raw::RawMachine;
use crate::state::replicated::Replicated;

pub(crate) mod consistency_check;
pub(crate) mod diagnostics;
pub(crate) mod poison_recovery;
pub(crate) mod session_expiry;
mod skip_entries;
pub(crate) mod timing;
pub(crate) mod witness_policy;

use consistency_check::ConsistencyCheck;
use poison_recovery::PoisonRecovery;
use session_expiry::SessionExpiry;

/// Recovery from poison commands, upgrades, session expiry, and the consistency check, in one call.
#[derive(Debug)]
pub struct Maintenance {
    poison_recovery: PoisonRecovery,
    session_expiry: SessionExpiry,
    consistency_check: ConsistencyCheck,
}

impl Maintenance {
    /// Creates the maintenance steps with the default session limits.
    #[must_use]
    pub fn new(poison_recovery: PoisonRecovery) -> Self {
        Self {
            poison_recovery,
            session_expiry: SessionExpiry::default(),
            consistency_check: ConsistencyCheck::default(),
        }
    }

    /// Returns the recovery from poison commands.
    #[must_use]
    pub fn poison_recovery(&self) -> &PoisonRecovery {
        &self.poison_recovery
    }

    /// Returns the session limits, so that you can change them.
    pub fn session_expiry_mut(&mut self) -> &mut SessionExpiry {
        &mut self.session_expiry
    }

    /// Returns the consistency check, for its findings.
    #[must_use]
    pub fn consistency_check(&self) -> &ConsistencyCheck {
        &self.consistency_check
    }

    /// Returns the consistency check, so that you can [record](ConsistencyCheck::record) a checksum.
    pub fn consistency_check_mut(&mut self) -> &mut ConsistencyCheck {
        &mut self.consistency_check
    }

    /// Runs the maintenance steps. Call this before each turn. If a rebuild begins, returns the poisoned state, because
    /// dropping it can be slow.
    pub fn step<M: RawMachine + Default, P: Payload>(
        &mut self,
        engine: &mut Engine<M, P>,
        now_ms: u64,
    ) -> Option<Replicated<M>> {
        let poisoned = self.poison_recovery.step(engine, now_ms);
        if poisoned.is_some() {
            self.consistency_check.on_rebuild(engine);
        }
        engine.step_finalization(now_ms);
        engine.step_rollback_window();
        self.session_expiry.step(engine, now_ms);
        self.consistency_check.step(engine);
        self.consistency_check.act(engine, now_ms);
        poisoned
    }
}
