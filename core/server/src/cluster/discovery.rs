//! [`Discovery`]: periodic handshakes with all peers, to find peers that have moved, report unreachable peers, and decide when
//! to bootstrap.
//!
//! Raft's own messages are not enough for this: followers send each other nothing, and nobody contacts a removed node.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::sync::Arc;
use std::time::{Duration, Instant};

use raftbare::NodeId;
use raftbare_service::bootstrap;
use raftbare_service::control_plane::Timing;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tracing::{Level, info, warn};

use crate::cluster::certificates;
use crate::cluster::problem_table::TWO_CLUSTERS;
use crate::cluster::routine::{ROUTINE_LIMIT, is_routine};
use crate::net::handshake::{PeerInfo, Refusal};
use crate::net::peers::Peers;
use crate::net::surveyor::identify_all;
use crate::net::tls_report::TlsFailure;
use crate::{Problem, Status};

/// The interval between rounds until the cluster is bootstrapped, and the shortest interval afterwards.
const BOOTSTRAP_INTERVAL: Duration = Duration::from_millis(100);
/// The interval while this node has a problem.
const PROBLEM_INTERVAL: Duration = Duration::from_millis(500);
/// The interval while this node is healthy.
const HEALTHY_INTERVAL: Duration = Duration::from_secs(10);
/// A peer is reported only after it has been unreachable for this long, because it may just be restarting.
const GRACE: Duration = Duration::from_secs(3);

/// Returns how long a node waits for the handshakes of an existing cluster before it bootstraps alone.
pub(crate) fn claim_window(timing: Timing) -> Duration {
    Duration::from_millis(timing.stretch(1_000))
}

/// The result of one round of discovery.
#[derive(Debug)]
pub(crate) struct Report {
    pub(crate) problems: Vec<Problem>,
    /// The members of the initial cluster, if this node must bootstrap it now.
    pub(crate) initial_cluster: Option<Vec<PeerInfo>>,
}

#[derive(Debug)]
pub(crate) struct Discovery {
    peers: Arc<Peers>,
    status: watch::Receiver<Status>,
    /// The addresses in `first_nodes`.
    configured: BTreeMap<u64, String>,
    /// The peer list, if the node has one.
    listed: Vec<String>,
    /// The listed address at which a node of another cluster responded in the last round.
    foreign: Option<String>,
    /// The addresses that peers reported in the last round, by node ID.
    gossip: Vec<(u64, String)>,
    unreachable: BTreeMap<u64, Outage>,
}

/// The failed handshakes with one peer since its last successful handshake.
#[derive(Debug)]
struct Outage {
    since: Instant,
    /// Since when the peer refuses this node, instead of being silent.
    refused_since: Option<Instant>,
    /// The reasons that were already logged, each with its level.
    logged: BTreeSet<(Level, String)>,
}

/// A peer's identity, and the member addresses that it knows.
type Found = (PeerInfo, BTreeMap<u64, String>);

/// A failed handshake.
#[derive(Debug)]
struct Failure {
    problem: Problem,
    /// The cause of `problem`, if it lies in TLS files.
    tls_problem: Option<Problem>,
    address: String,
    reason: String,
}

impl Discovery {
    pub(crate) fn new(
        peers: Arc<Peers>,
        status: watch::Receiver<Status>,
        configured: BTreeMap<u64, String>,
        listed: Vec<String>,
    ) -> Self {
        Self {
            peers,
            status,
            configured,
            listed,
            foreign: None,
            gossip: Vec::new(),
            unreachable: BTreeMap::new(),
        }
    }

    pub(crate) async fn run(mut self, timing: Timing, report: impl Fn(Report)) {
        if self.peers.identity.waits_to_bootstrap_alone() {
            sleep(claim_window(timing)).await;
        }
        loop {
            let begun = Instant::now();
            report(self.round().await);
            // Back off if the round was slow: more handshakes would not help an overloaded machine.
            sleep(BOOTSTRAP_INTERVAL.max(begun.elapsed())).await;
            let end = Instant::now() + HEALTHY_INTERVAL;
            while self.peers.identity.info().first_nodes.is_none() && Instant::now() < end {
                let is_woken = timeout(PROBLEM_INTERVAL, self.peers.changed.notified())
                    .await
                    .is_ok();
                if is_woken
                    || (self.listed.len() > 1 && self.status.borrow().is_only_server())
                    || !self.unreachable.is_empty()
                    || !self.status.borrow().problems.is_empty()
                {
                    break;
                }
            }
        }
    }

