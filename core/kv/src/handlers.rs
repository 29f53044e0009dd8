//! Request handlers: they turn the requests of clients into calls of the service.
//!
//! May import `client` (to query other nodes), `protocol` and `pairs`.

pub(crate) mod leader;
pub(crate) mod membership;

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, RandomState};
use std::time::Duration;

use raftbare::NodeId;
use raftbare::replica::Refusal;
use raftbare_server::StateMachine;
use raftbare_server::custom::{Access, Inside};
use raftbare_service::engine::{ClientWrite, Error};

use crate::handlers::leader::refused;
use crate::pairs::{Outcome, Pairs, Write};
use crate::protocol::{Answer, MAX_COMMAND, Meter, Request, Status, encode};

/// Handles a request on the leader.
pub(crate) async fn handle<M: StateMachine + Send + AsRef<Pairs>>(
    node: &Access<M>,
    request: Request,
) -> Answer {
    match request {
        Request::Open => {
            let session = RandomState::new().hash_one(());
            match apply(node, session, 0, None).await {
                Answer::Written(_) => Answer::Written(Outcome::Opened(session)),
                other => other,
            }
        }
        Request::Write {
            session,
            number,
            write,
        } => apply(node, session, number, Some(write)).await,
        Request::Get { key } => match node.read(move |it| it.as_ref().0.get(&key).cloned()).await {
            Some(Ok(value)) => Answer::Value(value),
            _ => Answer::Unknown,
        },
        Request::AddNode { id, address } => Box::pin(membership::add(node, id, address))
            .await
            .unwrap_or_else(|early| early),
        Request::RemoveNode { id } => membership::remove(node, NodeId::new(id)).await,
        Request::TransferLeadership { to } => membership::transfer(node, NodeId::new(to)).await,
        Request::Status => node
            .visit(|it| Answer::Status(status(&it).into()))
            .await
            .unwrap_or(Answer::Unknown),
    }
}

/// Maps a client's sequence number to the one in the log. Clients count writes from 1, but in the log, 1 is the command that
/// opens the session.
pub(crate) fn seq_in_log(number: u64) -> u64 {
    number.saturating_add(1)
}

async fn apply<M: StateMachine + Send>(
    node: &Access<M>,
    session: u64,
    number: u64,
    write: Option<Write>,
) -> Answer {
    let (command, number) = (encode(&write), seq_in_log(number));
    drop(write);
    if command.len() > MAX_COMMAND {
        return refused(Refusal::TooLong(MAX_COMMAND));
    }
    // A client has one write in flight, so this write acknowledges all earlier ones.
    let write = ClientWrite {
        session,
        number,
        open_from: number,
        command,
    };
    match node.write(write).await {
        Some(Ok(outcome)) => {
            postcard::from_bytes(&outcome).map_or(Answer::Unknown, Answer::Written)
        }
        Some(Err(Error::UnknownSession)) => Answer::Written(Outcome::NoSession),
        Some(Err(busy @ Error::Busy)) => Answer::TryAgain(busy.to_string()),
        _ => match node
            .visit(move |it| it.engine.replicated().is_overtaken(session, number))
            .await
        {
            Some(true) => Answer::Written(Outcome::Overtaken),
            _ => Answer::Unknown,
        },
    }
}

fn status<M: StateMachine>(inside: &Inside<'_, M>) -> Status {
    let (replica, times) = (inside.engine.replica(), inside.store_times);
    let node = replica.node();
    let raw_ids = |ids: &BTreeSet<NodeId>| ids.iter().map(|id| id.get()).collect();
    let progress = |to: NodeId| {
        let len = replica.snapshot()?.len();
        Some((to.get(), replica.snapshot_progress(to)?, len))
    };
    let incoming = replica.incoming_snapshot();
    Status {
        id: node.id().get(),
        role: node.role().to_string(),
        term: node.current_term().get(),
        leader: node.leader_id().map(NodeId::get),
        last: node.log().last_position().index.get(),
        commit: node.commit_index().get(),
        applied: inside.engine.applied(),
        snapshot: node.log().snapshot_position().index.get(),
        voters: raw_ids(&node.config().voters),
        new_voters: raw_ids(&node.config().new_voters),
        non_voters: raw_ids(&node.config().non_voters),
        sending: node.peers().filter_map(progress).collect(),
        receiving: incoming.map(|(snapshot, received)| (received, snapshot.len())),
        meter: Meter {
            core_ns: nanos(inside.busy),
            store_ns: nanos(times.sum()),
            total_ns: nanos(Duration::from_millis(inside.now_ms)),
            transactions: times.counts().sum(),
        },
    }
}

fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}
