//! [`PoisonRecovery`]: takes a cluster past a poison command, that is, a command that panics in `apply`.
//!
//! After a panic, a node rebuilds its state up to the command, and halts apply there. It still votes and stores the log. A
//! command that the node cannot decode halts it in the same way. Apply resumes in one of three ways:
//!
//! - You restart the node with a corrected binary, which applies the command.
//! - Another member has applied the command, so a client may have the response. The node that has panicked adopts the state
//!   of that member, the *donor*, unless the consistency check doubts that state.
//! - The leader appends [`Entry::Skip`]. The halted nodes find that entry among their committed entries, and resume without
//!   the command. Its sender gets an error, also for a retry.
//!
//! # When a command is skipped
//!
//! Only a user's command is ever skipped, and only a leader that is itself halted at the command proposes the skip.
//!
//! The skip is **automatic** if all of these hold:
//!
//! - Every server reports that it has panicked at the command, and that none of its processes has ever applied the command.
//!   Witnesses apply nothing, and are not asked. A command that a server cannot decode needs a request.
//! - The leader's whole log is committed, and has no configuration after the command, because a former member does not report.
//!
//! Otherwise an operator can **[request](Engine::request_skip)** the skip. Until the request is
//! [withdrawn](Engine::withdraw_skip), the leader proposes the skip as soon as all of these hold:
//!
//! - All servers have reported, or have had time to in this term.
//! - Each server that reports is halted at the command or before it, or is receiving the leader's snapshot. A low applied
//!   index is not enough: a server that is loading its own snapshot or replaying its log can have acknowledged the command.
//! - The skip [drops no later writes](Engine::skip_drops_later_writes) of the same session.
//!
//! # Whether an acknowledged write can be lost
//!
//! **A requested skip can lose one:** the skipped command. An earlier process can have acknowledged it, or a server that is down.
//!
//! **An automatic skip cannot,** because only a server that has applied a command can have acknowledged it. A server that is
//! down, or that [may have applied](PoisonRecovery::with_never_applied) the command before a restart, prevents an automatic
//! skip.
//!
//! A server can restart with a corrected binary after its report, and apply the command while the skip is in flight. That
//! acknowledges nothing: a follower gives a remote client only the leader's result, and the command is older than all local
//! callers of the new process. Any node that has applied a skipped command halts at the skip entry with [`Fault::NotSkipped`],
//! and adopts the state of a donor.
//!
//! # Special cases
//!
//! - A node keeps its own state, and reports `keeps_state`, if the donor is the only other server or is known to differ from the
//!   node. Either state can be wrong then.
//! - If `wake` panics on all members, only a corrected binary helps.
//! - A node that cannot decode a command stops instead of halting if it is the only member.
//! - With `panic = "abort"`, a second poison command that is in the log at the restart needs a request or a corrected binary.

use alloc::vec::Vec;

use raftbare::replica::Payload;
use raftbare::{LogEntry, LogIndex, NodeId, Term};

use super::skip_entries::SkipEntries;
use crate::driver::command_at;
use crate::driver::{Fault, ReplicatedState as _, Stall};
use crate::engine::Engine;
use crate::engine::reports::Report;
use crate::raw::RawMachine;
use crate::state::entry::Entry;
use crate::state::replicated::Replicated;
use crate::state::sessions::{ACK_ONLY, FIRST_SEQ};

/// Recovers from commands that panic, for runtimes that catch panics with a [guard](crate::driver::Options::guard).
#[derive(Debug)]
pub struct PoisonRecovery {
    skip_entries: SkipEntries,
    /// The last log index when this process started. A node responds only to commands that it has stored, so no earlier
    /// process has acknowledged a later entry.
    last_index_at_start: u64,
    /// The commands up to `last_index_at_start` that no earlier process has applied either.
    never_applied: Vec<u64>,
    incident: Incident,
}

/// The recovery from the command at which apply is halted.
///
/// | State | Fields | Next state |
/// |---|---|---|
/// | none | `index` is 0 | searching, when apply halts at a command |
/// | searching | `is_proposed` is not set | proposed, when this node leads and [may skip](Self::may_skip) |
/// | proposed | `is_proposed` is set | searching, in the next term, because the entry can be lost |
///
/// A committed skip entry ends the incident in both of the last two states, and a halt at another command begins a new
/// incident. If apply resumes with a donor's state, the fields stay, so they count only while apply is halted at `index`.
///
/// Invariants: `searched` is at least `index`, and the other fields have their defaults while `index` is 0.
#[derive(Debug, Default)]
struct Incident {
    /// The log index of the command.
    index: u64,
    /// The committed entries after the command were searched for a skip entry up to this index.
    searched: u64,
    /// Whether the searched entries include a configuration.
    has_membership_changed: bool,
    /// The term of the last step.
    term: Option<Term>,
    /// Whether this node has proposed in that term to skip the command.
    is_proposed: bool,
}

