//! [`AdmissionControl`]: keeps commands out of the log that would fill the flash or the heap, that panic, or after
//! which the state could not be decoded.
//!
//! The leader finds that out in a dry run, on a copy of the state.
//! The dry run comes after the entries in flight, and costs one copy for each write. A rejection needs no log entry, so it
//! also works while a board is off, and between versions whose states differ in size.
//!
//! A snapshot also has a session for each recent boot, with the session's last answer. A growing state leaves room for all
//! sessions with short answers. The leader refuses a write whose answer has no room, unless it shortens the state or the
//! snapshot, so the log keeps its room for deletions. It must not acknowledge old answers instead: that counts as a use of their
//! sessions, so the table could evict a session whose write is still being retried.

use alloc::vec::Vec;
use core::cmp::Ordering;

use raftbare::replica::Replica;
use raftbare_service::driver::ReplicatedState;
use raftbare_service::engine::{Admission, Error, Proposal, Rejection, Replicated};
use raftbare_service::{FormatError, StateMachine};

use super::config::MAX_SESSIONS;
use super::panics::with_note;
use super::status::Usage;
use crate::board::{Board, now_ms};
use crate::link::MAX_ADDRESS;
use crate::note::{Command, Note};

/// An entry of the log.
pub(super) type Payload = Vec<u8>;

/// With fewer free bytes in the heap, a node rejects calls.
pub(super) const HEAP_RESERVE: usize = 4096;

/// Heap bytes that are set aside for queued frames and requests.
const FRAMES: usize = 2048;

/// Maximum heap bytes that the payload of an entry takes.
const ENTRY: usize = 96;

/// The most bytes that a `Presence` takes in a snapshot: a bit set, a length, and a node ID with a time for each board.
const MAX_PRESENCE: usize = 3 + 1 + MAX_ADDRESS as usize * (1 + 10);

/// The most bytes that a session without an answer takes in a snapshot.
const BARE_SESSION: usize = 20;

/// The bytes of a snapshot that a growing state leaves free for the records of later membership changes.
const MEMBERSHIP_RESERVE: usize = 128;

/// The bytes of a snapshot that a growing state leaves free for the answers of later writes.
const ANSWER_RESERVE: usize = 128;

/// A poison command is rejected for this long after the restart. With a later state, it may be harmless.
const BAN_MS: u64 = 60_000;

/// The most bytes of a state, and of a whole snapshot, that a store can hold.
#[derive(Clone, Copy)]
pub(super) struct Capacity {
    pub(super) state: usize,
    pub(super) snapshot: usize,
}

/// Whether an estimate of the heap includes the reserve for [`fragmentation`].
#[derive(Clone, Copy)]
enum Holes {
    Reserved,
    /// Only for an update of the presence, which a full state must not prevent.
    Ignored,
}

pub(super) struct AdmissionControl<'a, B> {
    board: &'a B,
    capacity: Capacity,
    /// The size of the [spare heap](Board::spare_heap_free).
    spare: usize,
    /// Number of log entries that triggers compaction.
    snapshot_after: usize,
    /// The index of the entry or snapshot at which the board has panicked. Until the state is past that index, there
    /// are no copies and no dry runs: another panic would overwrite the note.
    pub(super) poison_index: Option<u64>,
    /// The poison command in whose dry run the board has panicked. It is rejected until `ban_end_ms`.
    pub(super) poison_command: Option<Command>,
    ban_end_ms: u64,
    /// A longer state is not copied, because a copy has crashed the board. Commands are then admitted without a dry
    /// run, so that a command can still shrink the state.
    pub(super) max_copy: usize,
    /// Whether writes and measurements wait until the flash has written a snapshot, because the heap has no room for their
    /// copies. That protects a state above the limit, such as one that an earlier firmware has stored.
    ///
    /// A pause does not replace the limit: a forwarded write is dropped, and if its retry is refused, its outcome is unknown.
    pub(super) is_paused: bool,
    /// Whether a watcher keeps a second copy of the state in the heap.
    pub(super) is_watched: bool,
    /// Whether other commands must leave room in the snapshot for a presence.
    pub(super) tracks_presence: bool,
    /// This node's last update of the presence. Empty before the first.
    pub(super) presence_update: Vec<u8>,
}

impl<'a, B: Board> AdmissionControl<'a, B> {
    pub(super) fn new(board: &'a B, capacity: Capacity, spare: usize, snapshot_after: u64) -> Self {
        Self {
            board,
            capacity,
            spare,
            snapshot_after: snapshot_after as usize,
            poison_index: None,
            poison_command: None,
            ban_end_ms: now_ms() + BAN_MS,
            max_copy: usize::MAX,
            is_paused: false,
            is_watched: false,
            tracks_presence: false,
            presence_update: Vec::new(),
        }
    }

