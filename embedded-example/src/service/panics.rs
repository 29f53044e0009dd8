//! Crash recovery. A panic resets the board, and a [`Note`] lets the next boot avoid the same panic.
//!
//! Heap exhaustion, a stack overflow, a fault and a watchdog timeout count as panics.
//!
//! | The board panics | Result |
//! |---|---|
//! | as leader, at a new command | The command does not enter the log. This board rejects it for a minute with `Error::Panicked`. A `write` at another board resends the command, so later leaders can restart once too |
//! | at a committed command, in `wake`, or at a snapshot | The board halts apply: it votes and stores entries, but has no current state. Install corrected firmware; no data is lost. If only this board is affected, a later snapshot from the leader also recovers it |
//! | while it copies a large state | The state counts as full, and commands are admitted unchecked until it has half that size |
//! | while it [checks the types](super::types) of a new firmware | The board runs that firmware without this check |
//! | anywhere else | The node starts again |
//!
//! A board does not skip a committed command, because a caller may already have its answer. After a power cycle, the board
//! tries the command again.

use crate::board::Board;
use crate::crash::Crash;
use crate::note::{Note, Work};

/// Runs `work` while `note` is set. Use this for application code, and for code that needs memory in proportion to the
/// state.
pub(super) fn with_note<B: Board, T>(note: &Note, work: impl FnOnce() -> T) -> T {
    B::leave_note(note);
    let result = work();
    B::leave_note(&Note::EMPTY);
    result
}

/// The driver's guard: applies the entry at this index while a note is set.
pub(super) fn guard<B: Board>(index: u64, apply: &mut dyn FnMut()) {
    with_note::<B, _>(&Note::state(index), apply);
}

/// Returns the operation during which the board crashed before this boot. After a firmware update or a power cycle
/// there is none, so the operation is tried again.
pub(super) fn fatal_work<B: Board>(board: &B) -> Option<Work> {
    let note = board.last_note();
    B::leave_note(&Note::EMPTY);
    Crash::of(board).and(note.read())
}
