//! [`Backoff`]: the pause between two attempts to copy a database.

use raftbare::Term;

const FIRST_PAUSE_MS: u64 = 500;
const MAX_PAUSE_MS: u64 = 30_000;

#[derive(Debug, Default)]
pub(super) struct Backoff {
    /// The number of failed transfers in a row.
    failures: u32,
    not_before_ms: u64,
    /// The last term in which this node has known a leader.
    term: Option<Term>,
}

impl Backoff {
    pub(super) fn failures(&self) -> u32 {
        self.failures
    }

    pub(super) fn has_expired(&self, now_ms: u64) -> bool {
        now_ms >= self.not_before_ms
    }

    pub(super) fn record_failure(&mut self, now_ms: u64) {
        self.not_before_ms = now_ms + (FIRST_PAUSE_MS << self.failures.min(6)).min(MAX_PAUSE_MS);
        self.failures += 1;
    }

    /// Failures during an outage say nothing about a new leader, whose majority can be waiting for the copy.
    pub(super) fn record_leader(&mut self, term: Term) {
        if self.term != Some(term) {
            self.term = Some(term);
            self.reset();
        }
    }

    /// Call this while no copy is needed.
    pub(super) fn forget_old_failures(&mut self, now_ms: u64) {
        if now_ms > self.not_before_ms + MAX_PAUSE_MS {
            self.reset();
        }
    }

    pub(super) fn reset(&mut self) {
        self.failures = 0;
        self.not_before_ms = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_new_leader_ends_a_pause_early() {
        let mut backoff = Backoff::default();
        backoff.record_leader(Term::new(1));
        (0..10).for_each(|_| backoff.record_failure(0));
        backoff.record_leader(Term::new(1));
        assert!(!backoff.has_expired(MAX_PAUSE_MS - 1));
        backoff.record_leader(Term::new(2));
        assert!(backoff.has_expired(0));
        // The first attempt can still go to the old leader.
        backoff.record_failure(0);
        assert!(backoff.has_expired(FIRST_PAUSE_MS));
    }
}
