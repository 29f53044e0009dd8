//! [`State`]: the replicated state of this node, and its place in the log.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use raftbare::replica::{Payload, Replica, Snapshot, Ticket};
use raftbare::{LogIndex, LogPosition};

use super::fault::{Fault, Stall};
use super::options::Guard;
use super::{Event, ReplicatedState};

/// The state of this node.
#[derive(Debug)]
pub(super) struct State<S> {
    pub(super) value: S,
    loading: Loading,
    /// The replica has given out entries that the state lacks. They are taken from the log later.
    is_behind: bool,
    /// While the state is behind, the index up to which it has all entries. That of a database can be ahead of the log.
    last: u64,
    is_paused: bool,
    /// The state is behind only because of a pause.
    is_excused: bool,
    /// The proposals among the entries that it lacks.
    tickets: VecDeque<Ticket>,
    /// The highest index of an [`Event::Applied`]. A state that is rebuilt does not report commands again.
    reported: u64,
    pub(super) stall: Option<Stall>,
    /// The commands that are known to fail. They are not tried again.
    pub(super) suspects: Vec<Stall>,
    guard: Option<Guard>,
    /// Whether a state that a command has spoiled is rebuilt.
    pub(super) can_rebuild: bool,
}

/// A snapshot that takes the place of the state.
#[derive(Debug, PartialEq, Eq)]
enum Loading {
    None,
    /// A command has failed halfway, so the state must be rebuilt.
    Spoiled,
    /// No job has begun yet.
    Wanted(Snapshot),
    Begun(Snapshot),
}

impl<S: ReplicatedState> State<S> {
    /// Takes a state that has all commands up to this index.
    pub(super) fn new(value: S, last: u64, guard: Option<Guard>) -> Self {
        Self {
            value,
            loading: Loading::None,
            is_behind: false,
            last,
            is_paused: false,
            is_excused: false,
            tickets: VecDeque::new(),
            reported: last,
            stall: None,
            suspects: Vec::new(),
            guard,
            can_rebuild: false,
        }
    }

    /// Returns whether all commands that have come are applied.
    pub(super) fn is_current(&self) -> bool {
        !self.is_behind
    }

    pub(super) fn keeps_up(&self) -> bool {
        !self.is_behind || self.is_excused
    }

    pub(super) fn fall_behind(&mut self) {
        (self.is_behind, self.is_excused) = (true, false);
    }

    pub(super) fn set_paused<P: Payload>(&mut self, is_paused: bool, replica: &Replica<P>) {
        self.is_paused = is_paused;
        if is_paused && !self.is_behind {
            self.last = replica.applied().get();
            (self.is_behind, self.is_excused) = (true, true);
        }
    }

    pub(super) fn is_poisoned(&self) -> bool {
        matches!(self.loading, Loading::Spoiled)
    }

    /// Returns whether the state lacks commands that it had before.
    pub(super) fn is_rebuilding(&self) -> bool {
        self.is_poisoned() || self.last < self.reported
    }

    /// Returns whether this process has applied the command at this index, or a later one.
    pub(super) fn has_applied(&self, index: u64) -> bool {
        index <= self.reported
    }

    /// Returns whether [`catch_up`](Self::catch_up) has work.
    pub(super) fn can_catch_up<P: Payload>(&self, replica: &Replica<P>) -> bool {
        let is_free = matches!(self.loading, Loading::None) && self.stall.is_none();
        self.is_behind && is_free && !self.is_paused && self.last <= replica.applied().get()
    }

    /// Returns the index up to which all entries are applied.
    pub(super) fn applied<P: Payload>(&self, replica: &Replica<P>) -> u64 {
        match self.is_behind {
            true => self.last,
            false => replica.applied().get(),
        }
    }

    /// Takes note that a snapshot must take the place of the state. A replica counts it as applied at once.
    pub(super) fn replace_by(&mut self, snapshot: Snapshot) {
        self.fall_behind();
        // A database can have it already.
        if self.last < snapshot.position().index.get() {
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
            self.last = index;
        }
    }

    /// Applies a command, unless the state is behind.
    pub(super) fn take<P: Payload>(
        &mut self,
        position: LogPosition,
        payload: &P,
        ticket: Option<Ticket>,
        run: &mut impl FnMut(Event<'_, S, P>),
    ) {
        self.tickets.extend(ticket);
        if !self.is_behind {
            self.apply(position, payload, run);
        }
    }

    /// Applies up to `max` of the entries that the state lacks.
    pub(super) fn catch_up<P: Payload>(
        &mut self,
        replica: &Replica<P>,
        max: usize,
        run: &mut impl FnMut(Event<'_, S, P>),
    ) {
        // If the log begins later, the order to load its snapshot is on its way.
        let has_entries = self.last >= replica.node().log().snapshot_position().index.get();
        for _ in 0..max {
            if !(has_entries && self.can_catch_up(replica)) {
                break;
            }
            let next = self.last.saturating_add(1);
            match command_at(replica, next) {
                _ if next > replica.applied().get() => self.is_behind = false,
                Some((position, payload)) => self.apply(position, payload, run),
                None => self.last = next,
            }
        }
        self.drop_tickets(run);
    }

    /// Ends the proposals that a snapshot has covered.
    fn drop_tickets<P>(&mut self, run: &mut impl FnMut(Event<'_, S, P>)) {
        while let Some(&ticket) = self.tickets.front()
            && ticket.position().index.get() <= self.last
        {
            self.tickets.pop_front();
            run(Event::Unknown(ticket));
        }
    }

    fn apply<P: Payload>(
        &mut self,
        position: LogPosition,
        payload: &P,
        run: &mut impl FnMut(Event<'_, S, P>),
    ) {
        let index = position.index.get();
        self.last = index.saturating_sub(1);
        self.drop_tickets(run);
        let Some(outcome) = self.attempt(index, payload.as_ref()) else {
            return self.fall_behind();
        };
        self.last = index;
        if index > self.reported {
            self.reported = index;
            let is_own = self
                .tickets
                .front()
                .is_some_and(|it| it.position() == position);
            run(Event::Applied {
                position,
                ticket: is_own.then(|| self.tickets.pop_front()).flatten(),
                outcome,
                state: &self.value,
            });
        }
    }

    /// Applies a command. `None`: the state stalls, or is spoiled.
    fn attempt(&mut self, index: u64, command: &[u8]) -> Option<S::Outcome> {
        let suspect = self.suspects.iter().find(|it| it.index == index);
        if suspect.is_some() && !self.value.skips(index) {
            self.stall = suspect.copied();
            return None;
        }
        let mut result = Err(Fault::Panicked);
        let mut apply = || result = self.value.apply(index, command).map_err(Into::into);
        self.guard.unwrap_or(|_, apply| apply())(index, &mut apply);
        match result {
            Ok(outcome) => return Some(outcome),
            Err(fault @ (Fault::Panicked | Fault::Unreadable)) if self.can_rebuild => {
                self.suspects.push(Stall { index, fault });
                (self.loading, self.last) = (Loading::Spoiled, 0);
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
