//! The messages on a connection. `transport.rs` makes frames of them.
//!
//! The first frame is a [`Hello`], answered by a [`Welcome`]. On the connection of a client, requests and answers then take
//! turns. That of a node belongs to the [service](raftbare_server::Service).

pub mod findings;
pub mod transport;
pub mod witnesses;

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::pairs::{Outcome, Write};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Hello {
    Client,
    /// A node, and the node that it expects at the other end.
    Node {
        from: u64,
        to: u64,
    },
}

/// The longest key and value, with a few bytes for their lengths.
pub(crate) const MAX_COMMAND: usize = 1 << 15;

/// Whether the connection is taken; if not, why.
pub type Welcome = Result<(), String>;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Request {
    Open,
    Write {
        session: u64,
        number: u64,
        write: Write,
    },
    Get {
        key: String,
    },
    AddNode {
        id: u64,
        address: String,
    },
    RemoveNode {
        id: u64,
    },
    TransferLeadership {
        to: u64,
    },
    Status,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    Written(Outcome),
    Value(Option<String>),
    /// The members, or the leader, are those that were asked for.
    Changed,
    Status(Box<Status>),
    /// Ask there. Nothing was done.
    NotLeader(Option<Leader>),
    /// Ask again, here or elsewhere. Nothing was done.
    TryAgain(String),
    /// It may have been done or not. To ask again is right where that does no harm: a write of a session, a read.
    Unknown,
    /// It cannot be done.
    Refused(String),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leader {
    pub id: u64,
    /// The address that the answering node has for it.
    pub address: Option<String>,
}

/// The status of a node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    pub id: u64,
    pub role: String,
    pub term: u64,
    pub leader: Option<u64>,
    /// The last index in the log; what is committed of it; what is applied.
    pub last: u64,
    pub commit: u64,
    pub applied: u64,
    /// The index of the snapshot.
    pub snapshot: u64,
    pub voters: Vec<u64>,
    /// Those of the next configuration, during a change.
    pub new_voters: Vec<u64>,
    /// Those that get the log and do not vote, or not yet.
    pub non_voters: Vec<u64>,
    /// Snapshots under way to others: to whom, bytes there, bytes in all.
    pub sending: Vec<(u64, u64, u64)>,
    /// The snapshot that comes in: bytes here, bytes in all.
    pub receiving: Option<(u64, u64)>,
    pub meter: Meter,
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} in term {}, commit {} of {}, snapshot {}, voters {:?}",
            self.role, self.term, self.commit, self.last, self.snapshot, self.voters
        )?;
        if !self.non_voters.is_empty() {
            write!(f, "\n  non-voters {:?}", self.non_voters)?;
        }
        for (to, there, all) in &self.sending {
            write!(
                f,
                "\n  sends its snapshot to node {to}: {there} of {all} bytes"
            )?;
        }
        if let Some((here, all)) = self.receiving {
            write!(f, "\n  takes a snapshot: {here} of {all} bytes")?;
        }
        Ok(())
    }
}

/// Follows [`Answer::Status`] in its frame. Versions up to 0.1.3 neither send nor read it.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct About {
    /// The identities of the node's store, of its process, and of its cluster.
    pub(crate) store: u64,
    pub(crate) run: u64,
    pub(crate) cluster: Option<u64>,
    /// Whether the cluster must stay readable for versions up to 0.1.3.
    pub(crate) keeps_old_format: bool,
}

/// How a node spends its time.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Meter {
    /// Nanoseconds in which the node's own thread did not wait: for consensus, the state and the answers.
    pub core_ns: u64,
    /// Nanoseconds in which batches were stored.
    pub store_ns: u64,
    /// Nanoseconds since the start.
    pub total_ns: u64,
    /// Durable transactions.
    pub transactions: u64,
}

/// In postcard's form, which has room for all that is encoded here.
pub fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    // Most values are short, and then the bytes need not grow.
    postcard::to_extend(value, Vec::with_capacity(256))
        .expect("memory grows, and no type here refuses to be encoded")
}
