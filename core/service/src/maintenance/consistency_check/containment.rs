//! Keeps a diverged node from sending snapshots and, in quarantine, from leading.

use raftbare::replica::{Payload, Trouble};
use raftbare::{NodeId, Term};

use super::ConsistencyCheck;
use crate::engine::Engine;
use crate::raw::RawMachine;

const POLL_MS: u64 = 200;
/// A leader accepts no writes during a transfer, so it waits this long after a transfer that has failed.
const RETRY_MS: u64 = 3_000;

#[derive(Debug, Default)]
pub(super) struct Containment {
    has_quarantine: bool,
    /// Whether a member has needed a snapshot during this leadership.
    pub(super) has_withheld: bool,
    next_poll_ms: u64,
    /// The term of the last transfer, and when to retry in that term.
    retry: Option<(Term, u64)>,
    last_target: Option<NodeId>,
}

impl ConsistencyCheck {
    /// The node leads, and [withholds its snapshot](Self::withhold_snapshot).
    pub const WITHHOLDS: Trouble =
        Trouble::new("has diverged, so it sends no snapshot to a member that needs one");

    /// Sets whether this node is quarantined while it has diverged.
    pub fn set_quarantine(&mut self, is_enabled: bool) {
        self.containment.has_quarantine = is_enabled;
    }

    /// Returns whether the runtime must refuse writes, linearizable reads and backups.
    #[must_use]
    pub fn is_quarantined(&self) -> bool {
        self.containment.has_quarantine && self.diverged_at().is_some()
    }

    /// Call this for each [`Job::SendChunk`](crate::engine::Job::SendChunk), and drop the job on `true`. This node then
    /// transfers the leadership, so that another node sends its snapshot.
    pub fn withhold_snapshot(&mut self) -> bool {
        self.containment.has_withheld = self.diverged_at().is_some();
        self.containment.has_withheld || self.resync.is_saving()
    }

    pub(super) fn hand_over<M: RawMachine, P: Payload>(
        &mut self,
        engine: &mut Engine<M, P>,
        now_ms: u64,
    ) {
        engine.withhold_results(self.is_quarantined());
        self.containment.has_withheld &= engine.is_leader() && self.diverged_at().is_some();
        if !(self.containment.has_withheld || (engine.is_leader() && self.is_quarantined())) {
            return;
        }
        self.poll_reports(engine, now_ms);
        let node = engine.replica().node();
        let (term, start) = (node.current_term(), node.log().snapshot_position().index);
        if self
            .containment
            .retry
            .is_some_and(|it| it.0 == term && now_ms < it.1)
        {
            return;
        }
        // A target that needs a snapshot cannot take over, and a halted target would hand the leadership back.
        let target = self
            .trusted_peers(engine.replica())
            .filter(|id| engine.reports.past(start.get()).any(|it| it.0 == *id))
            .max_by_key(|id| {
                (
                    Some(*id) != self.containment.last_target,
                    node.match_index(*id),
                )
            });
        if target.is_some_and(|it| engine.replica_mut().transfer_leadership(it).is_ok()) {
            self.containment.retry = Some((term, now_ms.saturating_add(RETRY_MS)));
            self.containment.last_target = target;
        }
    }

    /// Asks the members for their reports, unless it has just done so. Returns whether it has asked.
    pub(super) fn poll_reports<M: RawMachine, P: Payload>(
        &mut self,
        engine: &mut Engine<M, P>,
        now_ms: u64,
    ) -> bool {
        let is_due = now_ms >= self.containment.next_poll_ms;
        if is_due {
            self.containment.next_poll_ms = now_ms.saturating_add(POLL_MS);
            engine.report_to_all(true);
        }
        is_due
    }
}
