//! Takes the sums by which a running node [compares its state](super::divergence) with the others.

use raftbare_service::StateMachine;

use super::event_loop::EventLoop;
use super::images;
use crate::board::Board;
use crate::gate::StateSum;
use crate::identity::address;
use crate::link::{Network, NodeSet};

impl<M: StateMachine, N: Network, B: Board> EventLoop<'_, M, N, B> {
    /// Returns whether the board has an image ID, and a state whose sum it can compute without a known panic.
    pub(super) fn has_sum(&self) -> bool {
        self.io.board.image_id().is_some()
            && self.engine.stall().is_none()
            && self.admission.poison_index.is_none()
    }

    /// Returns whether this board's state differs from a member's, and its timer is overdue by more than the maximum staleness.
    /// Only the leader's timer appends an entry, so nothing else would end what this board's timer was meant to end.
    ///
    /// An overdue timer alone proves nothing: the clock of a leader that has restarted can be a minute behind this board's.
    pub(super) fn has_missed_timer(&self, now_ms: u64) -> bool {
        let is_overdue = |at_ms| {
            self.engine.time_ms(now_ms).saturating_sub(at_ms) > self.freshness.stale_ms.into()
        };
        !self.divergence.differing.is_empty()
            && self.has_sum()
            && self.engine.machine().wakes_at().is_some_and(is_overdue)
    }

    /// Renews this board's sum, and returns the members whose states differ. Call this in each turn, and twice a second with
    /// `is_tick`.
    pub(super) fn track_states(
        &mut self,
        mut members: NodeSet,
        is_tick: bool,
        now_ms: u64,
    ) -> NodeSet {
        if !self.has_sum() {
            self.gate.state = None;
            return NodeSet::EMPTY;
        }
        let applied = self.engine.applied();
        let index = applied as u32;
        if self.divergence.is_place_for_sum(index, is_tick)
            && self.gate.state.is_none_or(|own| own.index != index)
        {
            let sum = images::sum::<M, B>(self.engine.replicated(), applied);
            self.gate.state = sum.map(|sum| StateSum {
                index,
                version: M::VERSION,
                sum,
            });
        }
        let node = self.engine.replica().node();
        members.remove(address(node.id()));
        if let Some(to) = self.divergence.next_to_ask(members, applied, now_ms) {
            self.gate.ask(Some(node), NodeSet(1 << to));
        }
        self.divergence.differing
    }
}
