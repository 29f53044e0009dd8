//! [`Reservations`]: shares the window of an overloaded leader among the nodes that write.
//!
//! The *window* is the number of writes that the replica lets wait for their commit. A write that finds it full is dropped, and
//! its node retries much later. Busier nodes would take each free slot before that retry arrives, so the leader reserves a slot
//! for it. Until a write is dropped, nothing is reserved, and one node can use the whole window.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use raftbare::replica::{Payload, Replica};
use raftbare::{LogIndex, NodeId};

/// A reservation ends so many retry intervals after the last dropped write of its node.
const LIFETIME_RETRIES: u64 = 8;

/// The nodes share a quarter of the window, or get one slot each. A slot that stays empty after a burst costs throughput.
const RESERVED_DIVISOR: usize = 4;

/// Invariant: fewer slots are reserved than the window has, so an empty window takes the write of any node.
#[derive(Debug, Default)]
pub(super) struct Reservations {
    by_node: Vec<Reservation>,
}

#[derive(Debug)]
struct Reservation {
    node: NodeId,
    /// One for each dropped write, up to the node's share.
    slots: usize,
    /// The log indexes of the node's writes that occupy these slots.
    occupied: VecDeque<LogIndex>,
    dropped_ms: u64,
}

impl Reservations {
    /// Returns whether this node may propose a write. If so, [`record`](Self::record) the outcome.
    #[inline]
    pub(super) fn admit<P: Payload>(
        &mut self,
        node: NodeId,
        replica: &Replica<P>,
        time_ms: u64,
    ) -> bool {
        let is_excluded = !self.by_node.is_empty() && self.excludes(node, replica);
        if is_excluded {
            self.on_dropped(node, replica, time_ms);
        }
        !is_excluded
    }

    /// Records whether the replica has accepted a write of this node.
    #[inline]
    pub(super) fn record<P: Payload>(
        &mut self,
        node: NodeId,
        is_accepted: bool,
        replica: &Replica<P>,
        time_ms: u64,
    ) {
        if is_accepted {
            self.on_accepted(node, replica);
        } else if free_slots(replica) == 0 {
            self.on_dropped(node, replica, time_ms);
        }
    }

    /// Returns whether a write of this node must leave all free slots to other nodes.
    fn excludes<P: Payload>(&mut self, node: NodeId, replica: &Replica<P>) -> bool {
        let mut reserved: usize = 0;
        for reservation in &mut self.by_node {
            let occupied = &mut reservation.occupied;
            while occupied
                .front()
                .is_some_and(|&index| index <= replica.delivered_index())
            {
                occupied.pop_front();
            }
            if reservation.node != node {
                reserved =
                    reserved.saturating_add(reservation.slots.saturating_sub(occupied.len()));
            }
        }
        reserved > 0 && free_slots(replica) <= reserved
    }

    /// Records that the last entry of the log is a write of this node.
    fn on_accepted<P: Payload>(&mut self, node: NodeId, replica: &Replica<P>) {
        if let Some(reservation) = self.of(node)
            && reservation.occupied.len() < reservation.slots
        {
            reservation
                .occupied
                .push_back(replica.node().log().last_position().index);
        }
    }

    /// Reserves a slot for the retry of a write.
    fn on_dropped<P: Payload>(&mut self, node: NodeId, replica: &Replica<P>, time_ms: u64) {
        let window = window(replica);
        let nodes = replica.servers().count().saturating_add(1);
        let share = (window / RESERVED_DIVISOR)
            .checked_div(nodes)
            .unwrap_or(0)
            .max(1);
        let total: usize = self
            .by_node
            .iter()
            .map(|reservation| reservation.slots)
            .sum();
        if self.of(node).is_none() {
            self.by_node.push(Reservation {
                node,
                slots: 0,
                occupied: VecDeque::new(),
                dropped_ms: time_ms,
            });
        }
        if let Some(reservation) = self.of(node) {
            reservation.dropped_ms = time_ms;
            if reservation.slots < share && total.saturating_add(1) < window {
                reservation.slots = reservation.slots.saturating_add(1);
            }
        }
    }

    /// Ends the reservations of the nodes that no longer have to retry.
    #[inline]
    pub(super) fn expire(&mut self, time_ms: u64, retry_ms: u64) {
        let lifetime_ms = retry_ms.saturating_mul(LIFETIME_RETRIES);
        // The cluster time of a leader can be reset.
        self.by_node
            .retain(|reservation| time_ms.abs_diff(reservation.dropped_ms) < lifetime_ms);
    }

    fn of(&mut self, node: NodeId) -> Option<&mut Reservation> {
        self.by_node
            .iter_mut()
            .find(|reservation| reservation.node == node)
    }
}

fn window<P: Payload>(replica: &Replica<P>) -> usize {
    let options = replica.options();
    let max_uncommitted = usize::try_from(options.max_uncommitted).unwrap_or(usize::MAX);
    options.max_waiting.min(max_uncommitted)
}

fn free_slots<P: Payload>(replica: &Replica<P>) -> usize {
    let last = replica.node().log().last_position().index;
    let waiting = last.get().saturating_sub(replica.delivered_index().get());
    window(replica).saturating_sub(usize::try_from(waiting).unwrap_or(usize::MAX))
}
