//! [`Scout`]: periodic handshakes with all peers, to find peers that have moved, report unreachable peers, and decide when
//! to bootstrap.
//!
//! Raft's own messages are not enough for this: followers send each other nothing, and nobody contacts a removed node.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::sync::Arc;
use std::time::{Duration, Instant};

use raftbare::NodeId;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use crate::net::handshake::PeerInfo;
use crate::net::peers::Peers;
use crate::{Problem, Status};

/// How long a node waits for the handshakes of an existing cluster before it bootstraps alone.
const LISTEN: Duration = Duration::from_secs(1);
/// The interval between rounds until the cluster is bootstrapped, and the shortest interval afterwards.
const FOUNDING: Duration = Duration::from_millis(100);
/// The interval while this node has a problem.
const TROUBLED: Duration = Duration::from_millis(500);
/// The interval while this node is healthy.
const CALM: Duration = Duration::from_secs(10);
/// A peer is reported only after it has been unreachable for this long, because it may just be restarting.
const GRACE: Duration = Duration::from_secs(3);

/// The result of one round of discovery.
#[derive(Debug)]
pub(crate) struct Report {
    pub(crate) problems: Vec<Problem>,
    /// The members of the initial cluster, if this node must bootstrap it now.
    pub(crate) founders: Option<Vec<PeerInfo>>,
}

#[derive(Debug)]
pub(crate) struct Scout {
    peers: Arc<Peers>,
    status: watch::Receiver<Status>,
    /// The addresses in `first_nodes`.
    given: BTreeMap<u64, String>,
    /// The addresses that peers reported in the last round, by node ID.
    heard: Vec<(u64, String)>,
    /// For each unreachable peer: since when it is unreachable, and the reasons that were already logged.
    missing: BTreeMap<u64, (Instant, BTreeSet<String>)>,
}

/// A peer's identity, and the member addresses that it knows.
type Found = (PeerInfo, BTreeMap<u64, String>);

/// A failed handshake.
#[derive(Debug)]
struct Missed {
    problem: Problem,
    address: String,
    reason: String,
}

impl Scout {
    pub(crate) fn new(
        peers: Arc<Peers>,
        status: watch::Receiver<Status>,
        given: BTreeMap<u64, String>,
    ) -> Self {
        Self {
            peers,
            status,
            given,
            heard: Vec::new(),
            missing: BTreeMap::new(),
        }
    }

    pub(crate) async fn run(mut self, report: impl Fn(Report)) {
        if self.peers.identity.waits_to_bootstrap_alone() {
            sleep(LISTEN).await;
        }
        loop {
            let begun = Instant::now();
            report(self.round().await);
            // Back off if the round was slow: more handshakes would not help an overloaded machine.
            sleep(FOUNDING.max(begun.elapsed())).await;
            let end = Instant::now() + CALM;
            while self.peers.identity.info().first_nodes.is_none() && Instant::now() < end {
                let is_woken = timeout(TROUBLED, self.peers.changed.notified())
                    .await
                    .is_ok();
                if is_woken || !self.missing.is_empty() || !self.status.borrow().problems.is_empty()
                {
                    break;
                }
            }
        }
    }

