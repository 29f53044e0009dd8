//! [`LagDiagnosis`]: tells why a node that copies a database does not catch up.

use raftbare::NodeId;

use crate::Problem;
use crate::cluster::problem_table::{
    COPY_OUTDATED, DONOR_LACKS_ROOM, RECEIVER_LACKS_ROOM, SLOW_APPLY, SLOW_LINK,
};
use crate::storage::database::backlog::Limit;

#[derive(Debug)]
pub(super) struct LagDiagnosis {
    own_id: NodeId,
    /// Why the last copy has not sufficed, until this node has caught up.
    last_failure: Option<Problem>,
    /// The entries that wait for the link.
    at_donor: Trend,
    /// The entries that wait to be applied.
    here: Trend,
}

impl LagDiagnosis {
    pub(super) fn new(own_id: NodeId) -> Self {
        Self {
            own_id,
            last_failure: None,
            at_donor: Trend::default(),
            here: Trend::default(),
        }
    }

    /// Records that a transfer has ended too early: at a limit, or with a copy that is outdated.
    pub(super) fn record_failure(&mut self, donor: NodeId, limit: Option<Limit>) {
        let (node, trouble) = match limit {
            Some(Limit::DonorDisk) => (donor, DONOR_LACKS_ROOM),
            Some(Limit::ReceiverDisk) => (self.own_id, RECEIVER_LACKS_ROOM),
            Some(Limit::Link) => (self.own_id, SLOW_LINK),
            None => (self.own_id, COPY_OUTDATED),
        };
        self.last_failure = Some(Problem::Troubled { node, trouble });
    }

    /// Call this while the node needs no copy.
    pub(super) fn clear(&mut self) {
        *self = Self::new(self.own_id);
    }

    /// Records the bytes of the entries that wait at both ends of the transfer. Call this in each event loop iteration.
    pub(super) fn record_waiting(&mut self, at_donor: u64, here: u64, now_ms: u64) {
        self.at_donor.record(at_donor, now_ms);
        self.here.record(here, now_ms);
    }

    pub(super) fn add_problems(&self, problems: &mut Vec<Problem>) {
        let node = self.own_id;
        let troubled = |trouble| Problem::Troubled { node, trouble };
        let slow_link = self.at_donor.is_growing.then(|| troubled(SLOW_LINK));
        let slow_apply = self.here.is_growing.then(|| troubled(SLOW_APPLY));
        problems.extend(slow_link.or(slow_apply).or(self.last_failure));
    }
}

/// Detects sustained growth of a queue. Compares the minimum lengths of consecutive periods, to ignore bursts.
#[derive(Debug, Default)]
struct Trend {
    period_end_ms: u64,
    least: u64,
    /// The least length in the period before.
    least_before: u64,
    is_growing: bool,
}

impl Trend {
    const PERIOD_MS: u64 = 3_000;

    fn record(&mut self, len: u64, now_ms: u64) {
        self.least = self.least.min(len);
        if now_ms >= self.period_end_ms {
            *self = Self {
                period_end_ms: now_ms + Self::PERIOD_MS,
                least: len,
                least_before: self.least,
                is_growing: self.least_before > 0 && self.least > self.least_before,
            };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns whether a queue with these lengths, one for each second, ever counts as growing.
    fn grows(len_at: fn(u64) -> u64) -> bool {
        let mut trend = Trend::default();
        (0..60).any(|second| {
            trend.record(len_at(second), second * 1_000);
            trend.is_growing
        })
    }

    #[test]
    fn only_sustained_growth_of_the_queue_is_detected() {
        assert!(grows(|second| second));
        assert!(grows(|second| second + second % 3 * 100));
        assert!(!grows(|second| 60 - second));
        assert!(!grows(|second| second % 3 * second));
        assert!(!grows(|second| if second < 30 { 0 } else { 100 - second }));
    }
}