/// The header of a write in the log.
struct WriteHeader {
    session: u64,
    seq: u64,
    first_unacked: u64,
}

impl PoisonRecovery {
    /// Attaches to an engine that has just started. `panicked` has the indexes of the commands that have crashed
    /// earlier runs of this binary.
    pub fn new<M: RawMachine, P: Payload>(engine: &mut Engine<M, P>, panicked: &[u64]) -> Self {
        engine.driver.allow_rebuilds();
        engine.note_start();
        for &index in panicked {
            engine.driver.halt_before(index);
        }
        Self {
            skip_entries: SkipEntries::new(),
            last_index_at_start: engine.replica().node().log().last_position().index.get(),
            never_applied: Vec::new(),
            incident: Incident::default(),
        }
    }

    /// Sets the indexes of the commands that have crashed the process that received them, and that this node has not
    /// tried since.
    ///
    /// Other commands that were in the log at the start may have been acknowledged, so only an operator can skip them.
    #[must_use]
    pub fn with_never_applied(self, never_applied: Vec<u64>) -> Self {
        Self {
            never_applied,
            ..self
        }
    }

    /// Advances the recovery. Call this before each turn. If a rebuild begins, returns the poisoned state.
    pub fn step<M: RawMachine + Default, P: Payload>(
        &mut self,
        engine: &mut Engine<M, P>,
        now_ms: u64,
    ) -> Option<Replicated<M>> {
        self.skip_entries.follow_log(engine);
        let stall = engine.skippable();
        let evidence = stall.filter(|it| self.was_never_applied(engine, *it));
        engine.reports.never_applied = evidence.map_or(0, |it| it.index);
        let Some(stall) = stall else {
            // A panic first only poisons the state. Apply halts when the rebuild has reached the command again.
            return engine.driver.rebuild(Replicated::blank);
        };
        self.incident.step(engine, stall.index, now_ms);
        self.incident.debug_assert_invariants();
        None
    }

    /// Returns a node that prevents an automatic skip, because it cannot rule out that the command was acknowledged.
    pub fn skip_blocker<M: RawMachine, P: Payload>(&self, engine: &Engine<M, P>) -> Option<NodeId> {
        let stall = engine
            .skippable()
            .filter(|it| it.fault == Fault::Panicked)?;
        let has_new_members =
            self.incident.index == stall.index && self.incident.has_membership_changed;
        if has_new_members || !self.was_never_applied(engine, stall) {
            return Some(engine.replica().node().id());
        }
        let (blocker, _) = engine.reports.iter().find(|(_, report)| {
            report.stall == Some(stall) && report.never_applied != stall.index
        })?;
        Some(blocker)
    }

    /// Returns whether this node has panicked at a command that none of its processes has ever applied.
    ///
    /// A panic alone does not show that: a new binary can panic while it replays a command that the old binary has applied.
    fn was_never_applied<M: RawMachine, P: Payload>(
        &self,
        engine: &Engine<M, P>,
        Stall { index, fault }: Stall,
    ) -> bool {
        fault == Fault::Panicked
            && (index > self.last_index_at_start || self.never_applied.contains(&index))
            && !engine.driver.has_applied(index)
    }
}

impl Incident {
    fn debug_assert_invariants(&self) {
        debug_assert!(self.searched >= self.index);
        debug_assert!(
            self.index != 0
                || (self.searched == 0 && !self.has_membership_changed && !self.is_proposed)
        );
    }

