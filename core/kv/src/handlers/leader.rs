//! The parts that the requests to a leader share.

use std::time::{Duration, Instant};

use raftbare::replica::{Payload, Refusal, Replica};
use raftbare::{ClusterConfig, LogIndex, NodeId};
use raftbare_server::StateMachine;
use raftbare_server::custom::{Access, Inside};
use tokio::time::sleep;

use crate::protocol::{Answer, Leader};

/// A change that takes longer gets [`Answer::TryAgain`] with its progress, before the client turns to another node.
pub(crate) const CHANGE: Duration = Duration::from_secs(1);

/// Runs a function on the thread of the node. Its error is the answer to the client.
pub(crate) async fn visit<M: StateMachine + Send, T: Send + 'static>(
    node: &Access<M>,
    visit: impl FnOnce(Inside<'_, M>) -> Result<T, Answer> + Send + 'static,
) -> Result<T, Answer> {
    node.visit(visit).await.ok_or(Answer::Unknown)?
}

/// Repeats a step while it answers [`Answer::TryAgain`], for at most [`CHANGE`].
pub(crate) async fn repeat<M: StateMachine + Send>(
    node: &Access<M>,
    step: impl Fn(Inside<'_, M>) -> Answer + Copy + Send + 'static,
) -> Answer {
    let begun = Instant::now();
    loop {
        match node.visit(step).await {
            Some(Answer::TryAgain(_)) if begun.elapsed() < CHANGE => {
                sleep(Duration::from_millis(10)).await;
            }
            answer => return answer.unwrap_or(Answer::Unknown),
        }
    }
}

/// Returns whether this node leads, and has applied all entries of earlier leaders.
pub(crate) fn is_settled<M: StateMachine>(inside: &Inside<'_, M>) -> bool {
    let node = inside.engine.replica().node();
    let applied = node
        .log()
        .get_position_and_config(LogIndex::new(inside.engine.applied()));
    node.role().is_leader() && applied.is_some_and(|(it, _)| it.term == node.current_term())
}

pub(crate) fn not_ready() -> Answer {
    Answer::TryAgain("the leader has not applied its log yet".into())
}

/// Returns the members, if they are committed and no change is in progress.
pub(crate) fn committed<P: Payload>(replica: &Replica<P>) -> Option<&ClusterConfig> {
    let node = replica.node();
    let (_, config) = node.log().get_position_and_config(node.commit_index())?;
    (config == node.config() && !config.is_joint_consensus()).then_some(config)
}

/// Sends the client to this node. The address is added when the answer leaves.
pub(crate) fn not_leader(leader: Option<u64>) -> Answer {
    Answer::NotLeader(leader.map(|id| Leader { id, address: None }))
}

pub(crate) fn refused(refusal: Refusal) -> Answer {
    match refusal {
        Refusal::NotLeader(leader) => not_leader(leader.map(NodeId::get)),
        Refusal::TooLong(_) | Refusal::Config | Refusal::Stopped => {
            Answer::Refused(refusal.to_string())
        }
        _ => Answer::TryAgain(refusal.to_string()),
    }
}
