//! [`Applier`]: the replicated state of this node, and its place in the log.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use raftbare::replica::{Payload, Replica, Snapshot, Ticket};
use raftbare::{LogIndex, LogPosition};

use super::fault::{Fault, Stall};
use super::options::Guard;
use super::{Event, ReplicatedState};

/// The state of this node.
#[derive(Debug)]
pub(super) struct Applier<S> {
    pub(super) state: S,
    loading: Loading,
    /// The replica has given out entries that the state lacks. They are taken from the log later.
    is_behind: bool,
    /// While the state is behind, the index up to which it has all entries. That of a database can be ahead of the log.
    last_applied: u64,
    is_paused: bool,
    /// The state is behind only because of a pause.
    is_only_paused: bool,
    /// The proposals among the entries that it lacks.
    tickets: VecDeque<Ticket>,
    /// The highest index of an [`Event::Applied`]. A state that is rebuilt does not report commands again.
    last_reported: u64,
    pub(super) stall: Option<Stall>,
    /// The commands that are known to fail. They are not tried again.
    pub(super) known_failures: Vec<Stall>,
    guard: Option<Guard>,
    /// Whether a state that a command has spoiled is rebuilt.
    pub(super) can_rebuild: bool,
}

/// A snapshot that takes the place of the state.
#[derive(Debug, PartialEq, Eq)]
enum Loading {
    None,
    /// A command has failed halfway, so the state must be rebuilt.
    Poisoned,
    /// No job has begun yet.
    Wanted(Snapshot),
    Begun(Snapshot),
}

impl<S: ReplicatedState> Applier<S> {
    /// Takes a state that has all commands up to this index.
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

    /// Returns whether all commands that have come are applied.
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
            self.last_applied = replica.applied().get();
            (self.is_behind, self.is_only_paused) = (true, true);
        }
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
            && self.last_applied <= replica.applied().get()
    }

    /// Returns the index up to which all entries are applied.
    pub(super) fn applied<P: Payload>(&self, replica: &Replica<P>) -> u64 {
        match self.is_behind {
            true => self.last_applied,
            false => replica.applied().get(),
        }
    }

    /// Takes note that a snapshot must take the place of the state. A replica counts it as applied at once.
    pub(super) fn schedule_load(&mut self, snapshot: Snapshot) {
        self.fall_behind();
        // A database can have it already.
        if self.last_applied < snapshot.position().index.get() {
            self.loading = Loading::Wanted(snapshot);
        }
    }

    /// Returns the snapshot to read, once.
    pub(super) fn begin_load(&mut self) -> Option<Snapshot> {
        let Loading::Wanted(snapshot) = &self.loading else {
            return None;
        };
        let snapshot = snapshot.clone();
        self.loading = Loading::Begun(snapshot.clone());
        Some(snapshot)
    }

    /// Returns whether this snapshot is still the one to load.
    pub(super) fn awaits(&self, snapshot: &Snapshot) -> bool {
        matches!(&self.loading, Loading::Begun(wanted) if wanted == snapshot)
    }

    /// Call this when the value was replaced by one with all entries up to this index, or could not be.
    pub(super) fn end_load(&mut self, index: u64, result: Result<(), Fault>) {
        self.loading = Loading::None;
        self.stall = result.err().map(|fault| Stall { index, fault });
        if result.is_ok() {
            self.last_applied = index;
        }
    }

    /// Applies a command, unless the state is behind.
    pub(super) fn on_committed<P: Payload>(
        &mut self,
        position: LogPosition,
        payload: &P,
        ticket: Option<Ticket>,
        emit: &mut impl FnMut(Event<'_, S, P>),
    ) {
        self.tickets.extend(ticket);
        if !self.is_behind {
            self.apply(position, payload, emit);
        }
    }

    /// Applies up to `max` of the entries that the state lacks.
    pub(super) fn catch_up<P: Payload>(
        &mut self,
        replica: &Replica<P>,
        max: usize,
        emit: &mut impl FnMut(Event<'_, S, P>),
    ) {
        // If the log begins later, the order to load its snapshot is on its way.
        let has_entries = self.last_applied >= replica.node().log().snapshot_position().index.get();
        for _ in 0..max {
            if !(has_entries && self.can_catch_up(replica)) {
                break;
            }
            let next = self.last_applied.saturating_add(1);
            match command_at(replica, next) {
                _ if next > replica.applied().get() => self.is_behind = false,
                Some((position, payload)) => self.apply(position, payload, emit),
                None => self.last_applied = next,
            }
        }
        self.drop_tickets(emit);
    }

    /// Ends the proposals that a snapshot has covered.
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

    /// Applies a command. `None`: the state stalls, or is spoiled.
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
