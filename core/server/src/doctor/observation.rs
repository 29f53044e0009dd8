//! [`Observation`]: the input of the doctor. It is also a message of the admin protocol.

use std::collections::BTreeMap;
use std::fmt::Display;

use raftbare::replica::{Payload, Problem};
use raftbare_service::RawMachine;
use raftbare_service::engine::{Engine, MemberState, Membership};
use serde::{Deserialize, Serialize};

use super::health::NodeHealth;
use crate::cluster::problem_table::{Kind, NO_STATUS};
use crate::cluster::status::problem_kind::shown;
use crate::net::handshake::{PeerInfo, Refusal};
use crate::net::tls::Tls;
use crate::net::tls_report::TlsFailure;
use crate::{Finding, Status};

/// What was found at the address of a server. Witnesses are known only from the problems of the servers.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Observation {
    /// The address that was asked.
    pub address: String,
    /// The result.
    pub answer: Answer,
}

/// The result of asking an address.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(
    clippy::large_enum_variant,
    reason = "there is one for each node, and most are views"
)]
pub enum Answer {
    /// Nothing responds, for this reason.
    Silent(String),
    /// Something responds that is not a server of this service.
    Stranger(String),
    /// A server responds. It can belong to any cluster, or to none.
    Server(View),
}

/// What a server says about itself.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct View {
    /// The node ID, or 0 if the node waits for one.
    pub id: u64,
    /// The store ID, or 0 if it is unknown.
    pub store: u64,
    /// The cluster ID. A restarted node may not know it until the next commit.
    pub cluster: Option<u64>,
    /// Whether a linearizable read has just completed. `None` if the node has only completed a handshake, which tells
    /// neither its log nor its problems.
    pub serves: Option<bool>,
    /// The leader that the node knows.
    pub leader: Option<u64>,
    /// The current term.
    pub term: u64,
    /// The term and the index of the last log entry.
    pub last_entry: (u64, u64),
    /// The members. A node without data has none.
    pub members: Vec<MemberView>,
    /// The peer list, if the node has one. Each of its addresses is meant to be a member.
    pub peers: Vec<String>,
    /// During joint consensus, the node IDs of the second set of voters, which also needs a majority.
    pub new_voters: Vec<u64>,
    /// The node IDs of former members.
    pub removed: Vec<u64>,
    /// The store ID of the asking node, if this node has refused it as foreign.
    pub refuses: Option<u64>,
    /// The log index of a command that `skip` can drop.
    pub halted_at: Option<u64>,
    /// Whether the node runs a new binary whose upgrade is held.
    pub is_upgrade_held: bool,
    /// The node's problems. After only a handshake, the asking node adds why it has got no more.
    pub problems: Vec<Finding>,
    /// The absolute path of the node's admin socket.
    pub socket: Option<String>,
    /// The node's TLS files, if it uses TLS.
    pub tls_files: Option<TlsFiles>,
    /// The addresses at which the TLS handshake has just failed. Only the asking node has any.
    pub failed_handshakes: Vec<FailedHandshake>,
}

/// The absolute paths of a node's TLS files.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct TlsFiles {
    /// The certificate of the CA.
    pub ca: String,
    /// The node's certificate.
    pub certificate: String,
    /// The private key.
    pub key: String,
}

impl TlsFiles {
    pub(crate) fn of(tls: &Tls) -> Option<Self> {
        let absolute = |path| Some(std::path::absolute(path).ok()?.to_str()?.to_owned());
        let [ca, certificate, key] = tls.paths().map(absolute);
        Some(Self {
            ca: ca?,
            certificate: certificate?,
            key: key?,
        })
    }
}

/// Why an address has given [`Answer::Stranger`], if the reason lies in TLS files.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct FailedHandshake {
    /// The address that was asked.
    pub address: String,
    /// Whether the files at that address are certainly at fault. Otherwise, those of the asking node can be.
    pub is_peers_fault: bool,
    /// The description.
    pub reason: String,
}

impl FailedHandshake {
    pub(crate) fn new(address: &str, failure: &TlsFailure) -> Self {
        let defect = failure.peer_defect.as_ref();
        Self {
            address: address.to_owned(),
            is_peers_fault: defect.is_some(),
            reason: defect.unwrap_or(&failure.text).clone(),
        }
    }
}

/// A member, as one server lists it.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct MemberView {
    /// The node ID.
    pub id: u64,
    /// The address, or the device of a witness.
    pub address: String,
    /// The store ID, or 0 if it is unknown.
    pub store: u64,
    /// Whether the member votes.
    pub is_voter: bool,
    /// Whether the member is a witness.
    pub is_witness: bool,
}

