//! [`SessionExpiry`]: bounds the memory of sessions whose clients have gone away.

use alloc::vec::Vec;

use raftbare::replica::Payload;

use crate::engine::Engine;
use crate::raw::RawMachine;
use crate::state::entry::Entry;

/// The limits for idle sessions. The leader enforces them through the log, so nodes can have different limits.
#[derive(Debug)]
pub struct SessionExpiry {
    /// The maximum total size of the cached responses for clients that have stopped retrying.
    pub max_answer_bytes: usize,
    /// Above this number of sessions, a session expires after `idle_ms` instead of a day. That early expiry waits while a
    /// server is down, because each server must report that it can read the entry.
    pub max_sessions: usize,
    /// The idle time after which an excess session expires. Keep it above an hour, for which clients rely on their
    /// sessions.
    pub idle_ms: u64,
    /// When the next check is due.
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
    /// The maximum number of acknowledgements in one step, so that the log has room for commands.
    const MAX_ACKS: usize = 256;
    /// About the most sessions that expire in one step. A backlog, as after the return of a server, would block all nodes.
    const EXPIRY_BATCH: usize = 10_000;

    /// Enforces the limits if this node is the leader. Call this before each turn.
    pub fn step<M: RawMachine, P: Payload>(&mut self, engine: &mut Engine<M, P>, now_ms: u64) {
        let has_own_limit = M::predecessor_raw().is_some() && engine.replicated().version() == 0;
        if now_ms < self.next_ms || has_own_limit {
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
        let excess = Vec::from_iter(excess.take(Self::MAX_ACKS));
        let before_ms =
            sessions.limit_expiry(time_ms.saturating_sub(self.idle_ms), Self::EXPIRY_BATCH);
        engine.reports.is_wanted =
            sessions.len() > self.max_sessions && sessions.has_idle(before_ms);
        for (session, first_unacked) in excess {
            engine.acknowledge(session, first_unacked, now_ms);
        }
        if engine.reports.is_wanted && engine.has_all_reports() {
            Entry::Expire { time_ms, before_ms }.propose(engine.replica_mut());
        }
    }
}
