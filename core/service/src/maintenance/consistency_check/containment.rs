//! Keeps a diverged node from sending snapshots and, in quarantine, from leading.
//!
//! A member that installed such a snapshot would agree with the diverged node, and the two could outvote a correct server.

use raftbare::replica::{Payload, Trouble};
use raftbare::{NodeId, Term};

use super::ConsistencyCheck;
use crate::engine::Engine;
use crate::maintenance::timing::Timing;
use crate::raw::RawMachine;

/// How often a node polls for reports while it hands over or resyncs.
const POLL_MS: u64 = 200;
/// A leader accepts no writes during a transfer, so it waits this long after a transfer that has failed.
const RETRY_MS: u64 = 3_000;

/// A diverged leader tries to transfer the leadership while it is quarantined or `has_withheld` is set. That ends when the node
/// no longer leads, or its verdict ends.
#[derive(Debug, Default)]
pub(super) struct Containment {
    /// Whether the settings of this node enable the quarantine.
    has_quarantine: bool,
    /// Whether a member has needed a snapshot during this leadership.
    pub(super) has_withheld: bool,
    next_poll_ms: u64,
    last_transfer: Option<Transfer>,
    /// The target of the last transfer. The next transfer prefers another target.
    last_target: Option<NodeId>,
}

/// A leadership transfer that this node has started.
#[derive(Debug, Clone, Copy)]
struct Transfer {
    term: Term,
    /// When to retry, if this node still leads in that term.
    retry_ms: u64,
}

impl ConsistencyCheck {
    /// The node leads, and [withholds its snapshot](Self::withhold_snapshot).
    pub const WITHHOLDS: Trouble =
        Trouble::new("has diverged, so it sends no snapshot to a member that needs one");

    /// Sets whether this node is quarantined while it has diverged.
    pub fn set_quarantine(&mut self, is_enabled: bool) {
        self.containment.has_quarantine = is_enabled;
    }

    /// Returns whether the runtime must refuse writes and linearizable reads.
    #[must_use]
    pub fn is_quarantined(&self) -> bool {
        self.containment.has_quarantine && self.diverged_at().is_some()
    }

    /// Call this for each [`Job::SendChunk`](crate::engine::Job::SendChunk), and drop the job on `true`. This node then
    /// transfers the leadership, so that another node sends its snapshot.
    pub fn withhold_snapshot(&mut self) -> bool {
        self.containment.has_withheld = self.diverged_at().is_some();
        // While a resync saves the new state, the stored snapshot can still have the old state.
        self.containment.has_withheld || self.resync.is_saving()
    }

    /// Transfers the leadership to a trusted server, if this node must not lead.
    pub(super) fn hand_over<M: RawMachine, P: Payload>(
        &mut self,
        engine: &mut Engine<M, P>,
        now_ms: u64,
    ) {
        engine.withhold_results(self.is_quarantined());
        self.containment.has_withheld &= engine.is_leader() && self.diverged_at().is_some();
        let must_hand_over =
            self.containment.has_withheld || (engine.is_leader() && self.is_quarantined());
        if !must_hand_over {
            return;
        }
        self.poll_reports(engine, now_ms);
        let node = engine.replica().node();
        let term = node.current_term();
        let last_transfer = self.containment.last_transfer;
        if last_transfer.is_some_and(|it| it.term == term && now_ms < it.retry_ms) {
            return;
        }
        // A target that needs a snapshot cannot take over, and a halted target would hand the leadership back.
        let log_start = node.log().snapshot_position().index.get();
        let can_lead = |id: &NodeId| engine.reports.past(log_start).any(|(peer, _)| peer == *id);
        let targets = self.trusted_peers(engine.replica()).filter(can_lead);
        let Some(target) = targets.max_by_key(|id| {
            let is_new_target = Some(*id) != self.containment.last_target;
            (is_new_target, node.match_index(*id))
        }) else {
            return;
        };
        let result = engine.replica_mut().transfer_leadership(target);
        if result.is_ok() {
            let retry_ms = now_ms.saturating_add(Timing::of(engine).stretch(RETRY_MS));
            self.containment.last_transfer = Some(Transfer { term, retry_ms });
            self.containment.last_target = Some(target);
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
