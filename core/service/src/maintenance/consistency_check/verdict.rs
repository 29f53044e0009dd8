//! Decides which servers have diverged.
//!
//! A server has diverged if its checksum differs from a checksum that a majority of the voting servers share. The
//! other voting servers are *trusted*. Only they count towards a majority, so removals cannot reverse a verdict. Nor does
//! an unconfirmed [copy](super::copies) count against a server. A verdict ends when the server equals the trusted servers again,
//! when those differ among themselves without a majority, or when none of them is left.

use alloc::vec::Vec;
use core::mem;

use raftbare::NodeId;
use raftbare::replica::{Payload, Problem, Replica, Trouble};

use super::ConsistencyCheck;
use super::checksums::{Hashes, Point, RecentChecksums};
use crate::engine::Engine;
use crate::raw::RawMachine;

/// Whether a server has diverged, as far as this node knows.
///
/// | Transition | Cause |
/// |---|---|
/// | `differs` is set | the server differs from a majority without copies, or an announcement or the store says so |
/// | `differs` is cleared | the server equals a majority or the trusted servers; the trusted servers are split; the server announces the end of its verdict; this node is [acquitted](ConsistencyCheck::acquit) |
/// | `is_admitted` changes | each announcement of the server overwrites it. For this node, it follows its [damage](ConsistencyCheck::set_intact) |
///
/// Invariant: `at` never decreases, so delayed evidence cannot undo newer evidence.
#[derive(Debug, Default)]
pub(super) struct Verdict {
    /// The point of the newest evidence.
    pub(super) at: Point,
    /// Whether that evidence is against the server.
    pub(super) differs: bool,
    /// Whether the server has announced that it has diverged.
    pub(super) is_admitted: bool,
    /// Whether the server's checksums do not count as evidence.
    pub(super) is_unstable: bool,
}

impl Verdict {
    pub(super) fn has_diverged(&self) -> bool {
        (self.differs || self.is_admitted) && !self.is_unstable
    }

    /// Records evidence, unless newer evidence is known.
    pub(super) fn update(&mut self, at: Point, differs: bool) {
        if at >= self.at {
            self.at = at;
            self.differs = differs;
        }
    }
}

/// Returns the voters that have a state, including this node.
pub(super) fn voting_servers<P: Payload>(replica: &Replica<P>) -> impl Iterator<Item = NodeId> {
    let servers = replica.servers().chain([replica.node().id()]);
    let config = replica.node().config();
    servers.filter(|id| config.voters.contains(id) || config.new_voters.contains(id))
}

/// Returns whether this many equal states are a majority. One state alone is not evidence.
pub(super) fn is_majority<P: Payload>(replica: &Replica<P>, count: usize) -> bool {
    count > (voting_servers(replica).count() / 2).max(1)
}

impl ConsistencyCheck {
    /// The node's state differs from the state of a majority.
    pub const DIVERGED: Trouble = Trouble::new("has diverged from the majority of the servers");
    /// The node has diverged, and is [quarantined](Self::set_quarantine).
    pub const QUARANTINED: Trouble =
        Trouble::new("is quarantined, because it has diverged: it votes, but does not serve");
    /// The node differs from another member, and neither is known to have diverged.
    pub const UNDECIDED: Trouble =
        Trouble::new("differs from another member, and no majority shows which state is right");

    /// Updates the verdicts from the checksums at this point.
    pub(super) fn judge<P: Payload>(&mut self, replica: &Replica<P>, at: Point) {
        let own = replica.node().id();
        // A new member passes through old configurations.
        if !replica.node().config().contains(own) {
            return;
        }
        // These lists have one element for each trusted server, which is `None` if nothing is known.
        let trusted: Vec<Option<_>> = voting_servers(replica)
            .map(|id| {
                if id == own {
                    Some(&self.own)
                } else {
                    self.members.get(&id)
                }
            })
            .filter(|server| !server.is_some_and(|known| known.verdict.has_diverged()))
            .collect();
        let hashes: Vec<Option<Hashes>> = (trusted.iter())
            .map(|server| (*server)?.checksums.at(at))
            .collect();
        let count = |candidate: &Hashes| {
            let is_equal = |other: &&Hashes| other.equals(*candidate) == Some(true);
            hashes.iter().flatten().filter(is_equal).count()
        };
        // Only a digest can show that another state differs from the common state.
        let rank = |candidate: &Hashes| (count(candidate), candidate.digest.is_some());
        let Some(common) = hashes.iter().flatten().copied().max_by_key(rank) else {
            return;
        };
        let common_count = count(&common);
        let is_common = |checksums: &RecentChecksums| checksums.at(at)?.equals(common);
        // Whether each trusted server has the common state.
        let values = Vec::from_iter(
            trusted
                .iter()
                .map(|server| is_common(&(*server)?.checksums)),
        );
        let originals = (trusted.iter().flatten())
            .filter(|server| !server.is_copy && is_common(&server.checksums) == Some(true));

        // Copies count for a server, but not against one: a copy and its donor could outvote the only correct state.
        let has_majority = is_majority(replica, common_count);
        let is_proven = is_majority(replica, originals.count());
        let is_unanimous = !values.contains(&Some(false));
        // All trusted servers have a checksum, and no value has a majority. So nothing supports an earlier verdict.
        let is_split = !has_majority && !is_unanimous && !values.contains(&None);
        // A trusted server that is down must not keep a repaired server in quarantine.
        let can_acquit = is_unanimous && common_count >= values.len().div_ceil(2);
        let confirms_copies = is_proven || common_count == values.len();

        let had_diverged = self.diverged_at().is_some();
        for server in self.members.values_mut().chain([&mut self.own]) {
            let Some(is_common) = is_common(&server.checksums) else {
                continue;
            };
            if is_proven || (has_majority && is_common) {
                server.verdict.update(at, !is_common);
            } else if server.verdict.differs && (is_split || (can_acquit && is_common)) {
                server.verdict.update(at, false);
            }
        }
        if had_diverged != self.diverged_at().is_some() {
            self.announce_soon();
        }
        if confirms_copies && is_common(&self.own.checksums) == Some(true) {
            self.confirm_copy(at.index);
        }
    }

