//! [`Applier`]: applies committed commands to the state, and catches up from the log after it has fallen behind.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use raftbare::replica::{Payload, Replica, Snapshot, Ticket};
use raftbare::{LogIndex, LogPosition};

use super::fault::{Fault, Stall};
use super::options::Guard;
use super::{Event, ReplicatedState};

/// The state, and how far it has applied the log.
#[derive(Debug)]
pub(super) struct Applier<S> {
    pub(super) state: S,
    loading: Loading,
    /// Whether the replica has delivered entries that the state has not applied. [`Self::catch_up`] reads those entries
    /// from the log.
    is_behind: bool,
    /// The last applied index. Exact only while `is_behind`. For a database, it can be beyond the end of the log.
    last_applied: u64,
    is_paused: bool,
    /// Whether a pause is the only reason for `is_behind`.
    is_only_paused: bool,
    /// The tickets of this node's proposals that are committed but not applied, in log order.
    tickets: VecDeque<Ticket>,
    /// The highest index of an [`Event::Applied`]. Never decreases, so a rebuild does not report commands twice.
    last_reported: u64,
    /// Where and why apply is halted.
    pub(super) stall: Option<Stall>,
    /// The commands that are known to fail. Apply halts before such a command instead of retrying it.
    pub(super) known_failures: Vec<Stall>,
    guard: Option<Guard>,
    /// Whether a poisoned state is rebuilt. Otherwise apply only halts.
    pub(super) can_rebuild: bool,
}

/// The progress of replacing the state with a snapshot.
#[derive(Debug, PartialEq, Eq)]
enum Loading {
    None,
    /// A command has failed halfway, so the state must be rebuilt.
    Poisoned,
    /// The snapshot must be loaded, and no job has started yet.
    Wanted(Snapshot),
    Begun(Snapshot),
}

impl<S: ReplicatedState> Applier<S> {
    /// Wraps a state that has applied all entries up to this index.
    pub(super) fn new(state: S, last_applied: u64, guard: Option<Guard>) -> Self {
        Self {
            state,
            loading: Loading::None,
            is_behind: false,
            last_applied,
            is_paused: false,
            is_only_paused: false,
            tickets: VecDeque::new(),
            last_reported: last_applied,
            stall: None,
            known_failures: Vec::new(),
            guard,
            can_rebuild: false,
        }
    }

    /// Returns whether all delivered commands are applied.
    pub(super) fn is_current(&self) -> bool {
        !self.is_behind
    }

    pub(super) fn is_current_or_paused(&self) -> bool {
        !self.is_behind || self.is_only_paused
    }

    pub(super) fn fall_behind(&mut self) {
        (self.is_behind, self.is_only_paused) = (true, false);
    }

    pub(super) fn set_paused<P: Payload>(&mut self, is_paused: bool, replica: &Replica<P>) {
        self.is_paused = is_paused;
        if is_paused && !self.is_behind {
            self.last_applied = replica.state_index().get();
            (self.is_behind, self.is_only_paused) = (true, true);
        }
    }

    /// Gives up the state, so that it is rebuilt from the snapshot and the log.
    pub(super) fn poison(&mut self) {
        self.fall_behind();
        (self.loading, self.last_applied) = (Loading::Poisoned, 0);
    }

    pub(super) fn is_poisoned(&self) -> bool {
        matches!(self.loading, Loading::Poisoned)
    }

    /// Returns whether the state lacks commands that it had before.
    pub(super) fn is_rebuilding(&self) -> bool {
        self.is_poisoned() || self.last_applied < self.last_reported
    }

    /// Returns whether this process has applied the command at this index, or a later one.
    pub(super) fn has_applied(&self, index: u64) -> bool {
        index <= self.last_reported
    }

    /// Returns whether [`catch_up`](Self::catch_up) has work.
    pub(super) fn can_catch_up<P: Payload>(&self, replica: &Replica<P>) -> bool {
        let is_ready = matches!(self.loading, Loading::None) && self.stall.is_none();
        self.is_behind
            && is_ready
            && !self.is_paused
            && self.last_applied <= replica.delivered_index().get()
    }

    /// Returns the last applied index.
    pub(super) fn applied<P: Payload>(&self, replica: &Replica<P>) -> u64 {
        match self.is_behind {
            true => self.last_applied,
            false => replica.delivered_index().get(),
        }
    }

    /// Schedules a snapshot to replace the state. The replica already counts the snapshot as applied.
    pub(super) fn schedule_load(&mut self, snapshot: Snapshot) {
        self.fall_behind();
        // A database can already be past the snapshot.
        if self.last_applied < snapshot.position().index.get() {
            self.loading = Loading::Wanted(snapshot);
        }
    }

    /// Returns the snapshot to load, only once.
    #[inline]
    pub(super) fn begin_load(&mut self) -> Option<Snapshot> {
        let Loading::Wanted(snapshot) = &self.loading else {
            return None;
        };
        let snapshot = snapshot.clone();
        self.loading = Loading::Begun(snapshot.clone());
        Some(snapshot)
    }

    /// Returns whether this snapshot is being loaded, and no newer snapshot has superseded it.
    pub(super) fn awaits(&self, snapshot: &Snapshot) -> bool {
        matches!(&self.loading, Loading::Begun(wanted) if wanted == snapshot)
    }

