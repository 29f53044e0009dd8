//! [`WitnessLinks`]: a server's links to its witnesses.
//!
//! A witness only responds, so each server has one bidirectional link to it, over a serial port or TCP. The membership says
//! which nodes are witnesses, and their store IDs. The leader adds a witness that is in its configuration but not yet a
//! member.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use raftbare::NodeId;
use raftbare::replica::{Payload, Problem, Replica, Trouble};
use raftbare::witness::Record;
use raftbare_service::engine::{MemberState, Membership};
use raftbare_service::witness::Storage;
use tokio::sync::mpsc::{self, Receiver, Sender};
use tokio::task::AbortHandle;
use tracing::warn;

use crate::cluster::problem_table::{
    ID_USED, RECOVERED_ELSEWHERE, RECOVERY_UNFINISHED, STORAGE_FAILED, STORAGE_SLOW, SURPLUS,
};

mod endpoint;
mod serial;
mod verify_witness;

pub use endpoint::record_at;
pub(crate) use endpoint::{WitnessEndpoint, WitnessStream};
pub(crate) use verify_witness::{Verdict, WitnessReport, is_of_cluster};

/// The most messages queued for a link. Further messages are dropped, and the next heartbeat makes up for them.
const MAX_QUEUED: usize = 16;
/// A witness counts for the fault tolerance for this long after an answer: three pings.
const FRESH: Duration = Duration::from_millis(1_500);

/// Spawns the task of a link, given the witness's node ID, its endpoint, and the queue of messages for it.
pub(crate) type SpawnTask =
    Arc<dyn Fn(u64, WitnessEndpoint, Receiver<Vec<u8>>) -> AbortHandle + Send + Sync>;

/// The node thread's side of the witness links.
pub(crate) struct WitnessLinks {
    /// The configured endpoints. They override the endpoints in the membership.
    configured: BTreeMap<u64, WitnessEndpoint>,
    /// The configured node IDs that belong to a server or to a removed member.
    used_ids: Vec<u64>,
    links: BTreeMap<u64, Link>,
    spawn: SpawnTask,
}

/// A handle to the task of one link. Dropping it closes the link.
struct Link {
    endpoint: WitnessEndpoint,
    outgoing: Sender<Vec<u8>>,
    task: AbortHandle,
    report: WitnessReport,
    reported_at: Instant,
}

impl Drop for Link {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl WitnessLinks {
    pub(crate) fn new(configured: BTreeMap<u64, WitnessEndpoint>, spawn: SpawnTask) -> Self {
        let links = BTreeMap::new();
        Self {
            configured,
            used_ids: Vec::new(),
            links,
            spawn,
        }
    }

    /// Opens and closes links to match the membership, and tells the replica which members are witnesses.
    pub(crate) fn follow<P: Payload>(&mut self, membership: &Membership, replica: &mut Replica<P>) {
        self.configured.retain(|&id, _| {
            let is_free = is_free_for_witness(id, membership);
            self.used_ids.extend((!is_free).then_some(id));
            is_free
        });
        let listed = membership.members().iter().filter_map(|member| {
            let address = member.witness_address()?;
            Some((member.id, WitnessEndpoint::from_member_address(address)))
        });
        let mut endpoints: BTreeMap<_, _> = listed.collect();
        replica.set_witnesses(endpoints.keys().copied().map(NodeId::new));
        let mut configured = self.configured.clone();
        // A witness can be a member under another node ID than the configured one. A second link would call it foreign.
        configured.retain(|id, at| {
            endpoints.contains_key(id) || endpoints.values().all(|endpoint| endpoint != at)
        });
        endpoints.extend(configured);
        self.links
            .retain(|id, link| endpoints.get(id) == Some(&link.endpoint));
        for (id, endpoint) in endpoints {
            self.links.entry(id).or_insert_with(|| {
                let (outgoing, receiver) = mpsc::channel(MAX_QUEUED);
                Link {
                    task: (self.spawn)(id, endpoint.clone(), receiver),
                    report: WitnessReport::default(),
                    reported_at: Instant::now(),
                    endpoint,
                    outgoing,
                }
            });
        }
    }

    /// Queues a message for a witness, or drops it if the queue is full. Returns `false` if `to` is not a witness.
    pub(crate) fn send(&self, to: u64, message: &[u8]) -> bool {
        let link = self.links.get(&to);
        link.inspect(|it| drop(it.outgoing.try_send(message.to_vec())))
            .is_some()
    }

    /// Stores the latest report from the task of a link.
    pub(crate) fn set_report(&mut self, id: u64, report: WitnessReport) {
        if let Some(link) = self.links.get_mut(&id) {
            (link.report, link.reported_at) = (report, Instant::now());
        }
    }

