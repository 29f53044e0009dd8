//! The part that a node with an open store plays in the [bootstrap](super::bootstrap): it responds to probes, and
//! creates the cluster if it has the lowest ID.

use alloc::vec::Vec;

use raftbare::NodeId;
use raftbare_service::StateMachine;
use raftbare_service::engine::Standing as Membership;

use super::bootstrap::{Card, Standing, nodes};
use super::config::bit;
use super::event_loop::EventLoop;
use super::{STALE_MS, Stop};
use crate::board::{Board, now_ms};
use crate::link::Network;

impl<M: StateMachine, N: Network, B: Board> EventLoop<'_, M, N, B> {
    #[inline(never)]
    pub(super) fn take_message(&mut self, from: u8, payload: &[u8]) -> Result<(), Stop> {
        let Some(card) = Card::decode(payload) else {
            self.hearing.note(from, now_ms());
            let from = NodeId::new(u64::from(from));
            self.engine
                .receive_with(&mut self.limits, from, payload, now_ms());
            return Ok(());
        };
        if card.is_question
            && let Some(standing) = self.standing_for(from)
        {
            let own = Card {
                standing,
                first_nodes: self.first_nodes,
                is_question: false,
            };
            own.send(from, self.parts.network);
        }
        match &mut self.roll_call {
            Some(roll_call) => roll_call.note(from, card),
            None => Ok(()),
        }
    }

    /// Returns the state to report to a probing node. `None`: this node's membership may be stale, so the probe must be
    /// repeated.
    fn standing_for(&mut self, from: u8) -> Option<Standing> {
        let own = self.standing();
        let id = NodeId::new(u64::from(from));
        // A learner has no vote that it could have forgotten.
        let config = self.engine.replica().node().config();
        let row = self.engine.replicated().roster().get(id.get());
        let is_known = bit(from).is_none_or(|bit| self.first_nodes & bit != 0)
            || config.voters.contains(&id)
            || config.new_voters.contains(&id)
            || row.is_some_and(|it| it.standing != Membership::Joining);
        if own == Standing::New || is_known {
            return Some(own);
        }
        // The probing node may have been added since this node last heard from the leader.
        self.asked_ms = Some(now_ms());
        let is_current = self.freshness.is_current(now_ms());
        is_current.then_some(Standing::Stranger)
    }

    /// Returns whether a watcher or a probing node needs to know if the state is current.
    pub(super) fn needs_freshness(&self, now_ms: u64) -> bool {
        // An outdated node refuses reads, so the next read would always be due.
        if self.engine.stall().is_some() {
            return false;
        }
        let asked_ms = self.asked_ms.map(|it| it.saturating_add(STALE_MS));
        self.parts.service.shown.is_watched() || asked_ms.is_some_and(|end_ms| now_ms < end_ms)
    }

    /// Returns this node's bootstrap state. With an empty log, the node counts as new even if it voted for itself
    /// before a power cut: no other node depends on that vote.
    pub(super) fn standing(&self) -> Standing {
        let log = self.engine.replica().node().log();
        match log.last_position().index.get() {
            0 => Standing::New,
            _ => Standing::Member,
        }
    }

    /// Bootstraps the cluster once all initial nodes have a store, if this node has the lowest ID.
    pub(super) fn create_cluster(&mut self) {
        let is_new = self.standing() == Standing::New;
        let Some(roll_call) = self.roll_call.as_mut().filter(|_| is_new) else {
            self.roll_call = None;
            return;
        };
        roll_call.ask(self.parts.network);
        if roll_call.is_complete() {
            let voters = nodes(self.first_nodes).map(|id| NodeId::new(u64::from(id)));
            self.engine.found(&voters.collect::<Vec<_>>());
        }
    }
}
