//! A [`Member`] of an open cluster, whose members come and go. `js/src/service/members` decides who they are.

use alloc::vec::Vec;

use raftbare::replica::Problem;
use raftbare::{ClusterConfig, LogIndex, NodeId};

use super::items::Items;
use super::member::Member;

impl Member {
    /// Writes the number of this node, the identity that first nodes have given its cluster or 0, the term and the index at
    /// the end of its log, the committed index, and whether it has lost data. Then the number of members, and for each: its
    /// number, whether it votes, how much of the log this leader knows it to have, whether it has lost data, and whether a
    /// new version waits for it.
    pub(super) fn view(&self, result: &mut Vec<u8>) {
        let replica = self.engine.replica();
        let node = replica.node();
        let (config, last) = (node.config(), node.log().last_position());
        result.number(self.id);
        // JavaScript has 53 bits.
        result.number(
            self.engine
                .replicated()
                .roster()
                .cluster()
                .map_or(0, |it| it >> 11 | 1),
        );
        result.number(last.term.get());
        result.number(last.index.get());
        result.number(node.commit_index().get());
        result.number(
            replica
                .problems()
                .any(|it| matches!(it, Problem::LostData))
                .into(),
        );
        let old = self.engine.problems().filter_map(|it| match it {
            Problem::NotUpgraded { node, .. } => Some(node),
            _ => None,
        });
        let old: Vec<_> = old.collect();
        result.number(config.unique_nodes().count() as u64);
        for id in config.unique_nodes() {
            result.number(id.get());
            result.number((!config.non_voters.contains(&id)).into());
            result.number(node.match_index(id).map_or(0, LogIndex::get));
            result.number(node.has_lost_tail(id).into());
            result.number(old.contains(&id).into());
        }
    }

    /// Takes the next step towards these members, if this node leads and no change is under way. A voter that becomes a
    /// copy is no member for one step.
    pub(super) fn configure(&mut self, voters: &[u64], copies: &[u64]) {
        let replica = self.engine.replica_mut();
        let present = replica.node().config();
        let mut next = ClusterConfig::new();
        next.voters.clone_from(&present.voters);
        next.new_voters
            .extend(voters.iter().copied().map(NodeId::new));
        if next.new_voters == next.voters {
            next.new_voters.clear();
        }
        let copies = copies.iter().copied().map(NodeId::new);
        next.non_voters
            .extend(copies.filter(|id| !present.voters.contains(id)));
        if next != *present {
            // JavaScript asks again.
            let _ = replica.propose_config(next);
        }
    }
}
