//! Replaces this node's state with the state of another member, the donor. The log and the vote stay.
//!
//! Until the new state is durable, the node keeps its verdict and publishes no checksum of that state. So after a
//! crash, it either has the new state, or still counts as diverged.

use raftbare::NodeId;
use raftbare::replica::{Payload, Replica};

use super::ConsistencyCheck;
use super::checksums::{Comparison, RecentChecksums};
use super::verdict::{is_majority, voting_servers};
use crate::engine::{Checksum, Engine};
use crate::raw::RawMachine;
use crate::state::sessions::FIRST_SEQ;

/// How long a donor has to respond.
const DONOR_TIMEOUT_MS: u64 = 3_000;

/// Why a resync has not replaced the state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResyncError {
    /// Another resync of this node is under way.
    Running,
    /// This node has the state of the majority.
    InMajority,
    /// No checksum shows a difference.
    NoDifference,
    /// No majority shows which state is right, so the operator must name the donor.
    NoMajority,
    /// The named donor has diverged, or is not a voting server.
    BadDonor,
    /// No donor responds that has applied as much as this node.
    NoDonor,
    /// Apply is halted on this node.
    Halted,
    /// Storing the new state would rule out a rollback.
    Upgrading,
}

/// The progress of a resync.
///
/// | From | To | When |
/// |---|---|---|
/// | `Idle`, `Ended` | `Choosing` | an operator begins a resync |
/// | `Idle`, `Ended` | `Adopting` | an operator names a donor for a halted node that [keeps its state](ConsistencyCheck::keeps_state) |
/// | `Choosing` | `Copying` | a donor has reported, and no snapshot is under way |
/// | `Choosing` | `Ended` | no donor has reported in time; or one has, although the operator has named this node |
/// | `Copying` | `Saving` | the runtime has replaced the state |
/// | `Copying` | `Idle` | the runtime has canceled the resync |
/// | `Saving` | `Ended` | the new state is durable, and has applied a new entry |
/// | `Adopting` | `Ended` | apply has resumed and caught up, or the donor is gone |
/// | `Ended` | `Idle` | the runtime has taken the result |
///
/// Each transition to `Ended(Ok(()))` also ends the verdict. `ConsistencyCheck::debug_assert_invariants` has the invariants.
#[derive(Debug, Default, Clone, Copy)]
pub(super) enum Resync {
    #[default]
    Idle,
    /// Waits for the report of a donor that has applied this index.
    Choosing {
        /// The donor that the operator has named. It can be this node.
        from: Option<NodeId>,
        applied: u64,
        end_ms: u64,
    },
    /// The runtime copies the state. Snapshots are suspended, so that the log still reaches back to the copy.
    Copying(NodeId),
    /// Waits for an entry after this index, and for a snapshot with that entry unless the state is durable. Caches and watches
    /// know a state by its index, so they would miss a new state at the old index.
    Saving {
        after: u64,
        is_durable: bool,
        /// Whether a rebuild has brought the old state back. The runtime's second copy still has the new state.
        has_old_state: bool,
    },
    /// Apply is halted, and the runtime may adopt the state of this donor.
    Adopting {
        from: NodeId,
        end_ms: u64,
    },
    Ended(Result<(), ResyncError>),
}

impl Resync {
    pub(super) fn is_running(self) -> bool {
        !matches!(self, Self::Idle | Self::Ended(_))
    }

    pub(super) fn adopts_from(self, donor: NodeId) -> bool {
        matches!(self, Self::Adopting { from, .. } if from == donor)
    }

    pub(super) fn is_saving(self) -> bool {
        matches!(self, Self::Saving { .. })
    }
}

impl ConsistencyCheck {
    /// Begins to replace this node's state with the state of the majority, or of the node `from`. If `from` is this
    /// node, and no donor responds, the node keeps its state and ends its verdict.
    ///
    /// Poll [`resync_donor`](Self::resync_donor) and [`take_resync_result`](Self::take_resync_result) in each turn.
    pub fn begin_resync<M: RawMachine, P: Payload>(
        &mut self,
        engine: &Engine<M, P>,
        from: Option<NodeId>,
        now_ms: u64,
    ) -> Result<(), ResyncError> {
        if self.resync.is_running() {
            return Err(ResyncError::Running);
        }
        let end_ms = now_ms.saturating_add(DONOR_TIMEOUT_MS);
        let named_donor = self.candidates(engine).find(|it| from == Some(*it));
        if let Some(from) = named_donor.filter(|_| self.keeps_state()) {
            self.resync = Resync::Adopting { from, end_ms };
            self.is_donor_named = true;
            return Ok(());
        }
        self.check_resync(engine, from)?;
        self.is_donor_named = from.is_some();
        self.resync = Resync::Choosing {
            from,
            // From an earlier state, this node would repeat the command at which it has diverged.
            applied: engine.applied().max(self.diverged_at().unwrap_or(0)),
            end_ms,
        };
        Ok(())
    }

