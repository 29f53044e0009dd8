//! [`Divergence`]: notices boards whose states differ, as after an edit of `apply` that the [check at boot](super::images) cannot see.
//!
//! Each announcement carries a recent [`StateSum`] of its sender. The leader's reports are announcements, so equal boards
//! send nothing extra. A board that sees a difference asks the members in turn. So all of them learn of it, and of its end.
//!
//! Only sums of the same index are comparable. So all boards take them at the same places: at each eighth entry, and in a pause.
//!
//! A verdict stops no board: with two boards, or with a rebuilt majority, nobody can know which state is right.

use core::mem::replace;

use crate::gate::StateSum;
use crate::link::NodeSet;

/// The pause between two requests. Boards that are not deterministic differ for good, which must not crowd their bus.
const REQUEST_INTERVAL_MS: u64 = 2_000;

/// The distance between the sums of a busy board, in entries.
const PERIOD: u32 = 8;

pub(super) struct Divergence {
    /// The boards whose last comparable sum differed from this board's.
    pub(super) differing: NodeSet,
    /// The low bits of the applied index at the last tick.
    ticked_index: u32,
    /// The members that were asked in this round.
    asked: NodeSet,
    next_request_ms: u64,
}

impl Divergence {
    pub(super) const NONE: Self = Self {
        differing: NodeSet::EMPTY,
        ticked_index: 0,
        asked: NodeSet::EMPTY,
        next_request_ms: 0,
    };

    /// Judges the sum in a member's announcement. Sums of different indexes or versions prove nothing.
    pub(super) fn compare(&mut self, from: u8, own: Option<StateSum>, theirs: Option<StateSum>) {
        let differs = match (own, theirs) {
            (Some(own), Some(theirs)) if own.is_comparable(theirs) => own.sum != theirs.sum,
            (_, Some(_)) => return,
            // A board without a sum has another firmware by now, or no state. Nothing else would end its verdict.
            (_, None) => false,
        };
        match differs {
            true => self.differing.insert(from),
            false => self.differing.remove(from),
        }
    }

    /// Returns whether boards take a sum at this index. Call this in each turn, and twice a second with `is_tick`.
    pub(super) fn is_place_for_sum(&mut self, index: u32, is_tick: bool) -> bool {
        let is_pause = is_tick && replace(&mut self.ticked_index, index) == index;
        is_pause || index.is_multiple_of(PERIOD)
    }

    /// Forgets the boards that are no longer among the `others`, and returns the one to ask for its sum now.
    pub(super) fn next_to_ask(&mut self, others: NodeSet, applied: u64, now_ms: u64) -> Option<u8> {
        self.differing.0 &= others.0;
        if self.differing.is_empty() || now_ms < self.next_request_ms {
            return None;
        }
        let Some(next) = others.without(self.asked).iter().next() else {
            self.asked = NodeSet::EMPTY;
            return None;
        };
        self.asked.insert(next);
        self.next_request_ms = now_ms + REQUEST_INTERVAL_MS - jitter_ms(applied);
        Some(next)
    }
}

/// Shortens the pause before an announcement. With periodic writes, it could otherwise always arrive between two boards' sums.
pub(super) fn jitter_ms(applied: u64) -> u64 {
    (applied as u8).wrapping_mul(61).into()
}
