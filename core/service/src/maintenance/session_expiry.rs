//! [`SessionExpiry`]: limits what clients leave behind in the ledger.

use raftbare::replica::Payload;

use crate::engine::Engine;
use crate::raw::RawMachine;
use crate::state::entry::Entry;

/// The limits, which the leader enforces through the log. So nodes can have different ones.
#[derive(Debug)]
pub struct SessionExpiry {
    /// Most bytes of the answers for clients that have stopped asking.
    pub max_answer_bytes: usize,
    /// With more sessions than this, they expire after `idle_ms` instead of a day.
    pub max_sessions: usize,
    /// Clients rely on their sessions for an hour.
    pub idle_ms: u64,
    next_ms: u64,
}

impl Default for SessionExpiry {
    fn default() -> Self {
        Self {
            max_answer_bytes: 4 << 20,
            max_sessions: 50_000,
            idle_ms: 2 * 60 * 60 * 1_000,
            next_ms: 0,
        }
    }
}

impl SessionExpiry {
    const INTERVAL_MS: u64 = 1_000;
    /// Most entries at once, so that commands find room.
    const MAX_ACKS: usize = 256;

    /// Call this before each turn.
    pub fn step<M: RawMachine, P: Payload>(&mut self, engine: &mut Engine<M, P>, now_ms: u64) {
        // A predecessor has a limit of its own, and its clients expect their last answers.
        if now_ms < self.next_ms || M::predecessor_raw().is_some() {
            return;
        }
        self.next_ms = now_ms.saturating_add(Self::INTERVAL_MS);
        engine.reports.is_wanted = false;
        if !(engine.is_leader() && engine.takes_commands()) {
            return;
        }
        let (time_ms, sessions) = (engine.time_ms(now_ms), engine.replicated().sessions());
        let excess = sessions.excess_responses(
            time_ms.saturating_sub(engine.timeout_ms),
            self.max_answer_bytes,
        );
        let before_ms = time_ms.saturating_sub(self.idle_ms);
        engine.reports.is_wanted = sessions.has_excess(before_ms, self.max_sessions);
        for (session, first_unacked) in excess.into_iter().take(Self::MAX_ACKS) {
            engine.acknowledge(session, first_unacked, now_ms);
        }
        if engine.reports.is_wanted && engine.has_all_reports() {
            Entry::Expire { time_ms, before_ms }.propose(engine.replica_mut());
        }
    }
}
