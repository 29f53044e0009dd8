//! Notices boards whose states differ, as after an edit of `apply` that the [check at boot](super::images) cannot see.
//!
//! Each announcement carries a recent [`StateSum`] of its sender. The leader's reports are announcements, so equal boards
//! send nothing extra. A board that sees a difference asks the members in turn. So all of them learn of it, and of its end.
//!
//! Only sums of the same index are comparable. So all boards take them at the same places: at each eighth entry, and in a pause.
//!
//! A verdict changes only the status: with two boards, or with a rebuilt majority, nobody can know which state is right.

use core::mem::replace;

use raftbare_service::StateMachine;

use super::event_loop::EventLoop;
use super::images;
use crate::board::Board;
use crate::gate::StateSum;
use crate::identity::address;
use crate::link::{Network, NodeSet};

/// The pause between two requests. Boards that are not deterministic differ for good, which must not crowd their bus.
const REQUEST_INTERVAL_MS: u64 = 2_000;

/// The distance between the sums of a busy board, in entries.
const PERIOD: u32 = 8;

pub(super) struct Divergence {
    /// The low bits of the applied index at the last tick.
    ticked_index: u32,
    /// The boards whose last comparable sum differed from this board's.
    differing: NodeSet,
    /// The members that were asked in this round.
    asked: NodeSet,
    next_request_ms: u64,
}

impl Divergence {
    pub(super) const NONE: Self = Self {
        ticked_index: 0,
        differing: NodeSet::EMPTY,
        asked: NodeSet::EMPTY,
        next_request_ms: 0,
    };
}

/// Shortens the pause before an announcement. With periodic writes, it could otherwise always arrive between two boards' sums.
pub(super) fn jitter_ms(applied: u64) -> u64 {
    (applied as u8).wrapping_mul(61).into()
}

impl<M: StateMachine, N: Network, B: Board> EventLoop<'_, M, N, B> {
    /// Returns whether the board has an image ID, and a state whose sum it can compute without a known panic.
    pub(super) fn has_sum(&self) -> bool {
        self.io.board.image_id().is_some()
            && self.engine.stall().is_none()
            && self.admission.poison_index.is_none()
    }

    /// Judges the sum in a member's announcement. Sums of different indexes or versions prove nothing.
    pub(super) fn compare_state(&mut self, from: u8, theirs: Option<StateSum>) {
        let differs = match (self.gate.state, theirs) {
            _ if self.io.board.image_id().is_none() => return,
            (Some(own), Some(theirs)) if own.is_comparable(theirs) => own.sum != theirs.sum,
            (_, Some(_)) => return,
            // A board without a sum has another firmware by now, or no state. Nothing else would end its verdict.
            (_, None) => false,
        };
        let differing = &mut self.divergence.differing;
        match differs {
            true => differing.insert(from),
            false => differing.remove(from),
        }
    }

    /// Renews this board's sum, and returns the members whose states differ. Call this in each turn, and twice a second with
    /// `is_tick`.
    pub(super) fn track_states(&mut self, members: NodeSet, is_tick: bool, now_ms: u64) -> NodeSet {
        if !self.has_sum() {
            self.gate.state = None;
            return NodeSet::EMPTY;
        }
        let index = self.engine.applied();
        let low = index as u32;
        let is_pause = is_tick && replace(&mut self.divergence.ticked_index, low) == low;
        if (is_pause || low.is_multiple_of(PERIOD))
            && self.gate.state.is_none_or(|own| own.index != low)
        {
            let sum = images::sum::<M, B>(self.engine.replicated(), index);
            self.gate.state = sum.map(|sum| StateSum {
                index: low,
                version: M::VERSION,
                sum,
            });
        }
        let divergence = &mut self.divergence;
        divergence.differing.0 &= members.0;
        if !divergence.differing.is_empty() && now_ms >= divergence.next_request_ms {
            let node = self.engine.replica().node();
            divergence.asked.insert(address(node.id()));
            match members.without(divergence.asked).iter().next() {
                Some(to) => {
                    divergence.asked.insert(to);
                    divergence.next_request_ms = now_ms + REQUEST_INTERVAL_MS - jitter_ms(index);
                    self.gate.ask(Some(node), NodeSet(1 << to));
                }
                None => divergence.asked = NodeSet::EMPTY,
            }
        }
        divergence.differing
    }
}