    /// Returns the first reason to refuse a resync.
    fn check_resync<M: RawMachine, P: Payload>(
        &self,
        engine: &Engine<M, P>,
        from: Option<NodeId>,
    ) -> Result<(), ResyncError> {
        let replica = engine.replica();
        if engine.stall().is_some() {
            return Err(ResyncError::Halted);
        }
        let has_diverged = self.diverged_at().is_some();
        if !has_diverged {
            // Without a verdict, this node can have the only right state. So it needs a difference and a named donor.
            if self.is_in_majority(replica) {
                return Err(ResyncError::InMajority);
            }
            if self.problems().next().is_none() {
                return Err(ResyncError::NoDifference);
            }
            if from.is_none() && self.members.keys().any(|id| self.has_diverged(*id)) {
                return Err(ResyncError::InMajority);
            }
            if from.is_none() {
                return Err(ResyncError::NoMajority);
            }
        }
        let names_itself = from == Some(replica.node().id());
        let is_donor = |id| {
            (names_itself && has_diverged) || self.trusted_peers(replica).any(|peer| peer == id)
        };
        if !from.is_none_or(is_donor) {
            return Err(ResyncError::BadDonor);
        }
        // A new state in memory is durable only in a snapshot, which the old binary could not read.
        let needs_snapshot = !names_itself && !M::is_external_raw();
        if needs_snapshot && engine.snapshot_closes_rollback_window() {
            return Err(ResyncError::Upgrading);
        }
        Ok(())
    }

    /// Returns whether a majority without copies is known to have the state of this node.
    fn is_in_majority<P: Payload>(&self, replica: &Replica<P>) -> bool {
        // A match from before a mismatch says nothing about that mismatch.
        let newest_mismatch = (self.members.values())
            .filter_map(|it| it.comparison.first_mismatch)
            .max();
        let equal_peers = self.trusted_peers(replica).filter(|id| {
            let member = self.members.get(id);
            member.is_some_and(|member| {
                member.comparison.is_equal_since(newest_mismatch) && !member.is_copy
            })
        });
        let own =
            voting_servers(replica).filter(|id| *id == replica.node().id() && !self.own.is_copy);
        is_majority(replica, equal_peers.chain(own).count())
    }

    /// Returns the donor, while it is the runtime's turn: save the old state, fetch the donor's state, and pass that to
    /// [`Engine::continue_at`] if it [fits](Engine::can_resync_at). Then call [`on_resynced`](Self::on_resynced), or else
    /// [`cancel_resync`](Self::cancel_resync).
    #[must_use]
    pub fn resync_donor(&self) -> Option<NodeId> {
        match self.resync {
            Resync::Copying(donor) => Some(donor),
            _ => None,
        }
    }

    /// Reports that the runtime could not copy the state of the [donor](Self::resync_donor).
    pub fn cancel_resync<M: RawMachine, P: Payload>(&mut self, engine: &mut Engine<M, P>) {
        if self.resync_donor().is_some() {
            engine.driver.resume_snapshots();
            self.resync = Resync::Idle;
        }
    }

    /// Reports that the engine has the state of the [donor](Self::resync_donor). A state in memory is not durable yet.
    pub fn on_resynced<M: RawMachine, P: Payload>(
        &mut self,
        engine: &mut Engine<M, P>,
        is_durable: bool,
    ) {
        // This resumes snapshots.
        self.cancel_resync(engine);
        // All checksums and comparisons describe the old state.
        engine.reports.checksum = Checksum::default();
        self.own.checksums = RecentChecksums::default();
        for member in self.members.values_mut() {
            member.comparison = Comparison::default();
        }
        let after = engine
            .applied()
            .max(engine.replica().delivered_index().get());
        self.resync = Resync::Saving {
            after,
            is_durable,
            has_old_state: false,
        };
    }

    /// Records that the state is being rebuilt from the stored snapshot, as after a panic. If that snapshot has the old state,
    /// the node would serve the old state and look healthy, because checksums come from the runtime's second copy.
    pub(crate) fn on_rebuild<M: RawMachine, P: Payload>(&mut self, engine: &Engine<M, P>) {
        if let Resync::Saving {
            after,
            is_durable: false,
            has_old_state,
        } = &mut self.resync
        {
            *has_old_state = engine.snapshot_index() <= *after;
        }
    }