    /// Reports what the runtime's check of its storage has found: `Some(false)` after damage, `Some(true)` after a complete check
    /// without any, and otherwise `None`. Checksums can miss such damage, as in an index.
    pub fn set_intact(&mut self, is_intact: Option<bool>) {
        if self.own.is_intact != is_intact {
            (self.own.is_intact, self.keeps_damage) = (is_intact, false);
            self.announce_soon();
        }
    }

    /// Lets a damaged node count as diverged once a trusted server is intact, and until all of them are known to be damaged.
    pub(super) fn judge_damage<P: Payload>(&mut self, replica: &Replica<P>) {
        // A restart of either node makes this one forget that the other is intact.
        let if_unknown = self.own.verdict.has_diverged();
        let is_intact = |id| {
            let known = self.members.get(&id).and_then(|it| it.is_intact);
            known.unwrap_or(if_unknown)
        };
        let is_admitted = self.own.is_intact == Some(false)
            && !self.keeps_damage
            && self.trusted_peers(replica).any(is_intact);
        if self.own.verdict.is_admitted != is_admitted {
            self.own.verdict.is_admitted = is_admitted;
            self.announce_soon();
        }
    }

    /// Ends the verdict on this node if the cluster has no other state left, as after `recover`.
    pub(super) fn acquit_last_copy<M: RawMachine, P: Payload>(&mut self, engine: &Engine<M, P>) {
        if self.diverged_at().is_some() && self.trusted_peers(engine.replica()).next().is_none() {
            self.acquit(engine.applied());
        }
    }

    /// Ends the verdict on this node, and ignores the evidence before this index.
    pub(super) fn acquit(&mut self, index: u64) {
        let verdict = &mut self.own.verdict;
        verdict.update(verdict.at.max(Point::idle(index)), false);
        self.keeps_damage |= mem::take(&mut verdict.is_admitted);
        self.announce_soon();
    }

    /// Returns the other voting servers that have not diverged.
    pub(super) fn trusted_peers<P: Payload>(
        &self,
        replica: &Replica<P>,
    ) -> impl Iterator<Item = NodeId> {
        voting_servers(replica).filter(|id| *id != replica.node().id() && !self.has_diverged(*id))
    }

    /// Returns whether another member has diverged. Do not copy its state then.
    #[must_use]
    pub fn has_diverged(&self, id: NodeId) -> bool {
        self.members
            .get(&id)
            .is_some_and(|it| it.verdict.has_diverged())
    }

    /// If this node has diverged, returns the index of the evidence. Do not give its state to a member then.
    #[must_use]
    pub fn diverged_at(&self) -> Option<u64> {
        let verdict = &self.own.verdict;
        verdict.has_diverged().then_some(verdict.at.index)
    }

    /// Restores the [verdict](Self::diverged_at) of an earlier process.
    pub fn set_diverged_at(&mut self, index: u64) {
        self.own.verdict.update(Point::idle(index), true);
        self.announce_soon();
    }

    /// Reports that equal states can look different: in their digests, or without digests, in their checksums. Then this node never counts as diverged.
    pub fn set_unstable(&mut self) {
        self.own.verdict.is_unstable = true;
        self.announce_soon();
    }

    /// Returns the problems that name the diverged nodes, or say that nobody can tell. `own` is this node.
    pub fn verdicts(&self, own: NodeId) -> impl Iterator<Item = Problem> {
        let is_undecided = self.diverged_at().is_none()
            && (self.members.values())
                .any(|it| it.comparison.first_mismatch.is_some() && !it.verdict.has_diverged());
        let diverged_members = self
            .members
            .keys()
            .copied()
            .filter(|id| self.has_diverged(*id));
        diverged_members
            .chain(self.diverged_at().map(|_| own))
            .map(|id| (id, Self::DIVERGED))
            .chain(self.is_quarantined().then_some((own, Self::QUARANTINED)))
            .chain(is_undecided.then_some((own, Self::UNDECIDED)))
            .chain(self.keeps_state().then_some((own, Self::KEEPS_STATE)))
            .chain((self.containment.has_withheld).then_some((own, Self::WITHHOLDS)))
            .map(|(node, trouble)| Problem::Troubled { node, trouble })
    }
}
