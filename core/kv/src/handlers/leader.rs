//! Helpers for the handlers that run on the leader.

use std::time::{Duration, Instant};

use raftbare::replica::{Payload, Refusal, Replica};
use raftbare::{ClusterConfig, LogIndex, NodeId};
use raftbare_server::StateMachine;
use raftbare_server::custom::{Access, Inside};
use tokio::time::sleep;

use crate::protocol::{Answer, Leader};

/// A slower membership change gets [`Answer::TryAgain`] with its progress, before the client times out and tries another
/// node.
pub(crate) const CHANGE_TIMEOUT: Duration = Duration::from_secs(1);

/// Runs a closure on the node's thread. The closure's error is the response to the client.
pub(crate) async fn visit<M: StateMachine + Send, T: Send + 'static>(
    node: &Access<M>,
    visit: impl FnOnce(Inside<'_, M>) -> Result<T, Answer> + Send + 'static,
) -> Result<T, Answer> {
    node.visit(visit).await.ok_or(Answer::Unknown)?
}

/// Retries `step` while it returns [`Answer::TryAgain`], for at most [`CHANGE_TIMEOUT`].
pub(crate) async fn retry<M: StateMachine + Send>(
    node: &Access<M>,
    step: impl Fn(Inside<'_, M>) -> Answer + Copy + Send + 'static,
) -> Answer {
    let started = Instant::now();
    loop {
        match node.visit(step).await {
            Some(Answer::TryAgain(_)) if started.elapsed() < CHANGE_TIMEOUT => {
                sleep(Duration::from_millis(10)).await;
            }
            answer => return answer.unwrap_or(Answer::Unknown),
        }
    }
}

/// Returns whether this node is the leader, and has applied all entries of earlier terms.
pub(crate) fn is_ready_leader<M: StateMachine>(inside: &Inside<'_, M>) -> bool {
    let node = inside.engine.replica().node();
    let applied = node
        .log()
        .get_position_and_config(LogIndex::new(inside.engine.applied()));
    node.role().is_leader() && applied.is_some_and(|(it, _)| it.term == node.current_term())
}

pub(crate) fn not_ready() -> Answer {
    Answer::TryAgain("the leader has not applied its log yet".into())
}

/// Returns the configuration, if it is committed and no change is in progress.
pub(crate) fn committed_config<P: Payload>(replica: &Replica<P>) -> Option<&ClusterConfig> {
    let node = replica.node();
    let (_, config) = node.log().get_position_and_config(node.commit_index())?;
    (config == node.config() && !config.is_joint_consensus()).then_some(config)
}

/// Redirects the client to `leader`. The frontend fills in the address when it sends the response.
pub(crate) fn not_leader(leader: Option<u64>) -> Answer {
    Answer::NotLeader(leader.map(|id| Leader { id, address: None }))
}

/// Maps a refusal of the replica to a redirect, a permanent error, or a request to retry.
pub(crate) fn refused(refusal: Refusal) -> Answer {
    match refusal {
        Refusal::NotLeader(leader) => not_leader(leader.map(NodeId::get)),
        Refusal::TooLong(_) | Refusal::Config | Refusal::Stopped => {
            Answer::Refused(refusal.to_string())
        }
        _ => Answer::TryAgain(refusal.to_string()),
    }
}
