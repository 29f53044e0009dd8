//! [`Elector`]: how a member would act in an election.

use std::collections::BTreeSet;

use raftbare::{ClusterConfig, Log, LogPosition, Node, NodeId};

use crate::step::Local;
use crate::witness::Voter;

/// The part of a member's state that decides an election after a restart of all members.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Elector {
    pub(super) id: NodeId,
    pub(super) log: Log,
    pub(super) witness: Option<Voter>,
    /// The server would campaign, and does not know of a committed removal, after which its operator can switch it off.
    pub(super) is_candidate: bool,
    pub(super) never_leads: bool,
    pub(super) excused: LogPosition,
}

impl Elector {
    pub(crate) fn of(local: &Local) -> Self {
        let (id, node) = (local.server.id, local.node());
        let committed = node.log().get_position_and_config(node.commit_index());
        let is_removed =
            !node.config().contains(id) && committed.is_some_and(|it| !it.1.contains(id));
        Self {
            id,
            log: local.server.disk.log(),
            witness: local.voter().cloned(),
            is_candidate: local.voter().is_none() && !is_removed && would_campaign(local),
            never_leads: node.options().never_leads,
            excused: local.excused(),
        }
    }

    /// Returns whether this is a server with this committed entry on its disk.
    pub(super) fn stores(&self, committed: LogPosition) -> bool {
        let is_compacted = committed.index <= self.log.snapshot_position().index;
        self.witness.is_none() && (is_compacted || self.log.entries().contains(committed))
    }

    pub(super) fn would_vote_for(&self, candidate: &Self) -> bool {
        let end = candidate.log.last_position();
        match &self.witness {
            Some(witness) => witness.would_vote_for(candidate.id, end),
            None => end >= self.log.last_position(),
        }
    }

    /// Returns whether these members would elect this server, if it campaigned.
    pub(super) fn can_win(&self, members: &[&Self]) -> bool {
        let votes = members.iter().filter(|it| it.would_vote_for(self));
        let votes: Vec<_> = votes.copied().collect();
        self.witness.is_none() && is_majority(self.log.latest_config(), &votes)
    }
}

/// Restarts a copy of the real node from its disk, and returns whether its timer makes it ask for votes.
fn would_campaign(local: &Local) -> bool {
    let (id, disk) = (local.server.id, &local.server.disk);
    let mut node = Node::restart(id, disk.current_term, disk.voted_for, disk.log());
    let mut options = *local.node().options();
    // The copy has no disk that could report a write.
    options.asynchronous_storage = false;
    node.set_options(options);
    for _ in 0..=options.campaign_delay {
        node.handle_election_timeout();
    }
    node.is_pre_candidate() || !node.role().is_follower()
}

/// §6: returns whether these members are a majority of the voters, and in a joint configuration also of the new voters.
pub(super) fn is_majority(config: &ClusterConfig, members: &[&Elector]) -> bool {
    let is_majority_of = |voters: &BTreeSet<NodeId>| {
        2 * members.iter().filter(|it| voters.contains(&it.id)).count() > voters.len()
    };
    is_majority_of(&config.voters)
        && (!config.is_joint_consensus() || is_majority_of(&config.new_voters))
}
