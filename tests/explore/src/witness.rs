//! Clusters of two servers and a [witness](raftbare::witness), and the properties that keep them available.
//!
//! | Property | Holds if |
//! |---|---|
//! | Own disk first | each position that a leader sends to the witness is on that leader's disk |
//! | Answered before counted | a leader counts the witness only for entries that it had stored when it sent an answered call |
//! | No vote without the commits | the witness would refuse a server whose disk lacks an entry that the other has committed |
//! | A server can be elected | the witness would vote for at least one server, if both restarted now |
//! | The other server can take over | it would vote for both, unless its position is from a time when a server was late |
//!
//! A server is late from a timeout of the leader that finds a call unanswered, until it has answered all calls and has the
//! whole log. The explorer sees that in the messages, and does not ask the code under test.

use raftbare::NodeId;
use raftbare_sim::checker::Verdict;

use crate::properties::violation;
use crate::step::Local;

mod flaw;
mod leading;
mod voter;

pub use flaw::WitnessFlaw;
pub use leading::Leading;
pub use voter::Voter;

/// The number of the witness.
pub const WITNESS: NodeId = NodeId::new(3);

/// The part of a member that only exists in a cluster with a witness.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Part {
    /// It is one of the servers.
    Server(Box<Leading>),
    /// It is the witness. Its `Server` has an idle node, and the record as its disk.
    Witness(Box<Voter>),
}

impl Part {
    /// The part of this member at its first start.
    #[must_use]
    pub fn new(id: NodeId, flaw: Option<WitnessFlaw>) -> Self {
        match id == WITNESS {
            true => Self::Witness(Box::new(Voter::new(flaw))),
            false => Self::Server(Box::new(Leading::new(flaw))),
        }
    }

    /// The part of a server after its crash.
    pub(crate) fn restarted(&self) -> Self {
        match self {
            Self::Server(leading) => Self::Server(Box::new(leading.restarted())),
            Self::Witness(voter) => Self::Witness(voter.clone()),
        }
    }
}

/// §5.4.1: checks that the witness guards the commits of each server against the other one.
pub fn guards_commits(servers: [&Local; 2], voter: &Voter) -> Verdict {
    for (node, other) in [(0, 1), (1, 0)].map(|(a, b)| (servers[a].node(), &servers[b].server)) {
        let (index, disk) = (node.commit_index(), &other.disk);
        let Some((position, _)) = node.log().get_position_and_config(index) else {
            continue;
        };
        let has_it = index <= disk.snapshot.position.index || disk.entries.contains(position);
        if !has_it && voter.would_vote_for(other.id, disk.entries.last_position()) {
            let detail = format!(
                "the witness would vote for {}, which lacks {position}",
                other.id
            );
            return violation("No vote without the commits", detail);
        }
    }
    Ok(())
}

/// Checks that the witness does not stand in the way of an election.
pub fn is_available(servers: [&Local; 2], voter: &Voter) -> Verdict {
    let ends = servers.map(|it| (it.server.id, it.server.disk.entries.last_position()));
    let refused: Vec<_> = ends
        .into_iter()
        .filter(|&(id, end)| !voter.would_vote_for(id, end))
        .collect();
    let position = voter.position();
    match refused[..] {
        [_, _] => violation(
            "A server can be elected",
            format!("the witness has {position}, and refuses both servers"),
        ),
        [(id, end)] if servers.iter().all(|it| it.excused() < position) => violation(
            "The other server can take over",
            format!("{id} has kept up and has {end}, but the witness has {position}"),
        ),
        _ => Ok(()),
    }
}
