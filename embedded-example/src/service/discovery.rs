//! The part that a node with an open store plays in the [bootstrap](super::bootstrap): it responds to probes, and
//! creates the cluster if it has the lowest ID.

use alloc::vec::Vec;

use raftbare::NodeId;
use raftbare_service::StateMachine;

use super::bootstrap::{BootstrapState, Probe, node_ids};
use super::config::bit;
use super::event_loop::EventLoop;
use super::{STALE_MS, Stop, Waiting};
use crate::board::{Board, now_ms};
use crate::identity::address;
use crate::link::{Network, NodeSet};
use crate::lost_data::is_excluded;

impl<M: StateMachine, N: Network, B: Board> EventLoop<'_, M, N, B> {
    #[inline(never)]
    pub(super) fn on_message(&mut self, from: u8, payload: &[u8]) -> Result<(), Stop> {
        let Some(probe) = Probe::decode(payload) else {
            self.on_peer_message(from, payload);
            return Ok(());
        };
        if probe.is_request
            && let Some(state) = self.bootstrap_state_for(from)
        {
            let own = Probe {
                state,
                initial_cluster: self.initial_cluster,
                is_request: false,
            };
            own.send(from, self.io.network);
        }
        match &mut self.bootstrap {
            Some(bootstrap) => bootstrap.on_probe(from, probe),
            None => Ok(()),
        }
    }

    /// Returns the state to report to a probing node. `None`: this node's membership may be stale, so the probe must be
    /// repeated.
    fn bootstrap_state_for(&mut self, from: u8) -> Option<BootstrapState> {
        let own = self.bootstrap_state();
        let is_final = self.gate.identity().is_final;
        // The membership can lack the record of a removed initial node.
        let may_be_initial = bit(from).is_none_or(|bit| self.initial_cluster & bit != 0);
        if own == BootstrapState::New
            || self.slot(from).was_taken()
            || (may_be_initial && !is_final)
        {
            return Some(own);
        }
        // A wrong response does no harm, because an empty store cannot join this cluster without an invitation.
        if is_final {
            return Some(BootstrapState::NeverMember);
        }
        // The probing node may have been added since this node last heard from the leader.
        self.probed_ms = Some(now_ms());
        let is_current = self.freshness.is_current(now_ms());
        is_current.then_some(BootstrapState::NeverMember)
    }

    /// Returns whether a watcher or a probing node needs to know if the state is current.
    pub(super) fn needs_freshness(&self, now_ms: u64) -> bool {
        // An outdated node refuses reads, so the next read would always be due.
        if self.engine.stall().is_some() {
            return false;
        }
        let probed_ms = self
            .probed_ms
            .map(|probed_ms| probed_ms.saturating_add(STALE_MS));
        self.io.service.publisher.is_watched() || probed_ms.is_some_and(|end_ms| now_ms < end_ms)
    }

    /// Returns this node's bootstrap state. With an empty log, the node counts as new even if it voted for itself
    /// before a power cut: no other node depends on that vote.
    pub(super) fn bootstrap_state(&self) -> BootstrapState {
        match self.gate.is_blank(Some(self.engine.replica().node())) {
            true => BootstrapState::New,
            false => BootstrapState::Member,
        }
    }

    /// Returns why this node has no cluster, or no leader.
    pub(super) fn waiting(&self, now_ms: u64) -> Option<Waiting> {
        let node = self.engine.replica().node();
        let own = address(node.id());
        let first_nodes = NodeSet(self.initial_cluster);
        if self.is_removed {
            return Some(Waiting::Removed);
        }
        if is_excluded(self.engine.replica()) {
            return Some(Waiting::Excluded);
        }
        if self.bootstrap_state() == BootstrapState::New {
            let hears_cluster = self.gate.sightings.has_running_stranger();
            return match &self.bootstrap {
                _ if hears_cluster && first_nodes.contains(own) => Some(Waiting::ToJoin),
                Some(bootstrap) => bootstrap.waiting(),
                // The node with the lowest ID creates the cluster.
                None if first_nodes.contains(own) => {
                    Waiting::for_nodes(first_nodes.iter().take(1).collect())
                }
                None => Some(Waiting::ToBeAdded(first_nodes)),
            };
        }
        if node.leader_id().is_some() {
            return None;
        }
        let voters = NodeSet::of(&node.config().voters);
        if !node.config().voters.contains(&node.id()) {
            return Some(Waiting::ToJoin);
        }
        let silent = voters
            .iter()
            .filter(|&id| id != own && self.detector.is_silent(id, now_ms));
        Waiting::for_nodes(silent.collect())
    }

    /// Bootstraps the cluster once all initial nodes have a store, if this node has the lowest ID.
    pub(super) fn create_cluster(&mut self) {
        let is_new = self.bootstrap_state() == BootstrapState::New;
        let Some(bootstrap) = self.bootstrap.as_mut().filter(|_| is_new) else {
            self.bootstrap = None;
            return;
        };
        bootstrap.send_probes(self.io.network);
        if bootstrap.is_complete() {
            let voters = node_ids(self.initial_cluster).map(|id| NodeId::new(u64::from(id)));
            self.engine.bootstrap(&voters.collect::<Vec<_>>());
        }
    }
}
