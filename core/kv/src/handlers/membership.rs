//! Membership changes and leadership transfer: `add-node`, `remove-node` and `transfer`.

use raftbare::replica::{Payload, Problem, Refusal, Replica};
use raftbare::{LogIndex, NodeId};
use raftbare_server::StateMachine;
use raftbare_server::custom::{Access, Inside};
use raftbare_service::engine::{Change, Error, Refused};
use tokio::time::sleep;

use crate::client::inspect;
use crate::client::witness;
use crate::handlers::leader::{
    CHANGE_TIMEOUT, committed_config, is_ready_leader, not_ready, refused, retry, visit,
};
use crate::protocol::{Answer, NodeIdentity, Status};

/// A running node that the operator wants to add.
#[derive(Debug)]
struct Candidate {
    status: Status,
    info: NodeIdentity,
}

impl Candidate {
    /// Queries the node at `address`. Fails unless it is node `id`, and the only running node with that ID.
    async fn probe<M: StateMachine + Send>(
        node: &Access<M>,
        id: u64,
        address: &str,
    ) -> Result<Self, Answer> {
        let unreachable = |error| match witness::has_answered(&error) {
            true => Answer::Refused(format!(
                "{address} is the address of a witness: start it with --join, or the servers with --witness"
            )),
            false => Answer::TryAgain(format!(
                "node {id} has not answered yet: is it running at {address}? ({error})"
            )),
        };
        let (status, info) = inspect(address).await.map_err(unreachable)?;
        if status.id != id {
            return Err(Answer::Refused(format!(
                "{address} is the address of node {}, not of node {id}",
                status.id
            )));
        }
        if let Some(known) = node.address(id).filter(|it| it != address)
            && let Ok((duplicate, other)) = inspect(&known).await
            && duplicate.id == id
            && info.incarnation != other.incarnation
        {
            return Err(Answer::Refused(format!(
                "another node {id} is running at {known}: give the new one a data directory of its own, and a node ID that was never used"
            )));
        }
        Ok(Self { status, info })
    }

    fn of_another_cluster(&self) -> Answer {
        let id = self.status.id;
        Answer::Refused(format!(
            "node {id} belongs to another cluster, and can have the only copy of its data: check the address. To add that \
             machine, start it with another --dir, and without `init`"
        ))
    }

    /// Returns the candidate's store ID, if it may join this cluster.
    fn check<M: StateMachine>(&self, inside: &Inside<'_, M>) -> Result<u64, Answer> {
        let (id, membership) = (self.status.id, inside.engine.replicated().membership());
        let info = self.info;
        let is_listed = membership
            .get(id)
            .is_some_and(|it| it.store == info.store_id);
        // A member that was down when the old format ended has no entry, and no cluster ID.
        let config = inside.engine.replica().node().config();
        let is_unregistered = config.contains(NodeId::new(id))
            && membership.get(id).is_none()
            && info.cluster_id.is_none();
        let is_known = is_listed || is_unregistered || info.cluster_id == membership.cluster();
        match is_known || self.status.last == 0 {
            true => Ok(info.store_id),
            false if is_ready_leader(inside) => Err(self.of_another_cluster()),
            false => Err(not_ready()),
        }
    }
}

/// Adds a voter. Until the node has caught up, the client gets its progress and must retry.
pub(crate) async fn add<M: StateMachine + Send>(
    node: &Access<M>,
    id: u64,
    address: String,
) -> Result<Answer, Answer> {
    let candidate = Candidate::probe(node, id, &address).await?;
    let store = visit(node, move |it| candidate.check(&it)).await?;
    let change = Change::Add {
        id,
        address: address.clone(),
        store,
    };
    match node.change(change, sleep(CHANGE_TIMEOUT)).await {
        Some(Ok(())) => {}
        Some(Err(Error::Refused(reason))) if reason != Refused::Silent => {
            return Err(Answer::Refused(format!(
                "node {id} cannot be added: {reason}"
            )));
        }
        _ => {
            return visit(node, move |it| {
                Ok(catch_up_progress(it.engine.replica(), NodeId::new(id)))
            })
            .await;
        }
    }
    // A former voter may have moved to an address that the other nodes do not know.
    match inspect(&address).await {
        Ok((status, _)) if status.leader.is_some() => Ok(Answer::Changed),
        _ => Err(Answer::TryAgain(format!(
            "the leader does not reach node {id} at {address}: correct --peers at the other nodes"
        ))),
    }
}

