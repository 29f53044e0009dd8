//! [`PoisonRecovery`]: takes a cluster past a poison command, that is, a command that panics in `apply`.
//!
//! After a panic, a node rebuilds its state up to the command, and halts apply there. If another member has applied the
//! command, a client may have the response, so the node adopts the state of that member, the donor. If all servers
//! report that they have never applied the command, or an operator requests it, the leader appends [`Entry::Skip`]. The
//! halted nodes find that entry in their logs, and resume.

use alloc::vec::Vec;

use raftbare::replica::Payload;
use raftbare::{LogEntry, LogIndex, LogPosition, NodeId, Term};

use crate::driver::command_at;
use crate::driver::{Fault, Stall};
use crate::engine::Engine;
use crate::raw::RawMachine;
use crate::state::entry::Entry;
use crate::state::replicated::Replicated;
use crate::state::sessions::{ACK_ONLY, FIRST_SEQ};

/// Recovers from commands that panic, for runtimes that catch panics with a [guard](crate::driver::Options::guard).
#[derive(Debug)]
pub struct PoisonRecovery {
    /// The log was scanned for skip entries up to this position.
    scanned_to: LogPosition,
    /// The last log index when this process started. A node applies only entries that it has stored, so no earlier
    /// process has applied a later entry.
    last_index_at_start: u64,
    /// The commands up to `last_index_at_start` that no earlier process has applied either.
    never_applied: Vec<u64>,
    incident: Incident,
}

/// The recovery from the command at which apply is halted.
#[derive(Debug, Default)]
struct Incident {
    index: u64,
    /// The log after the command was searched for a skip entry up to this index.
    searched: u64,
    /// Whether the searched entries include a configuration.
    has_membership_changed: bool,
    /// The term in which this node has proposed to skip the command.
    proposed: Option<Term>,
}

impl PoisonRecovery {
    /// Attaches to an engine that has just started. `panicked` has the indexes of the commands that have crashed
    /// earlier runs of this binary.
    pub fn new<M: RawMachine, P: Payload>(engine: &mut Engine<M, P>, panicked: &[u64]) -> Self {
        engine.driver.allow_rebuilds();
        engine.note_start();
        panicked
            .iter()
            .for_each(|index| engine.driver.halt_before(*index));
        Self {
            scanned_to: LogPosition::ZERO,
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
        self.scan_for_skips(engine);
        let stall = engine.skippable();
        let evidence = stall.filter(|it| self.was_never_applied(engine, *it));
        engine.reports.never_applied = evidence.map_or(0, |it| it.index);
        let Some(stall) = stall else {
            return engine.driver.rebuild(Replicated::blank);
        };
        self.incident.step(engine, stall.index, now_ms);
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
        let mut others = engine.reports.iter();
        let other =
            others.find(|it| it.1.stall == Some(stall) && it.1.never_applied != stall.index);
        other.map(|it| it.0)
    }

    /// Returns whether this node has panicked at a command that none of its processes has ever applied.
    fn was_never_applied<M: RawMachine, P: Payload>(
        &self,
        engine: &Engine<M, P>,
        Stall { index, fault }: Stall,
    ) -> bool {
        fault == Fault::Panicked
            && (index > self.last_index_at_start || self.never_applied.contains(&index))
            && !engine.driver.has_applied(index)
    }

    /// Scans new entries for skips before apply reaches the skipped command, because a fixed binary must not apply that
    /// command either.
    fn scan_for_skips<M: RawMachine, P: Payload>(&mut self, engine: &mut Engine<M, P>) {
        let log = engine.replica().node().log();
        let scanned_to = core::mem::replace(&mut self.scanned_to, log.last_position());
        let start = match log.entries().contains(scanned_to) {
            true => scanned_to.index,
            false => engine.replica().applied(),
        };
        for at in (start.get()..=self.scanned_to.index.get()).skip(1) {
            if let Some(Entry::Skip { index, .. }) = engine.entry_at(at) {
                engine.driver.halt_before(index);
            }
        }
    }
}

impl Incident {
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
        if self.search_skip_entry(engine)
            && let Some(payload) = command_at(engine.replica(), index).map(|it| it.1.clone())
        {
            *self = Self::default();
            engine.driver.resume().skip(index, payload.as_ref());
            engine.driver.save_soon();
        } else if engine.is_leader() && self.proposed != Some(term) && self.may_skip(engine) {
            let time_ms = engine.time_ms(now_ms);
            let ticket = Entry::Skip { time_ms, index }.propose(engine.replica_mut());
            self.proposed = ticket.map(|_| term);
        }
    }