    /// Records that the state was replaced with the state at `index`, or why that has failed.
    pub(super) fn end_load(&mut self, index: u64, result: Result<(), Fault>) {
        self.loading = Loading::None;
        self.stall = result.err().map(|fault| Stall { index, fault });
        if result.is_ok() {
            self.last_applied = index;
        }
    }

    /// Applies a command that the replica has delivered, unless the state is behind.
    pub(super) fn on_committed<P: Payload>(
        &mut self,
        position: LogPosition,
        payload: &P,
        ticket: Option<Ticket>,
        emit: &mut impl FnMut(Event<'_, S, P>),
    ) {
        if let Some(ticket) = ticket {
            self.tickets.push_back(ticket);
        }
        if !self.is_behind {
            self.apply(position, payload, emit);
        }
    }

    /// Applies up to `max` of the entries that the state has missed.
    #[inline]
    pub(super) fn catch_up<P: Payload>(
        &mut self,
        replica: &Replica<P>,
        max: usize,
        emit: &mut impl FnMut(Event<'_, S, P>),
    ) {
        if !self.is_behind && self.tickets.is_empty() {
            return;
        }
        // If the log starts after the state, the replica is about to request a snapshot load.
        let has_entries = self.last_applied >= replica.node().log().snapshot_position().index.get();
        for _ in 0..max {
            if !(has_entries && self.can_catch_up(replica)) {
                break;
            }
            let next = self.last_applied.saturating_add(1);
            match command_at(replica, next) {
                _ if next > replica.delivered_index().get() => self.is_behind = false,
                Some((position, payload)) => self.apply(position, payload, emit),
                None => self.last_applied = next,
            }
        }
        self.drop_tickets(emit);
    }

    /// Returns whether [`apply_ahead`](Self::apply_ahead) must wait, because of a pause, a commit, or data that the store has.
    pub(super) fn must_wait_to_apply_ahead<P: Payload>(&self, replica: &Replica<P>) -> bool {
        let state_index = match self.is_behind {
            true => self.last_applied,
            false => replica.state_index().get(),
        };
        self.is_paused || self.state.needs_commit() || state_index < replica.delivered_index().get()
    }

    /// Applies a committed entry that the replica has not delivered. The state must have all earlier commands. Returns `false`
    /// if apply halts or the state is poisoned.
    pub(super) fn apply_ahead(&mut self, index: u64, command: Option<&[u8]>) -> bool {
        self.fall_behind();
        self.last_applied = index.saturating_sub(1);
        let is_applied = command.is_none_or(|it| self.try_apply(index, it).is_some());
        if is_applied {
            self.last_applied = index;
        }
        is_applied
    }

    /// Reports an unknown outcome for the proposals that a snapshot has covered.
    fn drop_tickets<P>(&mut self, emit: &mut impl FnMut(Event<'_, S, P>)) {
        while let Some(&ticket) = self.tickets.front()
            && ticket.position().index.get() <= self.last_applied
        {
            self.tickets.pop_front();
            emit(Event::Unknown(ticket));
        }
    }

    fn apply<P: Payload>(
        &mut self,
        position: LogPosition,
        payload: &P,
        emit: &mut impl FnMut(Event<'_, S, P>),
    ) {
        let index = position.index.get();
        self.last_applied = index.saturating_sub(1);
        self.drop_tickets(emit);
        if self.state.needs_commit() {
            self.is_only_paused = self.is_current_or_paused();
            self.is_behind = true;
            return;
        }
        let Some(outcome) = self.try_apply(index, payload.as_ref()) else {
            return self.fall_behind();
        };
        self.last_applied = index;
        if index > self.last_reported {
            self.last_reported = index;
            let is_own = self
                .tickets
                .front()
                .is_some_and(|it| it.position() == position);
            emit(Event::Applied {
                position,
                ticket: is_own.then(|| self.tickets.pop_front()).flatten(),
                outcome,
                state: &self.state,
            });
        }
    }

    /// Applies a command under the guard. Returns `None` if apply halts or the state is poisoned.
    fn try_apply(&mut self, index: u64, command: &[u8]) -> Option<S::Outcome> {
        let failure = self.known_failures.iter().find(|it| it.index == index);
        if failure.is_some() && !self.state.skips(index) {
            self.stall = failure.copied();
            return None;
        }
        let mut result = Err(Fault::Panicked);
        let mut apply = || result = self.state.apply(index, command).map_err(Into::into);
        self.guard.unwrap_or(|_, apply| apply())(index, &mut apply);
        match result {
            Ok(outcome) => return Some(outcome),
            Err(fault @ (Fault::Panicked | Fault::Unreadable)) if self.can_rebuild => {
                self.known_failures.push(Stall { index, fault });
                (self.loading, self.last_applied) = (Loading::Poisoned, 0);
            }
            Err(fault) => self.stall = Some(Stall { index, fault }),
        }
        None
    }
}

/// Returns the entry at this index, if it is a command after the snapshot.
pub(crate) fn command_at<P: Payload>(
    replica: &Replica<P>,
    index: u64,
) -> Option<(LogPosition, &P)> {
    let index = LogIndex::new(index);
    let term = replica.node().log().entries().get_term(index)?;
    let position = LogPosition { term, index };
    Some((position, replica.payload(position)?))
}
