//! [`ConsistencyCheck`]: detects members whose states differ, and contains a node that has diverged from the majority.
//!
//! # When a node has diverged
//!
//! Each server computes checksums of its state, periodically and once more when writes end. Checksums are comparable only at
//! the same place in the log, a [`Point`], and between binaries with the same version. Every server judges every server,
//! including itself, by the rules in [`verdict`].
//!
//! The checksum of a state in memory also covers the order of each `HashMap`, and the cached responses. So such a server sends a
//! [digest](ConsistencyCheck::use_digests) too, which ignores both. Equal checksums then show that two states are equal, but only
//! digests show that they differ.
//!
//! A server has *diverged* if its checksum differs from a checksum that a majority of the voting servers share. That majority
//! is one of all voting servers, and must have at least two. These servers cannot be part of it:
//!
//! - a server that has diverged itself, so that removing a correct server cannot reverse a verdict;
//! - a server whose state is an unconfirmed [copy](copies), because a copy repeats the mistakes of its donor. A later checksum
//!   confirms the copy, if all trusted servers or a majority without copies share that checksum.
//!
//! A node also accepts a newer verdict that a member [announces](announcement), about that member or about this node. A
//! difference without such a majority, as between two servers with a witness, is only reported: no node has diverged then. Nor
//! does a node ever count as diverged if its checksums are [unstable](ConsistencyCheck::set_unstable), which means that equal
//! states give different checksums.
//!
//! A server whose storage is [damaged](ConsistencyCheck::set_intact) also counts as diverged once a trusted server has announced
//! that it is intact, and until all of them have announced damage too. So a cause that all servers share stops none of them.
//!
//! # What happens to a diverged node
//!
//! - It keeps its vote and its log, continues to apply commands, and serves stale reads and backups.
//! - The servers [report](ConsistencyCheck::verdicts) it. Its runtime stores the verdict, which so survives a restart.
//! - Its state does not spread: it is not a donor, and [sends no snapshot](containment). If it leads when a member needs a
//!   snapshot, it transfers the leadership.
//! - With the [quarantine](ConsistencyCheck::set_quarantine), which servers enable by default, it refuses writes and linearizable
//!   reads, gives no results to the nodes that forward writes, and transfers any leadership that it wins.
//!
//! The verdict itself starts no repair, because the majority can be the side that has run a faulty binary. An operator starts
//! a [resync], which replaces the node's state. The verdict ends with that resync, when the node's checksum equals that of the
//! trusted servers again, when the trusted servers differ among themselves without a majority, or when none of them is left.
//! *Trusted* servers are the voting servers that have not diverged.
//!
//! # What the check misses
//!
//! Nodes compare every second for a small state, and less often for a large state.
//!
//! - Until a checksum shows the difference, a node serves and spreads its state, and a copy of that state can come to count.
//!   With SQLite, that can take minutes.
//! - A member that falls behind the leader's log gets the leader's state, unless the leader is named as diverged. That also
//!   happens while their states differ without a majority, and only a backup then has the member's state.
//! - A restart replays the log of a state in memory. Until you have corrected `apply`, a node can diverge again.
//! - For a state in memory, the checksums come from the node's second copy. They miss a difference that arises only in the first
//!   copy.
//! - A new member that gets the whole log, and no snapshot, computes its own state. It can differ from a diverged node that you
//!   kept.
//! - A digest misses a difference in the order of a collection other than `Vec`, `VecDeque`, `LinkedList`, a slice and an array.
//! - If the state converts a `HashMap` to a `Vec` when it is serialized, that order counts as a difference, and two nodes can agree
//!   by chance. The third node drops its verdict as soon as a clone of its own state has another digest, but tests that only for
//!   states up to 64 MiB. The same test lets a node that has panicked copy a state that differs. Turn the quarantine off for such
//!   a state.
//!
//! A state that an operator has chosen with `resync --from` counts towards a majority at once. `recover` ends the verdict on the
//! surviving node.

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

use checksums::{Comparison, Hashes, Point, RecentChecksums};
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
    // `debug_assert_invariants` lists the invariants between these fields. `Verdict` and `Resync` describe their states.
    /// This node. Its `comparison` is unused.
    own: Server,
    /// The other members from which this node has a report or an announcement.
    members: BTreeMap<NodeId, Server>,
    idle: IdleTimer,
    /// `None` until this node has something to announce.
    next_announcement_ms: Option<u64>,
    containment: Containment,
    copies: Copies,
    resync: Resync,
    /// Whether the operator has named the donor of the last resync, and so declared its state right. The copy then needs no
    /// confirmation.
    is_donor_named: bool,
    /// See [`use_digests`](Self::use_digests).
    uses_digests: bool,
    /// Whether an operator has chosen this node's state despite its damage.
    keeps_damage: bool,
}

/// A checksum of this node's state, with its digest if the runtime [uses digests](ConsistencyCheck::use_digests).
#[derive(Debug, Clone, Copy)]
pub struct Fingerprint {
    /// The checksum, and the index of the state.
    pub checksum: Checksum,
    /// A hash that is equal for equal states, however they are encoded.
    pub digest: Option<u64>,
}

impl From<Checksum> for Fingerprint {
    fn from(checksum: Checksum) -> Self {
        Self {
            checksum,
            digest: None,
        }
    }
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
    /// What the server's own check of its storage has found, if anything.
    is_intact: Option<bool>,
}