    /// Returns the free bytes of the heap and the spare heap.
    fn free(&self) -> usize {
        let spare = self.board.spare_heap_free();
        self.board.heap_free().saturating_add(spare)
    }

    /// Returns whether the spare heap makes a reserve for fragmentation unnecessary.
    ///
    /// Small allocations fit into the holes of the heap, so the spare heap stays in one piece. It must hold the snapshots of
    /// the flash and of a dry run, and one more as a margin.
    fn has_spare_for(&self, snapshot: usize) -> bool {
        self.spare >= 3 * snapshot
    }

    pub(super) fn is_banned(&self, command: &[u8]) -> bool {
        self.poison_command.as_deref() == Some(command) && now_ms() < self.ban_end_ms
    }

    /// Returns the bytes by which later boots and membership changes may lengthen a snapshot of this state.
    fn reserve<M: StateMachine>(&self, state: &Replicated<M>) -> usize {
        (later_sessions_len(state) + MEMBERSHIP_RESERVE).min(self.capacity.snapshot / 2)
    }

    /// Returns whether there is room for the answer of a write that takes a snapshot from `before` to `after` bytes.
    ///
    /// Only a full table evicts a session. So a long answer leaves room for the sessions that will evict it.
    fn answer_fits<M: StateMachine>(
        &self,
        state: &Replicated<M>,
        [before, after]: [usize; 2],
    ) -> bool {
        let is_long = after > before + BARE_SESSION;
        let reserve = usize::from(is_long) * later_sessions_len(state);
        after < before || after + reserve.min(self.capacity.snapshot / 2) <= self.capacity.snapshot
    }

    /// Copies a state through a snapshot. Returns `None` if no copy may be tried.
    fn copy<M: StateMachine>(
        &self,
        state: &Replicated<M>,
    ) -> Option<Result<Replicated<M>, FormatError>> {
        let len = self.poison_index.is_none().then(|| state.state_len());
        let len = len.filter(|&len| len <= self.max_copy)?;
        Some(with_note::<B, _>(&Note::copy(len), || state.duplicate()).ok_or(FormatError))
    }

    /// Returns whether the heap has room for a dry run while the flash writes a snapshot of this state.
    ///
    /// Fails if that snapshot could not be decoded. No dry run prevents that for the initial state, or after a timer.
    pub(super) fn can_copy_while_saving<M: StateMachine>(
        &self,
        state: &Replicated<M>,
    ) -> Result<bool, FormatError> {
        let snapshot = head_len(state) + state.state_len();
        let _copy = self.copy(state).transpose()?;
        let free = match self.has_spare_for(snapshot) {
            true => self.free(),
            false => self.board.heap_free(),
        };
        Ok(free >= 2 * snapshot + fragmentation(snapshot))
    }

    /// Measures a state. Only a copy can show how much of the heap it takes, so this fails if the copy fails.
    pub(super) fn measure<M: StateMachine>(
        &self,
        state: &Replicated<M>,
        replica: &Replica<Payload>,
    ) -> Result<Usage, FormatError> {
        let free = self.free();
        let Some(_copy) = self.copy(state).transpose()? else {
            let mut usage = self.usage(state, replica, free, [0; 2], Holes::Reserved);
            if usage.bytes > self.max_copy {
                usage.max_heap_bytes = usage.heap_bytes;
            }
            return Ok(usage);
        };
        let heap = free.saturating_sub(self.free());
        // In the worst case, the state is one `Vec`, which doubles.
        Ok(self.usage(state, replica, free, [heap; 2], Holes::Reserved))
    }

    /// Estimates the usage of a state that takes `present` bytes of the heap, while `free` bytes are free. A command
    /// adds `growth` bytes.
    fn usage<M: StateMachine>(
        &self,
        state: &Replicated<M>,
        replica: &Replica<Payload>,
        free: usize,
        [present, growth]: [usize; 2],
        holes: Holes,
    ) -> Usage {
        let bytes = state.state_len();
        let head = head_len(state);
        let presence = usize::from(self.tracks_presence) * MAX_PRESENCE;
        let reserved = head + self.reserve(state) + ANSWER_RESERVE + presence;
        // The state and its view are resident. At the peak, the flash is writing one snapshot while a dry run decodes
        // its copy from another. Then a collection in the copy grows, and briefly holds both its old and its new
        // allocation.
        let resident = 1 + usize::from(self.is_watched);
        let snapshot = head + bytes;
        let reserve = match holes {
            // Half a snapshot is the margin that the firmware `full-state` tests.
            Holes::Reserved if !self.has_spare_for(snapshot) => {
                fragmentation(snapshot) + snapshot / 2
            }
            _ => 0,
        };
        let transient = snapshot + present + (snapshot + reserve).max(2 * growth);
        let heap_bytes = resident * present + growth + transient.max(HEAP_RESERVE - FRAMES);
        let entries = replica.node().log().entries().iter_with_positions();
        let log: usize = entries
            .filter_map(|(position, _)| replica.payload(position))
            .map(Vec::len)
            .sum();
        let unused = free.saturating_add(resident * present + log);
        let unused = unused.saturating_sub(self.spare);
        let room = self.capacity.snapshot.saturating_sub(reserved);
        Usage {
            bytes,
            max_bytes: self.capacity.state.min(room),
            heap_bytes,
            max_heap_bytes: unused.saturating_sub(self.snapshot_after * ENTRY + FRAMES),
            is_mostly_answers: room < self.capacity.state && head > bytes,
        }
    }