    /// Skips the command at `index` if the log says so, or else proposes that if it is allowed.
    fn step<M: RawMachine, P: Payload>(
        &mut self,
        engine: &mut Engine<M, P>,
        index: u64,
        now_ms: u64,
    ) {
        let term = engine.replica().node().current_term();
        if self.index != index {
            *self = Self {
                index,
                searched: index,
                ..Self::default()
            };
        }
        if self.term.replace(term) != Some(term) {
            self.is_proposed = false;
            // A member that was silent before an election can be one of its voters.
            engine.reports.restart_polling();
        }
        let has_skip_entry = self.search_skip_entry(engine);
        if has_skip_entry && let Some((_, payload)) = command_at(engine.replica(), index) {
            let payload = payload.clone();
            *self = Self::default();
            let state = engine.driver.resume();
            state.skip(index, payload.as_ref());
            // After this snapshot, a restart no longer replays the command.
            engine.driver.save_soon();
        } else if engine.is_leader() && !self.is_proposed && self.may_skip(engine) {
            let time_ms = engine.time_ms(now_ms);
            let ticket = Entry::Skip { time_ms, index }.propose(engine.replica_mut());
            self.is_proposed = ticket.is_some();
        }
    }

    /// Searches the newly committed entries for the entry that skips the command. Returns whether it was found.
    fn search_skip_entry<M: RawMachine, P: Payload>(&mut self, engine: &Engine<M, P>) -> bool {
        let entries = engine.replica().node().log().entries();
        while self.searched < engine.replica().delivered_index().get() {
            self.searched = self.searched.saturating_add(1);
            if let Some(Entry::Skip { index, .. }) = engine.entry_at(self.searched)
                && index == self.index
            {
                return true;
            }
            let entry = entries.get_entry(LogIndex::new(self.searched));
            self.has_membership_changed |= matches!(entry, Some(LogEntry::ClusterConfig(_)));
        }
        false
    }

    /// Returns whether this leader may propose the skip. The module documentation has the conditions.
    fn may_skip<M: RawMachine, P: Payload>(&self, engine: &Engine<M, P>) -> bool {
        let own_report = engine.report();
        let reports = || {
            let others = engine.reports.iter().map(|(_, report)| report);
            others.chain([&own_report])
        };
        let has_all_reports = engine.has_all_reports();
        let is_requested = reports().any(|it| it.skip_request == self.index);
        if is_requested {
            // The operator accepts the loss of this command, but not of others. A member that has applied it is a donor.
            return (has_all_reports || engine.reports.has_waited())
                && own_report.applied < self.index
                && engine
                    .reports
                    .iter()
                    .all(|(id, it)| self.lacks_command(engine, id, it))
                && !engine.skip_drops_later_writes();
        }
        // Only a server that has applied a command can have acknowledged it. A former member does not report, so the
        // membership must not have changed anywhere in the rest of the log.
        let last_index = engine.replica().node().log().last_position().index.get();
        self.searched == last_index
            && !self.has_membership_changed
            && has_all_reports
            && reports().all(|it| it.never_applied == self.index)
    }

    /// Returns whether a member's state lacks the command, and will not regain it from that member's own store.
    fn lacks_command<M: RawMachine, P: Payload>(
        &self,
        engine: &Engine<M, P>,
        id: NodeId,
        report: &Report,
    ) -> bool {
        // A replay also halts at a command that is skipped already, but only until it has found the skip entry.
        let is_lasting = |it: Stall| it.index <= self.index && !engine.replicated().skips(it.index);
        // The log of such a member ends before this leader's snapshot, and therefore before the command.
        let needs_snapshot = engine.replica().snapshot_progress(id).is_some();
        report.applied < self.index && (report.stall.is_some_and(is_lasting) || needs_snapshot)
    }
}

impl<M: RawMachine, P: Payload> Engine<M, P> {
    /// Makes apply halt before it reaches `index`, whether through a command or through the stored snapshot. Call this
    /// at startup, in a runtime without [`PoisonRecovery`] whose last run has crashed there. A later snapshot from the
    /// leader resumes apply.
    ///
    /// Returns the index of that command or snapshot.
    pub fn halt_before(&mut self, index: u64) -> u64 {
        let start = self.replica().node().log().snapshot_position().index.get();
        // Other entries do not change the state.
        let command = (start..=index).rfind(|it| command_at(self.replica(), *it).is_some());
        let last = self.replica().node().log().last_position().index.get();
        let index = if index > last {
            index
        } else {
            command.unwrap_or(start)
        };
        self.driver.halt_before(index);
        index
    }

    /// Returns where apply is halted, if that entry is a user's command. No other entry is ever skipped.
    fn skippable(&self) -> Option<Stall> {
        let stall = self
            .stall()
            .filter(|it| matches!(it.fault, Fault::Panicked | Fault::Unreadable))?;
        matches!(self.entry_at(stall.index)?, Entry::Write { .. }).then_some(stall)
    }