    /// Returns the endpoint of a witness, and the latest report about it.
    pub(crate) fn get(&self, id: u64) -> Option<(&WitnessEndpoint, &WitnessReport)> {
        self.links.get(&id).map(|it| (&it.endpoint, &it.report))
    }

    /// Returns the witnesses that answer as members, each with the storage latency that it reports.
    pub(crate) fn answering(&self) -> impl Iterator<Item = (u64, Option<u64>)> {
        let answers = |it: &Link| it.report.record.is_some() && it.reported_at.elapsed() <= FRESH;
        let links = self.links.iter().filter(move |it| answers(it.1));
        links.map(|(id, link)| (*id, link.report.store_ms))
    }

    /// Appends the problems that concern witnesses.
    pub(crate) fn add_problems<P: Payload>(
        &self,
        replica: &Replica<P>,
        problems: &mut Vec<Problem>,
    ) {
        let node = replica.node();
        for (&id, Link { report, .. }) in &self.links {
            if let Some(problem) = report.problem {
                // The link's diagnosis is more specific than the replica's.
                problems
                    .retain(|it| ![problem, Problem::MemberSilent(NodeId::new(id))].contains(it));
                problems.push(problem);
            }
            problems.extend(report.tls_problem);
            let node = NodeId::new(id);
            let trouble = match Storage::of(report.store_ms) {
                Storage::Healthy | Storage::Unknown => None,
                Storage::Slow => Some(STORAGE_SLOW),
                Storage::Failed => Some(STORAGE_FAILED),
            };
            problems.extend(trouble.map(|trouble| Problem::Troubled { node, trouble }));
        }
        add_surplus(replica, problems);
        if node.config().voters.len() == 2 && self.links.is_empty() {
            let (nodes, trouble) = (self.used_ids.iter().copied().map(NodeId::new), ID_USED);
            problems.extend(nodes.map(|node| Problem::Troubled { node, trouble }));
        }
        add_ahead(
            replica,
            self.links.values().filter_map(|it| it.report.record),
            problems,
        );
    }
}

/// Reports the missing servers, if a witness knows entries that this node lacks.
pub(crate) fn add_ahead<P: Payload>(
    replica: &Replica<P>,
    records: impl IntoIterator<Item = Record>,
    problems: &mut Vec<Problem>,
) {
    let node = replica.node();
    let is_ahead = |it: Record| it.position_for(node.id()) > node.log().last_position();
    if node.leader_id().is_none() && records.into_iter().any(is_ahead) {
        let is_only = replica.servers().count() == 1;
        let is_missing =
            |&node: &NodeId| is_only || problems.contains(&Problem::Unreachable { node });
        let missing: Vec<_> = replica.servers().filter(is_missing).collect();
        problems.extend(
            missing
                .into_iter()
                .map(|node| Problem::WitnessAhead { node }),
        );
    }
}

/// Returns the trouble that server `own` reports about a witness that server `by` has dismissed.
pub(crate) fn dismissal(by: u64, own: u64) -> Trouble {
    match by == own {
        true => RECOVERY_UNFINISHED,
        false => RECOVERED_ELSEWHERE,
    }
}

/// Reports the last of several witnesses, if the servers alone are not a majority.
fn add_surplus<P: Payload>(replica: &Replica<P>, problems: &mut Vec<Problem>) {
    let voters = &replica.node().config().voters;
    let witnesses = || voters.iter().copied().filter(|id| replica.is_witness(*id));
    let count = witnesses().count();
    if count < 2 || 2 * count < voters.len() {
        return;
    }
    // A witness is then always in use, although there may be no server to start.
    if !replica
        .servers()
        .any(|id| problems.contains(&Problem::MemberSilent(id)))
    {
        problems.retain(|it| !matches!(it, Problem::WitnessInUse { .. }));
    }
    let trouble = SURPLUS;
    problems.extend(
        witnesses()
            .max()
            .map(|node| Problem::Troubled { node, trouble }),
    );
}

/// Returns whether a witness can have this node ID, and logs a warning if not.
fn is_free_for_witness(id: u64, membership: &Membership) -> bool {
    let Some(other) = membership
        .get(id)
        .filter(|it| it.witness_address().is_none())
    else {
        return true;
    };
    let reason = match other.standing {
        MemberState::Removed => "was removed",
        _ => "is a server",
    };
    warn!(
        "node {id} {reason}: take witness {id} out of the settings, or give it a node ID that was never used"
    );
    false
}
