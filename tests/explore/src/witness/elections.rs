//! Properties of the elections that could follow a state. They look one term beyond the bounds of a search.

use std::collections::BTreeSet;

use raftbare::{Log, LogPosition, NodeId};
use raftbare_sim::checker::Verdict;

use super::Voter;
use crate::properties::violation;
use crate::step::Local;

/// The part of a member's state that decides an election after a restart of all members.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Elector {
    id: NodeId,
    log: Log,
    voter: Option<Voter>,
    /// The server knows that its removal is committed, so its operator can switch it off.
    is_removed: bool,
    excused: LogPosition,
}

impl Elector {
    pub(crate) fn of(local: &Local) -> Self {
        let (id, node) = (local.server.id, local.node());
        let committed = node.log().get_position_and_config(node.commit_index());
        Self {
            id,
            log: local.server.disk.log(),
            voter: local.voter().cloned(),
            is_removed: !node.config().contains(id)
                && committed.is_some_and(|it| !it.1.contains(id)),
            excused: local.excused(),
        }
    }

    fn would_vote_for(&self, candidate: &Self) -> bool {
        let end = candidate.log.last_position();
        match &self.voter {
            Some(voter) => voter.would_vote_for(candidate.id, end),
            None => end >= self.log.last_position(),
        }
    }

    fn can_win(&self, members: &[&Self]) -> bool {
        let is_majority = |voters: &BTreeSet<NodeId>| {
            let votes = members
                .iter()
                .filter(|it| voters.contains(&it.id) && it.would_vote_for(self));
            2 * votes.count() > voters.len()
        };
        let config = self.log.latest_config();
        self.voter.is_none()
            && is_majority(&config.voters)
            && (!config.is_joint_consensus() || is_majority(&config.new_voters))
    }
}

/// §5.4.1: checks that no server can win without the newest committed entry.
pub(crate) fn guards_commits(members: &[&Elector], committed: LogPosition) -> Verdict {
    for server in members {
        let (id, log) = (server.id, &server.log);
        let has_it =
            committed.index <= log.snapshot_position().index || log.entries().contains(committed);
        if !has_it && server.can_win(members) {
            let detail = format!("a majority would vote for {id}, which lacks {committed}");
            return violation("No vote without the commits", detail);
        }
    }
    Ok(())
}

/// Checks that the witnesses do not block every election.
pub(crate) fn is_available(members: &[&Elector]) -> Verdict {
    match members
        .iter()
        .any(|it| !it.is_removed && it.can_win(members))
    {
        true => Ok(()),
        false => violation(
            "A server can be elected",
            "no server would get a majority".to_string(),
        ),
    }
}

/// Checks that the witness of two servers would vote for one, and for both unless a server was late.
pub(crate) fn allows_takeover(members: &[&Elector]) -> Verdict {
    let (servers, witness) = (&members[..2], members[2]);
    let refused: Vec<_> = servers
        .iter()
        .filter(|it| !witness.would_vote_for(it))
        .collect();
    let position = witness.log.last_position();
    match refused[..] {
        [_, _] => violation(
            "A server can be elected",
            format!("the witness has {position}, and refuses both servers"),
        ),
        [server] if servers.iter().all(|it| it.excused < position) => {
            let (id, end) = (server.id, server.log.last_position());
            let detail = format!("{id} has kept up and has {end}, but the witness has {position}");
            violation("The other server can take over", detail)
        }
        _ => Ok(()),
    }
}