impl View {
    /// Returns the view of a simulated server with these problems.
    pub fn of_engine<M: RawMachine, P: Payload>(
        engine: &Engine<M, P>,
        membership: &Membership,
        problems: &[Problem],
        serves: bool,
    ) -> Self {
        let node = engine.replica().node();
        let members = node.config().unique_nodes().map(|id| MemberView {
            id: id.get(),
            address: membership
                .get(id.get())
                .map_or("", |member| {
                    member.witness_address().unwrap_or(&member.address)
                })
                .to_owned(),
            store: membership.get(id.get()).map_or(0, |member| member.store),
            is_voter: node.config().voters.contains(&id),
            is_witness: engine.replica().is_witness(id),
        });
        let last = node.log().last_position();
        Self {
            id: node.id().get(),
            leader: node.leader_id().map(raftbare::NodeId::get),
            term: node.current_term().get(),
            is_upgrade_held: engine.is_upgrade_held(),
            last_entry: (last.term.get(), last.index.get()),
            new_voters: node.config().new_voters.iter().map(|it| it.get()).collect(),
            members: members.collect(),
            ..Self::common(membership, problems, serves)
        }
    }

    /// Returns what a handshake tells: the peer, and the addresses of the servers that it lists.
    pub(crate) fn of_handshake(peer: &PeerInfo, nodes: BTreeMap<u64, String>) -> Self {
        let member = |(id, address)| MemberView {
            id,
            address,
            store: if id == peer.id { peer.store } else { 0 },
            is_voter: true,
            is_witness: false,
        };
        Self {
            id: peer.id,
            store: peer.store,
            cluster: peer.cluster,
            members: nodes.into_iter().map(member).collect(),
            ..Self::default()
        }
    }

    /// Adds what it tells that this server has refused the asking node.
    pub(crate) fn add_refusal(&mut self, refusal: &Refusal, asking: &PeerInfo) {
        match refusal {
            Refusal::Removed(id) => self.removed.push(*id),
            Refusal::OtherCluster(_) | Refusal::IdUsed(_) => self.refuses = Some(asking.store),
            _ => {}
        }
        self.add_missing_status(refusal);
    }

    /// Adds that this server gives no status, although its release has one. `status` counts such a server as not serving.
    pub(crate) fn add_missing_status(&mut self, reason: impl Display) {
        self.problems.push(Finding {
            kind: NO_STATUS.kind.label().into(),
            node: Some(self.id).filter(|id| *id != 0),
            fact: NO_STATUS.fact_with(&[("reason", &reason)]),
            remedy: NO_STATUS.advice.action.here(),
        });
    }

    pub(crate) fn of_status(status: &Status, membership: &Membership, serves: bool) -> Self {
        let members = status.members.iter().map(|member| MemberView {
            id: member.id,
            address: member.address.clone(),
            store: membership.get(member.id).map_or(0, |listed| listed.store),
            is_voter: member.is_voter,
            is_witness: member.is_witness,
        });
        let common = Self::common(membership, &status.problems, serves);
        Self {
            id: status.id,
            leader: status.leader,
            term: status.term,
            is_upgrade_held: status.is_upgrade_held,
            last_entry: status.last_entry,
            new_voters: status.new_voters.clone(),
            members: members.collect(),
            halted_at: status.long_command.or(common.halted_at),
            ..common
        }
    }

    fn common(membership: &Membership, problems: &[Problem], serves: bool) -> Self {
        let members = membership.members().iter();
        Self {
            cluster: membership.cluster(),
            serves: Some(serves),
            removed: members
                .filter(|it| it.standing == MemberState::Removed)
                .map(|it| it.id)
                .collect(),
            halted_at: shown(problems).find_map(|problem| match problem {
                Problem::CommandPanicked { index } | Problem::CommandUnreadable { index } => {
                    Some(index)
                }
                _ => None,
            }),
            problems: shown(problems).map(Finding::of).collect(),
            ..Self::default()
        }
    }

    pub(super) fn health(&self) -> NodeHealth {
        NodeHealth {
            serves: self.serves,
            has_problems: !self.problems.is_empty(),
        }
    }

    pub(crate) fn serves(&self) -> bool {
        self.serves == Some(true)
    }

    pub(crate) fn has_data(&self) -> bool {
        !self.members.is_empty()
    }

    pub(super) fn reports(&self, kinds: &[Kind]) -> bool {
        self.problems
            .iter()
            .any(|it| kinds.contains(&it.known_kind()))
    }

    pub(crate) fn is(&self, member: &MemberView) -> bool {
        self.id == member.id && (self.store == member.store || self.store == 0 || member.store == 0)
    }
}