    /// Returns the session ID and the bytes of the command at which apply is halted.
    pub fn stalled_command(&self) -> Option<(u64, &[u8])> {
        match self.entry_at(self.stall()?.index)? {
            Entry::Write {
                session, command, ..
            } => Some((session, command)),
            _ => None,
        }
    }

    /// Returns whether skipping the command at which apply is halted would also drop later writes of its session.
    ///
    /// The first write of a sender opens its session. If that write is skipped, a later write that acknowledges it is
    /// treated as a write of an expired session.
    pub fn skip_drops_later_writes(&self) -> bool {
        let write_at = |index| match self.entry_at(index)? {
            Entry::Write {
                session,
                seq,
                first_unacked,
                ..
            } if seq != ACK_ONLY => Some(WriteHeader {
                session,
                seq,
                first_unacked,
            }),
            _ => None,
        };
        let start = self.stall().map_or(u64::MAX, |it| it.index);
        let last = self.replica().node().log().last_position().index.get();
        let Some(halted) = write_at(start) else {
            return false;
        };
        let sessions = self.replicated().sessions();
        if sessions.first_unacked(halted.session).is_some() {
            // The session is already open.
            return false;
        }
        let next_write = (start..=last)
            .filter_map(write_at)
            .find(|it| it.session == halted.session && it.seq != halted.seq);
        next_write.is_some_and(|it| it.first_unacked > FIRST_SEQ)
    }

    /// Asks the leader to skip the command at this index. Returns `false`, and does nothing, unless this node is halted
    /// at that command.
    ///
    /// **The command is lost even if it was acknowledged.** So [withdraw](Self::withdraw_skip) the request when its caller
    /// stops waiting: otherwise it takes effect whenever the members that have applied the command are down.
    pub fn request_skip(&mut self, index: u64) -> bool {
        let is_halted = self.skippable().is_some_and(|it| it.index == index);
        if is_halted {
            let reports = &mut self.reports;
            if reports.skip_request != index {
                (reports.skip_request, reports.skip_callers) = (index, 0);
            }
            reports.skip_callers = reports.skip_callers.saturating_add(1);
        }
        is_halted
    }

    /// Ends one successful call of [`request_skip`](Self::request_skip). A skip that the leader proposes before it learns
    /// of this can still be committed.
    pub fn withdraw_skip(&mut self, index: u64) {
        if self.reports.skip_request != index {
            return;
        }
        self.reports.skip_callers = self.reports.skip_callers.saturating_sub(1);
        if self.reports.skip_callers == 0 {
            self.reports.skip_request = 0;
            // The leader acts on the last report that it has.
            self.report_to_all(false);
        }
    }

    /// Returns the donors: the members whose state this node can adopt to resume apply.
    pub fn donors(&self) -> impl Iterator<Item = NodeId> {
        let stall = self.stall().filter(|stall| {
            matches!(
                stall.fault,
                Fault::Panicked | Fault::NotSkipped(_) | Fault::Newer(_)
            )
        });
        let past = self.reports.past(stall.map_or(u64::MAX, |it| it.index));
        past.filter(|(_, report)| report.exported_version() <= self.own_version())
            .map(|(id, _)| id)
    }

    /// Returns whether this node can [adopt](Self::adopt) a state with all entries up to this index.
    pub fn can_adopt(&self, index: u64) -> bool {
        let start = self.replica().node().log().snapshot_position().index.get();
        let is_in_log = (start..=self.replica().delivered_index().get()).contains(&index);
        is_in_log
            && self
                .stall()
                .is_some_and(|it| it.index <= index && !self.is_skipped_after(it.index, index))
    }

    /// Returns whether an entry after `index` skips this command. A donor that has not reached that entry may have applied
    /// the command with a corrected binary, and will then need this node's state. If this node adopted the donor's state,
    /// no state without the command might be left, and all nodes would halt for good.
    fn is_skipped_after(&self, command: u64, index: u64) -> bool {
        let last = self.replica().node().log().last_position().index.get();
        (index..=last).skip(1).any(
            |at| matches!(self.entry_at(at), Some(Entry::Skip { index, .. }) if index == command),
        )
    }

    /// Continues with the state of a [donor](Self::donors). Returns the old state.
    pub fn adopt(&mut self, index: u64, state: Replicated<M>) -> Replicated<M> {
        // Until a snapshot has the new state, a restart would halt at the command again.
        self.driver.force_snapshot();
        self.driver.adopt(index, state)
    }
}
