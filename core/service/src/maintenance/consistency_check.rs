//! [`ConsistencyCheck`]: detects members whose states differ, and contains a node that has diverged from the majority.

use alloc::collections::BTreeMap;

use raftbare::NodeId;
use raftbare::replica::{Payload, Problem};

use crate::engine::{Checksum, Engine};
use crate::raw::RawMachine;

mod announcement;
mod checksums;
mod containment;
mod copies;
mod resync;
mod verdict;

pub use resync::ResyncError;

use checksums::{Comparison, Point, RecentChecksums};
use containment::Containment;
use copies::Copies;
use resync::Resync;
use verdict::Verdict;

/// Compares checksums that nodes with the same version have computed at the same index.
///
/// A runtime that records checksums must also pass on [each packet](Self::on_packet), store the
/// [verdict](Self::diverged_at) and [whether its state is a copy](Self::has_unconfirmed_copy), and ask before it
/// [sends a snapshot](Self::withhold_snapshot) or [adopts a state](Self::donors).
#[derive(Debug, Default)]
pub struct ConsistencyCheck {
    own: Server,
    members: BTreeMap<NodeId, Server>,
    quiet: Quiet,
    /// `None` until this node has something to announce.
    next_announcement_ms: Option<u64>,
    containment: Containment,
    copies: Copies,
    resync: Resync,
    /// Whether the operator has declared the donor of the resync right.
    is_donor_named: bool,
}

/// What this node knows about the state of a server.
#[derive(Debug, Default)]
struct Server {
    checksums: RecentChecksums,
    /// The comparison with this node.
    comparison: Comparison,
    verdict: Verdict,
    /// Whether the state is an unconfirmed copy.
    is_copy: bool,
}

/// The time since the last applied entry.
#[derive(Debug, Default)]
struct Quiet {
    applied: u64,
    since_ms: u64,
    has_checksum: bool,
}

impl ConsistencyCheck {
    /// Records a checksum of this node's state, and sends it to the other members.
    pub fn record<M: RawMachine, P: Payload>(
        &mut self,
        engine: &mut Engine<M, P>,
        checksum: Checksum,
    ) {
        if self.resync.is_saving() {
            return;
        }
        self.record_own(engine, Point::periodic(checksum.index), checksum.value);
        if self.own.is_copy {
            // A report cannot say that the checksum comes from a copy.
            self.announce_soon();
        } else {
            engine.reports.checksum = checksum;
            engine.report_to_all(false);
        }
    }

    /// Returns `true` once after writes have ended for `wait_ms`. Then compute a checksum of the current state, and
    /// pass it to [`record_idle`](Self::record_idle). Call this after each turn.
    pub fn poll_idle<M: RawMachine, P: Payload>(
        &mut self,
        engine: &Engine<M, P>,
        wait_ms: u64,
        now_ms: u64,
    ) -> bool {
        if self.quiet.applied != engine.applied()
            || !engine.is_current()
            || self.resync.is_running()
        {
            self.quiet = Quiet {
                applied: engine.applied(),
                since_ms: now_ms,
                has_checksum: false,
            };
        }
        let is_due = !self.quiet.has_checksum
            && now_ms > self.quiet.since_ms.saturating_add(wait_ms)
            && engine.replica().servers().next().is_some();
        self.quiet.has_checksum |= is_due;
        is_due
    }

    /// Records the checksum that [`poll_idle`](Self::poll_idle) has asked for.
    pub fn record_idle<M: RawMachine, P: Payload>(
        &mut self,
        engine: &Engine<M, P>,
        checksum: Checksum,
    ) {
        if !self.resync.is_saving() {
            self.record_own(engine, Point::idle(checksum.index), checksum.value);
            self.announce_soon();
        }
    }

    fn record_own<M: RawMachine, P: Payload>(
        &mut self,
        engine: &Engine<M, P>,
        at: Point,
        value: u32,
    ) {
        self.next_announcement_ms.get_or_insert(0);
        self.own.checksums.insert(at, value);
        for member in self.members.values_mut() {
            member
                .comparison
                .update(&self.own.checksums, &member.checksums, at);
        }
        self.judge(engine.replica(), at);
    }

    fn record_member<M: RawMachine, P: Payload>(
        &mut self,
        engine: &Engine<M, P>,
        id: NodeId,
        at: Point,
        value: u32,
    ) {
        let member = self.members.entry(id).or_default();
        if member.checksums.insert(at, value) {
            member
                .comparison
                .update(&self.own.checksums, &member.checksums, at);
            self.judge(engine.replica(), at);
        }
    }

    /// Compares the checksums that have arrived. Call this before each turn.
    pub fn step<M: RawMachine, P: Payload>(&mut self, engine: &Engine<M, P>) {
        for (id, report) in engine.reports.iter() {
            if report.version == engine.own_version() {
                let Checksum { index, value } = report.checksum;
                self.record_member(engine, id, Point::periodic(index), value);
            }
        }
        let config = engine.replica().node().config();
        self.members.retain(|id, _| config.contains(*id));
    }

    /// Acts on the verdicts.
    pub(super) fn act<M: RawMachine, P: Payload>(
        &mut self,
        engine: &mut Engine<M, P>,
        now_ms: u64,
    ) {
        self.acquit_last_copy(engine);
        self.hand_over(engine, now_ms);
        self.step_resync(engine, now_ms);
        self.step_copies(engine);
        self.announce(engine, now_ms);
    }

    /// Returns the last index at which a member's state was equal to this node's state, or 0.
    #[must_use]
    pub fn equal_at(&self, id: NodeId) -> u64 {
        self.members
            .get(&id)
            .map_or(0, |it| it.comparison.last_match.index)
    }

    /// Returns a problem for each member whose state differs from this node's state.
    pub fn problems(&self) -> impl Iterator<Item = Problem> {
        self.members.iter().filter_map(|(&node, it)| {
            Some(Problem::StatesDiffer {
                node,
                after: it.comparison.last_match.index,
                at: it.comparison.first_mismatch?.index,
            })
        })
    }
}