    /// Searches the newly committed entries for the entry that skips the command. Returns whether it was found.
    fn search_skip_entry<M: RawMachine, P: Payload>(&mut self, engine: &Engine<M, P>) -> bool {
        let entries = engine.replica().node().log().entries();
        while self.searched < engine.replica().applied().get() {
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

    fn may_skip<M: RawMachine, P: Payload>(&self, engine: &Engine<M, P>) -> bool {
        let (own, node) = (engine.report(), engine.replica().node());
        let reports = || engine.reports.iter().map(|it| it.1).chain([&own]);
        let has_all = engine.has_all_reports();
        if reports().any(|it| it.skip_request == self.index) {
            return (has_all || engine.reports.has_waited())
                && reports().all(|it| it.applied < self.index)
                && !engine.skip_drops_later_writes();
        }
        // Only a server that has applied a command can have acknowledged it. A former member does not report.
        let has_whole_log = self.searched == node.log().last_position().index.get();
        has_whole_log
            && !self.has_membership_changed
            && has_all
            && reports().all(|it| it.never_applied == self.index)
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
        let writes = |index| match self.entry_at(index)? {
            Entry::Write {
                session,
                seq,
                first_unacked,
                ..
            } if seq != ACK_ONLY => Some((session, seq, first_unacked)),
            _ => None,
        };
        let start = self.stall().map_or(u64::MAX, |it| it.index);
        let last = self.replica().node().log().last_position().index.get();
        let Some((session, seq, _)) = writes(start) else {
            return false;
        };
        let mut later = (start..=last).filter_map(writes);
        self.replicated()
            .sessions()
            .first_unacked(session)
            .is_none()
            && later
                .find(|it| it.0 == session && it.1 != seq)
                .is_some_and(|it| it.2 > FIRST_SEQ)
    }

    /// Asks the leader to skip the command at this index. Returns `false`, and does nothing, unless this node is halted
    /// at that command.
    pub fn request_skip(&mut self, index: u64) -> bool {
        let is_halted = self.skippable().is_some_and(|it| it.index == index);
        if is_halted {
            self.reports.skip_request = index;
        }
        is_halted
    }

    /// Returns the donors: the members whose state this node can adopt to resume apply.
    pub fn donors(&self) -> impl Iterator<Item = NodeId> {
        let stall = self.stall().filter(|it| {
            matches!(
                it.fault,
                Fault::Panicked | Fault::NotSkipped(_) | Fault::Newer(_)
            )
        });
        let past = self.reports.past(stall.map_or(u64::MAX, |it| it.index));
        past.filter(|it| it.1.exported_version() <= self.own_version())
            .map(|it| it.0)
    }

    /// Returns whether this node can [adopt](Self::adopt) a state with all entries up to this index.
    pub fn can_adopt(&self, index: u64) -> bool {
        let start = self.replica().node().log().snapshot_position().index.get();
        let is_in_log = (start..=self.replica().applied().get()).contains(&index);
        is_in_log
            && self
                .stall()
                .is_some_and(|it| it.index <= index && !self.is_skipped_after(it.index, index))
    }

    /// Returns whether an entry after `index` skips this command. A donor that has not reached that entry may have applied
    /// the command with a corrected binary, and will then need this node's state.
    fn is_skipped_after(&self, command: u64, index: u64) -> bool {
        let last = self.replica().node().log().last_position().index.get();
        (index..=last).skip(1).any(
            |at| matches!(self.entry_at(at), Some(Entry::Skip { index, .. }) if index == command),
        )
    }

    /// Continues with the state of a [donor](Self::donors). Returns the old state.
    pub fn adopt(&mut self, index: u64, state: Replicated<M>) -> Replicated<M> {
        self.driver.force_snapshot();
        self.driver.adopt(index, state)
    }
}
