//! Clusters with a [witness](raftbare::witness), and their additional properties.
//!
//! | Property | Holds if |
//! |---|---|
//! | Own disk first | each position that a leader sends to the witness is on that leader's disk |
//! | Answered before counted | a leader counts the witness only for entries that it had stored when it sent an answered call |
//! | No late call ends a grant | a leader asks for a grant only above all positions that it has sent |
//! | Acknowledged is stored | the witness has a grant or a position for each entry for which a leader counts it |
//! | No vote without the commits | no majority would vote for a server whose disk lacks a committed entry |
//! | The old leader is fenced | no command or read that is submitted after a dismissal succeeds |
//! | Only one server is recovered | after a dismissal, only the same server can dismiss the witness again |
//! | The other server can take over | the witness would vote for both servers, unless its position is from a time when a server was late |
//!
//! A server is late from a timeout of the leader that finds a call unanswered, until it has answered all calls and has the
//! whole log. The explorer sees that in the messages, and does not ask the code under test. Only searches of three members
//! without an opening check the last property. The other properties do not depend on when a leader finds a server late.
//!
//! `recover` is the dismissal of witness 3 by any server, at any time. That server then takes no more steps, because it is
//! stopped at first and refuses its former peers afterwards. Its messages in flight still arrive.

use raftbare::NodeId;

use crate::bounds::Bounds;

mod dismissal;
mod flaw;
mod leading;
mod milestone;
mod voter;

pub use flaw::WitnessFlaw;
pub use leading::Leading;
pub use milestone::Milestone;
pub use voter::Voter;

/// The node ID of the first witness.
pub const WITNESS: NodeId = NodeId::new(3);

/// The node IDs of the first witness, and of the witness that can replace it.
pub const WITNESSES: [NodeId; 2] = [WITNESS, NodeId::new(5)];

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
    pub fn new(id: NodeId, bounds: &Bounds) -> Self {
        match WITNESSES.contains(&id) {
            true => Self::Witness(Box::new(Voter::new(id, bounds.witness_flaw))),
            false => Self::Server(Box::new(Leading::new(bounds))),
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
