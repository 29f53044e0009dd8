//! [`Scout`]: greets the other nodes now and then. It finds those that have moved, and names those that are out of reach.
//!
//! Raft's own messages are not enough for this: followers send each other nothing, and nobody calls a removed node.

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
/// The pause between two rounds before the cluster begins.
const FOUNDING: Duration = Duration::from_millis(100);
/// The pause while this node has a problem.
const TROUBLED: Duration = Duration::from_millis(500);
/// The pause otherwise.
const CALM: Duration = Duration::from_secs(10);
/// A node that is out of reach for less time is no problem: it may just restart.
const GRACE: Duration = Duration::from_secs(3);

/// The result of a round.
#[derive(Debug)]
pub(crate) struct Report {
    pub(crate) problems: Vec<Problem>,
    /// The nodes of the cluster that this node must create now.
    pub(crate) founders: Option<Vec<PeerInfo>>,
}

#[derive(Debug)]
pub(crate) struct Scout {
    peers: Arc<Peers>,
    status: watch::Receiver<Status>,
    /// The addresses in `first_nodes`.
    given: BTreeMap<u64, String>,
    /// The addresses that other nodes have named in the last round.
    heard: Vec<(u64, String)>,
    /// For each node that is out of reach: since when, and the reasons that are in the log.
    missing: BTreeMap<u64, (Instant, BTreeSet<String>)>,
}

/// The card of a node, and the addresses that it knows.
type Found = (PeerInfo, BTreeMap<u64, String>);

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
            // On a machine that is too busy for handshakes, more of them would not help.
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

    /// Greets all other nodes at once.
    ///
    /// The node with the lowest number creates the cluster, once all first nodes are up and new. If fewer were enough, a
    /// node that has lost its data could create a second cluster while others are down.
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

    /// Returns all addresses at which a node may be.
    fn hints(&self, id: u64) -> BTreeSet<String> {
        let heard = self.heard.iter().filter(|it| it.0 == id).map(|it| &it.1);
        let listed = self.peers.identity.listed().remove(&id);
        heard
            .chain(self.given.get(&id))
            .cloned()
            .chain(listed)
            .collect()
    }

    /// Logs each reason once why a node is out of reach. Returns the problem if it has lasted.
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

/// Looks for a node at its present address, and then at the others.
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
    // A stranger at an old address must not stop this node.
    if peers.links.address(to).as_deref() == Some(address) {
        identity.stop_if_refused(&welcome);
    }
    let card = identity.check_welcome(to, welcome);
    let card = card.map_err(|refusal| missed(Problem::RefusedBy { node }, refusal.to_string()))?;
    Ok((card, details.unwrap_or_default().nodes))
}