/// Measures the time since the last applied entry. Without an idle checksum, a divergence after the last periodic checksum
/// would stay unnoticed until writes resume.
#[derive(Debug, Default)]
struct IdleTimer {
    /// The last applied index, which has not changed since `since_ms`.
    applied: u64,
    since_ms: u64,
    /// Whether the runtime was already asked for the checksum of this idle period.
    has_checksum: bool,
}

impl ConsistencyCheck {
    /// Declares that equal states can have different checksums, and that this runtime records a [digest](Fingerprint::digest)
    /// with each checksum. Call this before the first turn. A member that sends no digest then never differs from this node.
    pub fn use_digests(&mut self) {
        self.uses_digests = true;
    }

    /// Without digests, the checksum has their role.
    fn hashes(&self, checksum: u32, digest: Option<u64>) -> Hashes {
        let digest = match self.uses_digests {
            true => digest,
            false => Some(checksum.into()),
        };
        Hashes { checksum, digest }
    }

    /// Records a checksum of this node's state, and sends it to the other members.
    pub fn record<M: RawMachine, P: Payload>(
        &mut self,
        engine: &mut Engine<M, P>,
        fingerprint: impl Into<Fingerprint>,
    ) {
        let Fingerprint { checksum, digest } = fingerprint.into();
        // A checksum of the new state would end the verdict, although a crash can still bring the old state back.
        if self.resync.is_saving() {
            return;
        }
        let hashes = self.hashes(checksum.value, digest);
        self.record_own(engine, Point::periodic(checksum.index), hashes);
        // A report has no digest, and cannot say that the checksum comes from a copy.
        if self.uses_digests || self.own.is_copy {
            self.announce_soon();
        }
        if !self.own.is_copy {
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
        if self.idle.applied != engine.applied() || !engine.is_current() || self.resync.is_running()
        {
            self.idle = IdleTimer {
                applied: engine.applied(),
                since_ms: now_ms,
                has_checksum: false,
            };
        }
        let is_due = !self.idle.has_checksum && now_ms > self.idle.since_ms.saturating_add(wait_ms);
        self.idle.has_checksum |= is_due;
        is_due
    }

    /// Records the checksum that [`poll_idle`](Self::poll_idle) has asked for.
    pub fn record_idle<M: RawMachine, P: Payload>(
        &mut self,
        engine: &Engine<M, P>,
        fingerprint: impl Into<Fingerprint>,
    ) {
        let Fingerprint { checksum, digest } = fingerprint.into();
        if !self.resync.is_saving() {
            let hashes = self.hashes(checksum.value, digest);
            self.record_own(engine, Point::idle(checksum.index), hashes);
            self.announce_soon();
        }
    }

    /// Stores a checksum of this node, compares it with all members, and updates the verdicts.
    fn record_own<M: RawMachine, P: Payload>(
        &mut self,
        engine: &Engine<M, P>,
        at: Point,
        value: Hashes,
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

    /// Like [`record_own`](Self::record_own), for a member. Reports and announcements repeat checksums, which count once.
    fn record_member<M: RawMachine, P: Payload>(
        &mut self,
        engine: &Engine<M, P>,
        id: NodeId,
        at: Point,
        value: Hashes,
    ) {
        let member = self.members.entry(id).or_default();
        let is_new = member.checksums.insert(at, value);
        if is_new {
            member
                .comparison
                .update(&self.own.checksums, &member.checksums, at);
            self.judge(engine.replica(), at);
        }
    }

    /// Compares the checksums that have arrived. Call this before each turn.
    pub fn step<M: RawMachine, P: Payload>(&mut self, engine: &Engine<M, P>) {
        for (id, report) in engine.reports.iter() {
            // Binaries with different versions can encode equal states differently.
            if report.version == engine.own_version() {
                let Checksum { index, value } = report.checksum;
                self.record_member(engine, id, Point::periodic(index), self.hashes(value, None));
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
        self.judge_damage(engine.replica());
        self.acquit_last_copy(engine);
        self.hand_over(engine, now_ms);
        self.step_resync(engine, now_ms);
        // This follows the resync, so that the state is marked as a copy in the step that chooses the donor.
        self.step_copies(engine);
        // This comes last, so that members learn the results of all other steps at once.
        self.announce(engine, now_ms);
        self.debug_assert_invariants(engine);
    }

    /// Checks the invariants that hold after each [`act`](Self::act).
    fn debug_assert_invariants<M: RawMachine, P: Payload>(&self, engine: &Engine<M, P>) {
        // A diverged node has a trusted peer. Otherwise no node could seed a new member.
        debug_assert!(
            self.diverged_at().is_none() || self.trusted_peers(engine.replica()).next().is_some()
        );
        // This node admits only damage.
        debug_assert!(!self.own.verdict.is_admitted || self.own.is_intact == Some(false));
        debug_assert!(match self.resync {
            // The state counts as a copy before the copy arrives.
            Resync::Copying(_) => self.own.is_copy,
            // The node has no checksum to publish, and a durable state cannot be replaced by the old state.
            Resync::Saving {
                is_durable,
                has_old_state,
                ..
            } => self.own.checksums.newest().is_none() && !(is_durable && has_old_state),
            // Only an operator overrides the doubts about a donor.
            Resync::Adopting { .. } => self.is_donor_named,
            Resync::Idle | Resync::Choosing { .. } | Resync::Ended(_) => true,
        });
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
        self.members.iter().filter_map(|(&node, member)| {
            Some(Problem::StatesDiffer {
                node,
                after: member.comparison.last_match.index,
                at: member.comparison.first_mismatch?.index,
            })
        })
    }
}
