//! Dynamic membership: what a [`Member`] reports to `js/src/service/members`, and how it applies the decisions.

use alloc::vec::Vec;

use raftbare::replica::{Problem, SEAL};
use raftbare::{ClusterConfig, LogIndex, NodeId};

use super::items::Items;
use super::member::Member;

impl Member {
    /// Writes the node ID, the cluster ID from a static bootstrap or 0, the last log term and index, the commit index,
    /// and whether this node has lost data. Then the number of members, and for each member: its ID, whether it votes,
    /// its match index, whether it has lost data, and whether it blocks an upgrade.
    pub(super) fn view(&self, result: &mut Vec<u8>) {
        let replica = self.engine.replica();
        let node = replica.node();
        let config = node.config();
        let last = node.log().last_position();
        result.number(self.id);
        // A JavaScript number holds the upper 53 bits. The lowest of them is set, because 0 means that there is no ID.
        let cluster_id = self.engine.replicated().membership().cluster();
        result.number(cluster_id.map_or(0, |id| (id >> (u64::BITS - f64::MANTISSA_DIGITS)) | 1));
        result.number(last.term.get());
        result.number(last.index.get());
        result.number(node.commit_index().get());
        let has_lost_data = replica
            .problems()
            .any(|problem| matches!(problem, Problem::LostData));
        result.number(has_lost_data.into());
        let not_upgraded = self.engine.problems().filter_map(|problem| match problem {
            Problem::NotUpgraded { node, .. } => Some(node),
            _ => None,
        });
        let not_upgraded: Vec<_> = not_upgraded.collect();
        result.number(config.unique_nodes().count() as u64);
        for id in config.unique_nodes() {
            result.number(id.get());
            result.number((!config.non_voters.contains(&id)).into());
            result.number(node.match_index(id).map_or(0, LogIndex::get));
            result.number(node.has_lost_tail(id).into());
            result.number(not_upgraded.contains(&id).into());
        }
        result.number((node.voted_for() == Some(SEAL)).into());
    }

    /// Proposes the next step towards this membership, if this node leads and no change is in progress. A voter that
    /// becomes a learner leaves the cluster for one step.
    pub(super) fn configure(&mut self, voters: &[u64], learners: &[u64]) {
        let replica = self.engine.replica_mut();
        let current = replica.node().config();
        let mut next = ClusterConfig::new();
        next.voters.clone_from(&current.voters);
        next.new_voters
            .extend(voters.iter().copied().map(NodeId::new));
        if next.new_voters == next.voters {
            next.new_voters.clear();
        }
        let learners = learners.iter().copied().map(NodeId::new);
        next.non_voters
            .extend(learners.filter(|id| !current.voters.contains(id)));
        if next != *current {
            // If the proposal is rejected, JavaScript retries.
            let _ = replica.propose_config(next);
        }
    }
}