/// Tells the client to retry, and how far node `id` is from becoming a voter.
fn catch_up_progress<P: Payload>(replica: &Replica<P>, id: NodeId) -> Answer {
    let node = replica.node();
    Answer::TryAgain(match node.match_index(id) {
        None | Some(LogIndex::ZERO) => {
            format!("node {id} has not answered yet: check the addresses in --peers")
        }
        Some(matched) => format!(
            "node {id} lacks {} entries of the log",
            node.log().last_position().index.get() - matched.get()
        ),
    })
}

/// Removes a node. A server can be added again as long as it has its store.
pub(crate) async fn remove<M: StateMachine + Send>(node: &Access<M>, id: NodeId) -> Answer {
    // A partitioned leader may have a stale membership. A linearizable read confirms its leadership first.
    if node.read(|_| ()).await != Some(Ok(())) {
        return Answer::Unknown;
    }
    // The servers keep their links to a witness until the membership retires its node ID.
    if node.has_witness(id.get()) {
        return match node
            .change(Change::Remove(id.get()), sleep(CHANGE_TIMEOUT))
            .await
        {
            Some(Ok(())) => Answer::Changed,
            Some(Err(Error::Refused(reason))) => Answer::Refused(reason.to_string()),
            _ => not_committed(),
        };
    }
    let removed = retry(node, move |inside| {
        let replica = inside.engine.replica_mut();
        if committed_config(replica).is_some_and(|it| !it.contains(id)) {
            return Answer::Changed;
        }
        match inside.engine.may_remove(id, inside.now_ms) {
            Ok(true) => {}
            Ok(false) => return refused(Refusal::NoMajority),
            Err(reason) => return Answer::Refused(reason.to_string()),
        }
        let replica = inside.engine.replica_mut();
        match replica.remove_member(id) {
            Ok(_) => not_committed(),
            Err(Refusal::Config) if replica.node().config().voters.len() > 1 => {
                Answer::Refused("the last server cannot be removed: a witness has no data".into())
            }
            Err(Refusal::Config) => Answer::Refused("the last voter cannot be removed".into()),
            Err(refusal) => refused(refusal),
        }
    });
    removed.await
}

fn not_committed() -> Answer {
    Answer::TryAgain("the change is not committed yet; is a majority of the nodes running?".into())
}

/// Starts a leadership transfer (thesis §3.10). The client gets [`Answer::TryAgain`], and finds the new leader on a retry.
pub(crate) async fn transfer<M: StateMachine + Send>(node: &Access<M>, to: NodeId) -> Answer {
    let started = node.visit(move |inside| {
        let replica = inside.engine.replica_mut();
        if replica.node().role().is_leader() && replica.node().id() == to {
            return Answer::Changed;
        }
        if replica.is_witness(to) {
            return Answer::Refused(format!(
                "node {to} is a witness, which has no data and cannot lead"
            ));
        }
        // Each transfer holds up all writes until it ends, and each retry of the client would begin another.
        if replica
            .problems()
            .any(|problem| problem == Problem::MemberSilent(to))
        {
            return Answer::TryAgain(format!("node {to} does not answer: is it running?"));
        }
        match replica.transfer_leadership(to) {
            Ok(()) => Answer::TryAgain(format!("node {to} has not taken over yet: is it running?")),
            // No transfer is in progress, so the target itself is wrong.
            Err(it @ Refusal::Target(_)) if replica.node().transfer_target().is_none() => {
                Answer::Refused(it.to_string())
            }
            Err(refusal) => refused(refusal),
        }
    });
    started.await.unwrap_or(Answer::Unknown)
}