    /// Handshakes with all peers concurrently, and applies the [`bootstrap`] rule to their responses.
    async fn round(&mut self) -> Report {
        let own = self.peers.identity.info();
        let peer_ids = self.peer_ids(&own);
        self.unreachable.retain(|id, _| peer_ids.contains(id));
        let mut searches = JoinSet::new();
        for id in peer_ids {
            let (peers, hints) = (self.peers.clone(), self.hints(id));
            searches.spawn(async move { (id, search(&peers, id, hints).await) });
        }
        self.gossip.clear();
        let (mut problems, mut members) = (Vec::new(), vec![own.clone()]);
        for (id, result) in BTreeMap::from_iter(searches.join_all().await) {
            match result {
                Ok((peer, nodes)) => {
                    // The cluster exists without this node, as after `restore`.
                    let is_left_out = peer.cluster.is_some()
                        && !(nodes.is_empty() || nodes.contains_key(&own.id));
                    if is_left_out
                        && own.first_nodes.is_some()
                        && !problems.contains(&Problem::NotJoined)
                    {
                        problems.push(Problem::NotJoined);
                    }
                    members.push(peer);
                    self.unreachable.remove(&id);
                    self.gossip.extend(nodes);
                }
                Err(failure) => {
                    let is_initial = own.first_nodes.is_some();
                    let tls_problem = failure.tls_problem;
                    let problem = self.on_failure(id, failure, is_initial);
                    problems.extend(problem.and(tls_problem));
                    problems.extend(problem.filter(|it| is_initial || self.is_relevant(it)));
                }
            }
        }
        problems.extend(self.ask_listed(&members).await);
        for (id, address) in &self.gossip {
            self.peers.compare(*id, address);
        }
        let ids = Vec::from_iter(own.first_nodes.unwrap_or_default().into_keys());
        // The handshake fails with a peer that has another initial cluster.
        let is_new = |id| {
            members
                .iter()
                .any(|member| member.id == id && member.first_nodes.is_some())
        };
        let initial_cluster = bootstrap::is_due(own.id, &ids, is_new).then_some(members);
        Report {
            problems,
            initial_cluster,
        }
    }

    /// A joining node also gets the addresses of nodes whose join has failed. Once it has a leader, it misses only members.
    fn is_relevant(&self, problem: &Problem) -> bool {
        let Problem::Unreachable { node } = problem else {
            return true;
        };
        let status = self.status.borrow();
        status.leader.is_none() || status.members.iter().any(|it| it.id == node.get())
    }

    /// Asks the listed peers that are not among `members` who they are. That finds members that have all moved at once, and
    /// other clusters: two nodes that were both restored would otherwise never meet.
    async fn ask_listed(&mut self, members: &[PeerInfo]) -> Option<Problem> {
        let mut others = self.listed.clone();
        others.retain(|address| members.iter().all(|member| member.address != *address));
        let service = self.peers.identity.details().service;
        let found = identify_all(others, &service, self.peers.tls.as_ref()).await;
        for (address, peer) in &found {
            let store = self
                .peers
                .identity
                .with_membership(|it| Some(it.get(peer.id)?.store));
            // A member that has never registered has no store ID yet. The handshake of a link checks its cluster.
            let is_member = || {
                self.status
                    .borrow()
                    .members
                    .iter()
                    .any(|it| it.id == peer.id)
            };
            if store.map_or_else(is_member, |store| store == peer.store) {
                self.gossip.push((peer.id, address.clone()));
            }
        }
        let own = self.peers.identity.info();
        let cluster = own.cluster?;
        let is_foreign =
            |(_, peer): &(String, PeerInfo)| peer.cluster.is_some_and(|other| other != cluster);
        let foreign = found
            .into_iter()
            .find(is_foreign)
            .map(|(address, _)| address);
        if let Some(address) = foreign.as_ref().filter(|_| foreign != self.foreign) {
            warn!(address, "this listed peer belongs to another cluster");
        }
        self.foreign = foreign;
        let (node, trouble) = (NodeId::new(own.id), TWO_CLUSTERS);
        self.foreign
            .as_ref()
            .map(|_| Problem::Troubled { node, trouble })
    }