    /// Handshakes with all peers concurrently.
    ///
    /// The node with the lowest ID bootstraps the cluster, once *all* members of the initial cluster are up and have no
    /// data. If fewer were enough, a node that has lost its data could bootstrap a second cluster while others are down.
    async fn round(&mut self) -> Report {
        let own = self.peers.identity.info();
        let others = self.others(&own);
        self.missing.retain(|id, _| others.contains(id));
        let mut searches = JoinSet::new();
        for id in others {
            let (peers, hints) = (self.peers.clone(), self.hints(id));
            searches.spawn(async move { (id, search(&peers, id, hints).await) });
        }
        self.heard.clear();
        let (mut problems, mut cards, mut are_new) =
            (Vec::new(), vec![own.clone()], own.first_nodes.is_some());
        for (id, result) in BTreeMap::from_iter(searches.join_all().await) {
            are_new &= result.as_ref().is_ok_and(|it| it.0.first_nodes.is_some());
            match result {
                Ok((card, nodes)) => {
                    // The cluster exists without this node, as after `restore`.
                    let is_left_out = card.cluster.is_some()
                        && !(nodes.is_empty() || nodes.contains_key(&own.id));
                    if is_left_out
                        && own.first_nodes.is_some()
                        && !problems.contains(&Problem::NotJoined)
                    {
                        problems.push(Problem::NotJoined);
                    }
                    cards.push(card);
                    self.missing.remove(&id);
                    self.heard.extend(nodes);
                }
                Err(missed) => problems.extend(self.miss(id, missed, own.first_nodes.is_some())),
            }
        }
        let founders = (are_new && cards.iter().all(|it| it.id >= own.id)).then_some(cards);
        Report { problems, founders }
    }

    fn others(&self, own: &PeerInfo) -> Vec<u64> {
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
        let heard = self.heard.iter().filter(|it| it.0 == id).map(|it| &it.1);
        let listed = self.peers.identity.listed().remove(&id);
        heard
            .chain(self.given.get(&id))
            .cloned()
            .chain(listed)
            .collect()
    }

    /// Records a failed handshake, and logs each distinct reason once. Returns the problem once the grace period is over.
    fn miss(&mut self, id: u64, missed: Missed, is_founding: bool) -> Option<Problem> {
        let Missed {
            problem,
            address,
            reason,
        } = missed;
        let (since, logged) = self
            .missing
            .entry(id)
            .or_insert_with(|| (Instant::now(), BTreeSet::new()));
        let has_lasted = since.elapsed() >= GRACE;
        if (is_founding || has_lasted) && logged.insert(reason.clone()) {
            match is_founding {
                true => {
                    info!(id, address, %reason, "waits for this node before the cluster can begin");
                }
                false => warn!(id, address, %reason, "cannot connect to this node"),
            }
        }
        has_lasted.then_some(problem)
    }
}

/// Tries a peer's current address, and then the other candidates.
async fn search(peers: &Peers, id: u64, mut hints: BTreeSet<String>) -> Result<Found, Missed> {
    let present = peers.links.address(id).unwrap_or_default();
    hints.retain(|it| *it != present && !peers.routes.contains_key(&id));
    let missed = match visit(peers, id, &present).await {
        Ok(found) => return Ok(found),
        Err(missed) => missed,
    };
    for address in hints {
        if let Ok(found) = visit(peers, id, &address).await {
            info!(id, address, "has found this node at another address");
            peers.confirm(id, address);
            return Ok(found);
        }
    }
    Err(missed)
}

async fn visit(peers: &Peers, to: u64, address: &str) -> Result<Found, Missed> {
    let (identity, node) = (&peers.identity, NodeId::new(to));
    let missed = |problem, reason: String| Missed {
        problem,
        address: address.to_owned(),
        reason,
    };
    if address.is_empty() {
        return Err(missed(
            Problem::Unreachable { node },
            "the address is not known yet".to_owned(),
        ));
    }
    let greeted = peers.probe(to, address).await;
    let (welcome, details) = greeted.map_err(|error| match error.kind() {
        ErrorKind::InvalidData => missed(Problem::RefusedBy { node }, error.to_string()),
        _ => missed(Problem::Unreachable { node }, error.to_string()),
    })?;
    // An unrelated node at an outdated address must not be able to stop this node with a refusal.
    if peers.links.address(to).as_deref() == Some(address) {
        identity.stop_if_refused(&welcome);
    }
    let card = identity.check_welcome(to, welcome);
    let card = card.map_err(|refusal| missed(Problem::RefusedBy { node }, refusal.to_string()))?;
    Ok((card, details.unwrap_or_default().nodes))
}
