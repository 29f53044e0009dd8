//! [`compare`]: walks two versions of a type side by side.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::layout::Layout;
use super::slot;
use super::table::{Kind, Names as _, Types};

/// Two versions of the type at one place.
#[derive(Debug)]
pub struct Pair<P> {
    /// The index among the old types.
    pub old: usize,
    /// The index among the new types.
    pub new: usize,
    /// The place, in the words of the new types.
    pub place: P,
}

/// How the types of a [`Pair`] differ.
#[derive(Debug, Clone, Copy)]
pub enum Edit {
    /// Both are numbers, with different encodings.
    Number,
    /// A name has moved between these positions.
    Move {
        /// The position in the old type.
        from: usize,
        /// The position in the new type.
        to: usize,
    },
}

/// Reports each edit within `root`, the outermost first.
pub fn compare<T: Types>(
    old: T,
    new: T,
    root: Pair<T::Place>,
    report: &mut dyn FnMut(Pair<T::Place>, Edit),
) {
    let (mut old_layout, mut new_layout) = (Layout::new(old), Layout::new(new));
    let mut compared = Vec::new();
    let mut pending = VecDeque::new();
    pending.push_back(root);
    while let Some(pair) = pending.pop_front() {
        let (old_shape, new_shape) = (old.shape(pair.old), new.shape(pair.new));
        let (old_kind, new_kind) = (old_shape.0, new_shape.0);
        if old_kind.is_number() && new_kind.is_number() {
            if old_kind != new_kind {
                report(pair, Edit::Number);
            }
            continue;
        }
        let is_traced = |kind| !matches!(kind, Kind::Plain | Kind::Hidden);
        if !is_traced(old_kind) || !is_traced(new_kind) {
            continue;
        }
        match compared.binary_search(&(pair.old, pair.new)) {
            Ok(_) => continue,
            Err(at) => compared.insert(at, (pair.old, pair.new)),
        }
        let mut descend = |old, new, place| pending.push_back(Pair { old, new, place });
        // With as many values as before, the fields may only be wrapped or grouped in another way.
        let (old_width, new_width) = (old_layout.width(pair.old), new_layout.width(pair.new));
        let is_same_width = old_width.values == new_width.values;
        let is_wrapper = |shape| shape == (Kind::Fields, 1);
        if is_same_width && is_wrapper(old_shape) && !is_wrapper(new_shape) {
            descend(old.part(pair.old, 0).1, pair.new, pair.place);
        } else if is_same_width && is_wrapper(new_shape) && !is_wrapper(old_shape) {
            let place = new.place_of(pair.new, 0, &pair.place);
            descend(pair.old, new.part(pair.new, 0).1, place);
        } else if old_kind == new_kind {
            let (old_slots, new_slots) = (old_layout.slots(pair.old), new_layout.slots(pair.new));
            let moved = slot::moved(&old_slots, &new_slots);
            // If only one side has hidden parts, the offsets can differ without any edit.
            let is_traced_alike = old_width.is_guessed == new_width.is_guessed;
            let may_be_regrouped = is_same_width && (is_traced_alike || old_shape != new_shape);
            for old_slot in &old_slots {
                // If both names at a position have moved, their unrelated parts would only repeat that change. But a name that
                // one side lacks can be a renaming, and accepting the move must not accept an edit within that part.
                if let Some(slot) = old_slot.successor(&new_slots, may_be_regrouped)
                    && (moved.is_none()
                        || slot.names.shares(old_slot.names)
                        || !slot.is_named_in(&old_slots)
                        || !old_slot.is_named_in(&new_slots))
                {
                    let place = new.place_of(pair.new, slot.position, &pair.place);
                    descend(old_slot.shape, slot.shape, place);
                }
            }
            if let Some((from, to)) = moved {
                report(pair, Edit::Move { from, to });
            }
        }
    }
}