    fn peer_ids(&self, own: &PeerInfo) -> Vec<u64> {
        let mut ids: Vec<_> = match &own.first_nodes {
            Some(nodes) => nodes.keys().copied().collect(),
            None if !self.status.borrow().has_vote => self.peers.known_ids(),
            None => self
                .status
                .borrow()
                .members
                .iter()
                .filter(|it| !it.is_witness)
                .map(|it| it.id)
                .collect(),
        };
        ids.retain(|id| *id != own.id);
        ids
    }

    /// Returns all candidate addresses of a peer.
    fn hints(&self, id: u64) -> BTreeSet<String> {
        let gossip = self.gossip.iter().filter(|it| it.0 == id).map(|it| &it.1);
        let listed = self.peers.identity.member_addresses().remove(&id);
        gossip
            .chain(self.configured.get(&id))
            .cloned()
            .chain(listed)
            .collect()
    }

    /// Records a failed handshake, and logs each distinct reason once. Returns the problem once the grace period is over.
    fn on_failure(&mut self, id: u64, failure: Failure, is_bootstrapping: bool) -> Option<Problem> {
        let Failure {
            problem,
            address,
            reason,
            ..
        } = failure;
        let outage = self.unreachable.entry(id).or_insert_with(|| Outage {
            since: Instant::now(),
            refused_since: None,
            logged: BTreeSet::new(),
        });
        // The successor of a replaced member refuses this node, until this node has applied the removal.
        let refused_since = outage.refused_since.unwrap_or_else(Instant::now);
        outage.refused_since = (!is_routine(problem)).then_some(refused_since);
        let has_lasted = outage.since.elapsed() >= GRACE;
        let is_fault = match outage.refused_since {
            Some(since) => since.elapsed() >= GRACE,
            None => outage.since.elapsed() >= ROUTINE_LIMIT,
        };
        let mut is_news = |level| outage.logged.insert((level, reason.clone()));
        if is_bootstrapping {
            if is_news(Level::INFO) {
                info!(id, address, %reason, "waiting for this node before bootstrapping the cluster");
            }
        } else if is_fault {
            if is_news(Level::WARN) {
                warn!(id, address, %reason, "cannot connect to this node");
            }
        } else if has_lasted && is_routine(problem) && is_news(Level::INFO) {
            info!(id, address, %reason, "cannot connect to this node");
        }
        has_lasted.then_some(problem)
    }
}

/// Tries a peer's current address, and then the other candidates.
async fn search(peers: &Peers, id: u64, mut hints: BTreeSet<String>) -> Result<Found, Failure> {
    let current = peers.links.address(id).unwrap_or_default();
    hints.retain(|it| *it != current);
    let failure = match probe(peers, id, &current).await {
        Ok(found) => return Ok(found),
        Err(failure) => failure,
    };
    for address in hints {
        if let Ok(found) = probe(peers, id, &address).await {
            info!(id, address, "found this node at another address");
            peers.confirm(id, address);
            return Ok(found);
        }
    }
    Err(failure)
}

async fn probe(peers: &Peers, to: u64, address: &str) -> Result<Found, Failure> {
    let (identity, node) = (&peers.identity, NodeId::new(to));
    let failure = |problem, reason: String| Failure {
        problem,
        tls_problem: None,
        address: address.to_owned(),
        reason,
    };
    if address.is_empty() {
        return Err(failure(
            Problem::Unreachable { node },
            "the address is not known yet".to_owned(),
        ));
    }
    let dialed = peers.probe(to, address).await;
    let (welcome, details) = dialed.map_err(|error| match error.kind() {
        ErrorKind::InvalidData => Failure {
            tls_problem: TlsFailure::of(&error)
                .map(|failure| certificates::of_failure(to, failure)),
            ..failure(Problem::RefusedBy { node }, error.to_string())
        },
        _ => failure(Problem::Unreachable { node }, error.to_string()),
    })?;
    // An unrelated node at an outdated address must not be able to stop this node with a refusal.
    if peers.links.address(to).as_deref() == Some(address) {
        identity.stop_if_refused(&welcome);
    }
    let peer = identity.check_welcome(to, welcome);
    let peer = peer.map_err(|refusal| match refusal {
        Refusal::NoStore => failure(Problem::Unreachable { node }, refusal.to_string()),
        _ => failure(Problem::RefusedBy { node }, refusal.to_string()),
    })?;
    Ok((peer, details.nodes))
}