    /// Returns the result of a resync that has ended, once.
    pub fn take_resync_result(&mut self) -> Option<Result<(), ResyncError>> {
        let Resync::Ended(result) = self.resync else {
            return None;
        };
        self.resync = Resync::Idle;
        Some(result)
    }

    /// Ends the resync and the verdict.
    fn complete_resync<M: RawMachine, P: Payload>(&mut self, engine: &Engine<M, P>) {
        self.acquit(
            engine
                .applied()
                .max(engine.replica().delivered_index().get()),
        );
        self.resync = Resync::Ended(Ok(()));
        if self.is_donor_named {
            self.confirm_copy(engine.applied());
        }
    }

    pub(super) fn step_resync<M: RawMachine, P: Payload>(
        &mut self,
        engine: &mut Engine<M, P>,
        now_ms: u64,
    ) {
        match self.resync {
            Resync::Choosing {
                from,
                applied,
                end_ms,
            } => {
                self.poll_reports(engine, now_ms);
                let names_itself = from == Some(engine.replica().node().id());
                match self.choose_donor(engine, from.filter(|_| !names_itself), applied) {
                    // A node may keep its diverged state only if no trusted state is available.
                    Some(_) if names_itself => {
                        self.resync = Resync::Ended(Err(ResyncError::BadDonor));
                    }
                    Some(donor) => {
                        // This fails while a snapshot is under way, and the next step retries.
                        let is_suspended = engine.driver.suspend_snapshots();
                        if is_suspended {
                            self.resync = Resync::Copying(donor);
                        }
                    }
                    None if now_ms > end_ms && names_itself => {
                        // The last checksums of the lost members would renew the verdict.
                        self.members.clear();
                        self.complete_resync(engine);
                    }
                    None if now_ms > end_ms => {
                        self.resync = Resync::Ended(Err(ResyncError::NoDonor));
                    }
                    None => {}
                }
            }
            Resync::Saving {
                after,
                is_durable,
                has_old_state,
            } if is_durable || engine.driver.is_settled() => {
                if engine.applied() <= after {
                    // The polls limit the rate of the proposals.
                    let has_polled = self.poll_reports(engine, now_ms);
                    if has_polled {
                        // This entry acknowledges nothing. It only advances the applied index.
                        engine.acknowledge(0, FIRST_SEQ, now_ms);
                    }
                } else if !is_durable && engine.snapshot_index() <= after {
                    engine.save_soon();
                } else if !has_old_state {
                    self.complete_resync(engine);
                } else if engine.is_current() {
                    // The stored snapshot has the new state by now, so a second rebuild replaces the old state.
                    engine.driver.request_rebuild();
                }
            }
            Resync::Adopting { .. } if engine.is_current() => self.complete_resync(engine),
            Resync::Adopting { from, end_ms } if now_ms > end_ms => {
                let end_ms = now_ms.saturating_add(DONOR_TIMEOUT_MS);
                let is_gone = self.candidates(engine).all(|it| it != from);
                self.resync = if engine.stall().is_some() && is_gone {
                    Resync::Ended(Err(ResyncError::NoDonor))
                } else {
                    Resync::Adopting { from, end_ms }
                };
            }
            _ => {}
        }
    }

    /// Returns the responsive donor that was last seen in a majority. Prefers a donor whose state this binary can read.
    fn choose_donor<M: RawMachine, P: Payload>(
        &self,
        engine: &Engine<M, P>,
        from: Option<NodeId>,
        applied: u64,
    ) -> Option<NodeId> {
        self.trusted_peers(engine.replica())
            .filter(|id| from.is_none_or(|donor| donor == *id))
            .filter(|id| engine.reports.past(applied).any(|(peer, _)| peer == *id))
            .max_by_key(|id| {
                let is_readable = engine
                    .reports
                    .of(*id)
                    .is_some_and(|report| report.exported_version() <= engine.own_version());
                (
                    is_readable,
                    self.members.get(id).map(|member| member.verdict.at),
                )
            })
    }
}

impl<M: RawMachine, P: Payload> Engine<M, P> {
    /// Returns whether a resync can continue with a state in memory that has applied all entries up to this index.
    pub fn can_resync_at(&self, index: u64) -> bool {
        self.is_current() && (self.snapshot_index()..=self.applied()).contains(&index)
    }

    fn snapshot_index(&self) -> u64 {
        self.replica().node().log().snapshot_position().index.get()
    }
}
