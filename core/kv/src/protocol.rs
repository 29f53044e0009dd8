//! The wire protocol of the key-value server. [`transport`] frames its messages.
//!
//! A connection starts with a handshake: a [`Hello`], then a [`Welcome`]. On a client connection, requests and responses then
//! alternate. A peer connection is handed to the [service](raftbare_server::Service).
//!
//! May import `pairs` and `util`.

pub mod findings;
pub mod transport;
pub mod witnesses;

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::pairs::{Outcome, Write};

/// The first frame of the handshake: who is connecting.
#[doc(alias = "handshake")]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Hello {
    Client,
    /// A peer: its node ID, and the node ID that it expects at this address.
    Node {
        from: u64,
        to: u64,
    },
}

/// The maximum size of an encoded command: the key, the value, and a few bytes for their lengths.
pub(crate) const MAX_COMMAND: usize = 1 << 15;

/// The response to a [`Hello`]: the connection is accepted, or refused with a reason.
pub type Welcome = Result<(), String>;

/// A request of a client. Only the leader serves it, except for `Status`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Request {
    /// Opens a session, in which writes are deduplicated.
    Open,
    Write {
        session: u64,
        /// The sequence number within the session, from 1. A retry repeats it.
        number: u64,
        write: Write,
    },
    /// A linearizable read.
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

/// The response to a [`Request`].
#[doc(alias = "Response")]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    Written(Outcome),
    Value(Option<String>),
    /// The membership change or the leadership transfer is complete.
    Changed,
    Status(Box<Status>),
    /// This node is not the leader, and did not execute the request. Retry at the leader, if it is known.
    NotLeader(Option<Leader>),
    /// The request was not executed. Retry at any node.
    TryAgain(String),
    /// The request may or may not have been executed. Retry only idempotent requests: reads, and writes in a session.
    Unknown,
    /// The request was rejected, and a retry will not help.
    Refused(String),
}

/// A redirect to the leader.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leader {
    pub id: u64,
    /// The leader's address, if the responding node knows it.
    pub address: Option<String>,
}

/// The status of a node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    pub id: u64,
    pub role: String,
    pub term: u64,
    pub leader: Option<u64>,
    /// The index of the last log entry.
    pub last: u64,
    /// The commit index.
    pub commit: u64,
    /// The index of the last applied entry.
    pub applied: u64,
    /// The last index that the snapshot covers.
    pub snapshot: u64,
    pub voters: Vec<u64>,
    /// The voters of the new configuration during joint consensus. Otherwise empty.
    pub new_voters: Vec<u64>,
    /// The learners: members that receive the log but do not vote.
    #[doc(alias = "learners")]
    pub non_voters: Vec<u64>,
    /// Outgoing snapshot transfers: the recipient's node ID, the bytes that it has, and the total bytes.
    pub sending: Vec<(u64, u64, u64)>,
    /// The incoming snapshot transfer: bytes received, and total bytes.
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

/// The identities of a node. They follow [`Answer::Status`] in its frame.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct NodeIdentity {
    /// The ID of the node's store. It changes if the data directory is lost.
    pub(crate) store_id: u64,
    /// The ID of the node's process. It changes with every restart.
    pub(crate) incarnation: u64,
    /// The cluster ID. `None` until the node has applied the first membership entry.
    pub(crate) cluster_id: Option<u64>,
    /// Always `false`, and never used. Written for 0.1.13: that release decodes the rest of the frame by position.
    pub(crate) keeps_old_format: bool,
}

/// How a node spends its time.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Meter {
    /// Nanoseconds that the node's thread was busy with consensus, applying commands, and responses.
    pub core_ns: u64,
    /// Nanoseconds spent storing batches.
    pub store_ns: u64,
    /// The node's uptime in nanoseconds.
    pub total_ns: u64,
    /// The number of durable transactions.
    pub transactions: u64,
}

/// Encodes a value with postcard, which supports every type of this crate.
pub fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    // Most values fit, which avoids a reallocation.
    postcard::to_extend(value, Vec::with_capacity(256))
        .expect("encoding into a Vec cannot fail for these types")
}
