//! [`Refusal`]: why a node refuses a peer or a client.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{Action, Stop, StopKind};

/// Why a peer or a client is refused. This is sent in the handshake, so new variants go at the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Refusal {
    /// The address leads to a different node than the caller expected.
    OtherNode { expected: u64, found: u64 },
    /// The node with this ID belongs to another cluster.
    OtherCluster(u64),
    /// These two nodes are configured with different initial clusters.
    OtherList(u64, u64),
    /// The membership has this node ID with another store.
    IdUsed(u64),
    /// The node with this ID was removed from the cluster.
    Removed(u64),
    /// The member with this ID advertises no address, so nobody can join it.
    NoAddress(u64),
    /// The node with this ID is at its limit of client connections.
    Full(u64),
    /// The two ends have different service names.
    OtherService { expected: String, found: String },
    /// The other end is a witness.
    Witness,
    /// The other end has no store, and waits for a node ID.
    NoStore,
    /// The other end runs a release before 0.1.13. Only the last release shares a cluster with this one.
    TooOld,
    /// The node would misread the commands of this client. Only a client that has sent its types gets this reason.
    OtherCommands(String),
    /// The other end acts as a node, but its certificate is limited to clients.
    ClientCertificate,
}

impl Refusal {
    /// Returns whether the refused node must stop, because it can never work in this cluster.
    pub(crate) fn is_final(&self) -> bool {
        matches!(self, Self::IdUsed(_) | Self::Removed(_))
    }

    /// Returns the reason with which the refused node stops.
    pub(crate) fn to_stop(&self) -> Stop {
        let (kind, action) = match self {
            Self::Removed(_) => (StopKind::Removed, Action::RunDoctor),
            Self::IdUsed(_) => (StopKind::Refused, Action::MountVolume),
            Self::OtherCluster(_) => (StopKind::Refused, Action::RunDoctor),
            Self::Full(_) | Self::NoStore => (StopKind::Refused, Action::Restart),
            _ => (StopKind::Refused, Action::CorrectSettings),
        };
        Stop::store(kind, self.to_string()).with_action(action)
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OtherNode { expected, found } => write!(
                f,
                "this is node {found}, not node {expected}: correct the addresses"
            ),
            Self::OtherCluster(id) => write!(
                f,
                "node {id} belongs to another cluster than its peer: check the addresses, and whether one of the two has started \
                 without its volume. Until you know which side has your data, delete neither data directory"
            ),
            Self::OtherList(a, b) => write!(
                f,
                "nodes {a} and {b} have different `first_nodes`: give all nodes the same list"
            ),
            Self::IdUsed(id) => write!(
                f,
                "the cluster knows another node {id}. If the volume of node {id} is missing, mount it. If node {id} has lost its \
                 data, it has forgotten its votes, too: remove it, then let a new node join with a node ID that was never used"
            ),
            Self::Removed(id) => write!(
                f,
                "node {id} was removed from the cluster. Keep its data directory, which can have writes that the cluster \
                 lacks. To add this machine again, first check at a member that the cluster serves. Then move that directory \
                 aside, and start the node with its peer list, or else with `join` and a node ID that was never used"
            ),
            Self::NoAddress(id) => write!(
                f,
                "node {id} has no address, so no other node can join it: start it again with `first_nodes`"
            ),
            Self::OtherService { expected, found } => write!(
                f,
                "this is a node of the service {found:?}, not of {expected:?}: correct the addresses"
            ),
            Self::Witness => f.write_str(
                "this is a witness, which has no data: servers name it with `witness`, and clients connect to servers",
            ),
            Self::NoStore => f.write_str(
                "the node at this address has an empty data directory, and waits to join: its log says what it waits for",
            ),
            Self::TooOld => f.write_str(
                "the other end runs raftbare before 0.1.13, or raftbare-kv before 0.1.14: stop it, and upgrade it as in the \
                 changelog and in docs/guides/earlier-releases.md",
            ),
            Self::ClientCertificate => f.write_str(
                "a certificate that is limited to clientAuth cannot act as a node: use a node's certificate, which also allows serverAuth",
            ),
            Self::OtherCommands(reason) => f.write_str(reason),
            Self::Full(id) => write!(
                f,
                "node {id} has no room for more clients: close some, or let its process open more files (`ulimit -n`)"
            ),
        }
    }
}
