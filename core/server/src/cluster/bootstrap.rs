//! [`Bootstrap`]: keeps a node with an empty data directory from starting a second cluster unnoticed.
//!
//! The [bootstrap rule](raftbare_service::bootstrap) relies on asking the other initial nodes. A node that is configured as the
//! only initial node has nobody to ask, so after losing its data, it would start a new cluster. But the members that have
//! joined its old cluster keep connecting to its address, and expect its node ID there. Each such handshake is a *claim*.
//!
//! The members make claims if a majority of them is up, or if one has a snapshot.
//!
//! | The members connect | The node |
//! |---|---|
//! | during the second for which the node listens before it bootstraps | does not start |
//! | later, to the same process | stops. Its data directory has the only copy of the writes since its start |
//! | after the node has restarted or gained a member | **keeps serving** and reports a problem, so that a wrong address in another cluster cannot stop it. While the node is alone, `backup` does not replace an existing file |
//!
//! A node in `first_nodes` learns its cluster's identity with the first log entries. Until then, another cluster that has this
//! node's address by mistake can stop the node, with "the cluster knows another node".

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use raftbare::replica::Problem;
use raftbare::{Node, NodeId};
use raftbare_service::engine::Membership;

use crate::cluster::join;
use crate::cluster::problem_table::{JOINING, LISTED_ELSEWHERE, NEVER_JOINED, NOT_A_MEMBER};
use crate::{Status, Stop, StopKind};

/// How long a claim is reported as a problem. Members repeat their handshakes more often than this.
const CLAIM: Duration = Duration::from_secs(10);

/// What this process knows about the origin of its cluster.
#[derive(Debug)]
pub(crate) struct Bootstrap {
    /// The initial cluster, if this process started without data and is one of its members.
    initial_cluster: Option<BTreeMap<u64, String>>,
    /// The node IDs in the setting `first_nodes`.
    configured: Vec<u64>,
    /// Whether this process bootstraps alone or has done so, and its cluster has never had another member.
    is_unconfirmed: bool,
    /// Whether the node is configured with `join`, but became a voter in another way, such as `restore`.
    has_ignored_join: bool,
    last_claim: Option<Instant>,
    /// Whether the node has a peer list, and therefore joins by itself.
    pub(crate) has_peer_list: bool,
}

impl Bootstrap {
    /// `nodes`: the configured nodes, including this one. `has_join`: the settings name a member to join through.
    /// `may_bootstrap` means that the node has no data, and does not wait for another node or an operator to add it.
    pub(crate) fn new(
        nodes: BTreeMap<u64, String>,
        has_join: bool,
        store_dir: &Path,
        node: &Node,
        may_bootstrap: bool,
    ) -> Self {
        Self {
            configured: nodes.keys().copied().collect(),
            is_unconfirmed: may_bootstrap && nodes.len() == 1,
            initial_cluster: may_bootstrap.then_some(nodes),
            has_ignored_join: has_join
                && node.config().voters.contains(&node.id())
                && !join::has_started(store_dir),
            last_claim: None,
            has_peer_list: false,
        }
    }

    pub(crate) fn initial_cluster(&self) -> Option<&BTreeMap<u64, String>> {
        self.initial_cluster.as_ref()
    }

    /// Handles a claim by a member of another cluster. Returns an error if this node must stop.
    pub(crate) fn on_claim(&mut self, node: &Node, member: u64) -> Result<(), Stop> {
        self.last_claim = Some(Instant::now());
        if !self.is_unconfirmed {
            return Ok(());
        }
        let id = node.id();
        let writes = match node.config().voters.is_empty() {
            true => "",
            false => {
                " Before that, move this data directory aside: it has the only copy of any writes since this start."
            }
        };
        Err(Stop::store(
            StopKind::MissingData,
            format!(
                "node {id} started with an empty data directory, but node {member} of an existing cluster lists it as a \
                 member, so its volume is probably missing. Mount the volume, and start the node again.{writes} If the volume \
                 is lost, remove node {id} from that cluster, and use `join` with a node ID that was never used. If this is \
                 meant to be a new cluster, stop the other one or correct its addresses"
            ),
        ))
    }

    /// Tracks the membership. Call this after each turn.
    pub(crate) fn update(&mut self, node: &Node) {
        if node.peers().next().is_some() {
            (self.is_unconfirmed, self.has_ignored_join) = (false, false);
        }
    }

    pub(crate) fn add_problems(
        &self,
        node: &Node,
        membership: &Membership,
        problems: &mut Vec<Problem>,
    ) {
        let config = node.config();
        let troubled = |node, trouble| Problem::Troubled { node, trouble };
        if !config.voters.contains(&node.id()) {
            if self.has_peer_list {
                problems.retain(|it| *it != Problem::NotJoined);
                problems.push(troubled(node.id(), JOINING));
            }
            return;
        }
        if self.last_claim.is_some_and(|it| it.elapsed() < CLAIM) {
            problems.push(troubled(node.id(), LISTED_ELSEWHERE));
        }
        if self.has_ignored_join {
            problems.push(troubled(node.id(), NEVER_JOINED));
        }
        let unlisted = self
            .configured
            .iter()
            .filter(|id| membership.get(**id).is_none());
        let never_members = unlisted
            .map(|id| NodeId::new(*id))
            .filter(|id| !config.contains(*id));
        problems.extend(never_members.map(|id| troubled(id, NOT_A_MEMBER)));
    }
}

/// Returns whether this node is alone, and another cluster claims it.
pub(crate) fn may_lack_volume(status: &Status) -> bool {
    let is_claim = |it: &Problem| matches!(it, Problem::Troubled { trouble, .. } if *trouble == LISTED_ELSEWHERE);
    status.members.len() == 1 && status.problems.iter().any(is_claim)
}

/// The error of a node that has no data and must not bootstrap.
pub(crate) fn forbidden(id: u64, store_dir: &Path) -> Stop {
    Stop::store(
        StopKind::MissingData,
        format!(
            "node {id} has no data in {}, and may not bootstrap: mount its volume, or correct the path. A new node needs \
             `join`. Only the first start of a new cluster needs `allow_bootstrap(true)`, on all its nodes",
            store_dir.display()
        ),
    )
}
