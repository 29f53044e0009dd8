//! A board restarts when it panics. With a [`Note`], it avoids the same panic in its next life.

use crate::board::Board;
use crate::crash::Crash;
use crate::note::{Note, Work};

/// Runs code of the application, or code that needs memory in proportion to its state.
pub(super) fn noted<B: Board, T>(note: &Note, work: impl FnOnce() -> T) -> T {
    B::leave_note(note);
    let result = work();
    B::leave_note(&Note::EMPTY);
    result
}

/// Applies the entry at this index.
pub(super) fn guard<B: Board>(index: u64, apply: &mut dyn FnMut()) {
    noted::<B, _>(&Note::state(index), apply);
}

/// Returns the work that has ended the last life of the board. A new firmware or a power cycle gets another attempt.
pub(super) fn fatal_work<B: Board>(board: &B) -> Option<Work> {
    let note = board.last_note();
    B::leave_note(&Note::EMPTY);
    Crash::of(board).and(note.read())
}
