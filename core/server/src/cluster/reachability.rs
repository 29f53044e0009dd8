//! Finds out which members answer now, so that a change that cannot succeed is refused with its reason.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::net::peers::Peers;
use crate::util::tasks::task;
use crate::{Problem, Status};

/// How long a member may take to answer before a change is refused. It may just be restarting.
const PATIENCE: Duration = Duration::from_secs(1);
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Returns the address of a server if it completes a handshake, or else the reason.
pub(crate) async fn check_server(peers: &Peers, id: u64) -> Result<String, String> {
    let address = peers.links.address(id).ok_or("its address is not known")?;
    let handshake = peers.probe(id, &address).await;
    let (welcome, _) = handshake.map_err(|error| error.to_string())?;
    let peer = peers.identity.check_welcome(id, welcome);
    peer.map(|_| address).map_err(|it| it.to_string())
}

/// Returns the problem that keeps a witness from voting, as its link has found it.
pub(crate) fn witness_problem(status: &Status, id: u64) -> Option<Problem> {
    status
        .problems
        .iter()
        .copied()
        .find(|problem| match problem {
            Problem::Unreachable { node }
            | Problem::RefusedBy { node }
            | Problem::MemberLostData(node)
            | Problem::WitnessForeign { witness: node } => node.get() == id,
            _ => false,
        })
}

/// Fails if `to` is a server that does not answer.
pub(crate) async fn check_transfer(peers: &Peers, to: u64) -> Result<(), String> {
    let check = || async move {
        check_server(peers, to).await.map(drop).map_err(|reason| {
            format!("node {to} does not answer ({reason}), so it cannot lead: start it, or choose another voter")
        })
    };
    patiently(check).await
}

/// Fails if a majority of the voters answers, but not a majority of those that remain without node `id`.
pub(crate) async fn check_removal(
    peers: &Arc<Peers>,
    status: &Status,
    id: u64,
) -> Result<(), String> {
    let voters = status.members.iter().filter(|it| it.is_voter).count();
    if voters == 1 || !status.members.iter().any(|it| it.id == id && it.is_voter) {
        return Ok(());
    }
    let check = || async move {
        let mut down = silent_voters(peers, status).await;
        let has_majority = 2 * down.len() < voters;
        down.remove(&id);
        let Some((first, reason)) = down.first_key_value() else {
            return Ok(());
        };
        match has_majority && 2 * down.len() >= voters - 1 {
            false => Ok(()),
            true => Err(format!(
                "without node {id}, the cluster would have no majority, because node {first} does not answer ({reason}): \
                 start node {first}, or remove it first"
            )),
        }
    };
    patiently(check).await
}

/// Returns the voters that do not answer, with the reasons.
async fn silent_voters(peers: &Arc<Peers>, status: &Status) -> BTreeMap<u64, String> {
    let (mut silent, mut checks) = (BTreeMap::new(), JoinSet::new());
    let voters = status.members.iter().filter(|it| it.is_voter);
    for member in voters.filter(|it| it.id != peers.identity.id()) {
        let (id, peers) = (member.id, peers.clone());
        if !member.is_witness {
            checks.spawn(task(async move {
                Some((id, check_server(&peers, id).await.err()?))
            }));
        } else if witness_problem(status, id).is_some() {
            silent.insert(id, "the link to this witness is down".into());
        }
    }
    silent.extend(checks.join_all().await.into_iter().flatten());
    silent
}

async fn patiently<F: Future<Output = Result<(), String>>>(
    check: impl Fn() -> F,
) -> Result<(), String> {
    let begun = Instant::now();
    loop {
        match check().await {
            Err(_) if begun.elapsed() < PATIENCE => sleep(RETRY_PAUSE).await,
            result => return result,
        }
    }
}