    /// Returns why a command must be rejected, or `None` if it is harmless or the dry run is not possible.
    fn reason_to_reject<M: StateMachine>(
        &self,
        proposal: &Proposal<'_, M, Payload>,
    ) -> Option<Error> {
        let free = self.free();
        let taken = || free.saturating_sub(self.free());
        let own = Note::dry_run(proposal.command);
        let mut copy = with_note::<B, _>(&own, || self.copy(proposal.state))?.ok()?;
        let present = taken();
        for (index, entry) in proposal.pending() {
            with_note::<B, _>(&Note::state(index), || copy.apply(index, entry)).ok()?;
        }
        with_note::<B, _>(&own, || {
            let before = copy.state_len();
            let snapshot_before = head_len(&copy) + before;
            copy.apply(proposal.index(), &proposal.entry()).ok()?;
            let growth = taken().saturating_sub(present);
            let is_presence_update =
                !self.presence_update.is_empty() && proposal.command == self.presence_update;
            let holes = match is_presence_update {
                true => Holes::Ignored,
                false => Holes::Reserved,
            };
            let usage = self.usage(&copy, proposal.replica, free, [present, growth], holes);
            let snapshot = head_len(&copy) + usage.bytes;
            let overflows = snapshot > self.capacity.snapshot;
            let is_refused = match usage.bytes.cmp(&before) {
                // A full state must not keep a failed board present, so only the physical limits apply.
                Ordering::Greater if is_presence_update => {
                    overflows || (growth > 0 && usage.heap_bytes > usage.max_heap_bytes)
                }
                Ordering::Greater => usage.percent() > 100,
                // A log that cannot be compacted must keep its room for deletions.
                Ordering::Equal => {
                    !is_presence_update && !self.answer_fits(&copy, [snapshot_before, snapshot])
                }
                Ordering::Less => false,
            };
            if is_refused {
                return Some(Error::Full);
            }
            (usage.bytes <= self.max_copy && !is_decodable(copy)).then_some(Error::Unreadable)
        })
    }
}

/// Returns the free bytes that holes can make useless for a snapshot of this length.
///
/// A snapshot needs one block, but small allocations split the blocks of earlier snapshots. This estimate is from the worst
/// case that was measured, a map of strings with a watcher.
fn fragmentation(snapshot: usize) -> usize {
    snapshot + snapshot / 2
}

/// Returns whether a snapshot of this copy can be decoded. The copy is dropped first, so that the heap never holds two.
fn is_decodable<M: StateMachine>(copy: Replicated<M>) -> bool {
    let snapshot = copy.to_bytes();
    drop(copy);
    snapshot.is_ok_and(|bytes| Replicated::<M>::default().load(&bytes).is_ok())
}

/// Returns the bytes that sessions without answers add to a snapshot, until their table is full.
fn later_sessions_len<M: StateMachine>(state: &Replicated<M>) -> usize {
    MAX_SESSIONS.saturating_sub(state.session_count()) * BARE_SESSION
}

/// Returns the bytes that a snapshot has besides the state, such as the sessions.
fn head_len<M: StateMachine>(state: &Replicated<M>) -> usize {
    let mut head = Vec::new();
    let _ = state.save_head(false, &mut head);
    head.len()
}

impl<M: StateMachine, B: Board> Admission<M, Payload> for AdmissionControl<'_, B> {
    fn judge(&mut self, proposal: &Proposal<'_, M, Payload>) -> Result<(), Rejection> {
        if self.is_banned(proposal.command) {
            return Err(Rejection::Panics);
        }
        Ok(())
    }

    #[inline(never)]
    fn dry_run(&mut self, proposal: &Proposal<'_, M, Payload>) -> Result<(), Error> {
        self.reason_to_reject(proposal).map_or(Ok(()), Err)
    }

    fn is_open(&self) -> bool {
        !self.is_paused
    }
}
