//! Request handlers that propose old-format commands, for a cluster that has not been upgraded yet.

use raftbare::replica::Refusal;
use raftbare::{LogPosition, NodeId};
use raftbare_server::Role;
use raftbare_server::custom::{Access, Inside};

use super::machine::Machine;
use super::state::{Command, State};
use crate::handlers;
use crate::handlers::leader::{self, is_ready_leader, refused, retry};
use crate::handlers::membership::{Candidate, catch_up_progress};
use crate::pairs::Outcome;
use crate::protocol::{Answer, MAX_COMMAND, Request, encode};

/// Handles a request on the leader.
pub(crate) async fn handle(node: &Access<Machine>, request: Request) -> Answer {
    let answer = match request {
        Request::Open => open(node).await,
        Request::Write {
            session,
            number,
            write,
        } => {
            self::write(
                node,
                (session, number),
                Command::Write {
                    session,
                    number,
                    write,
                },
            )
            .await
        }
        Request::AddNode { id, address } => add(node, id, address).await,
        request => {
            let mut status = node.status().clone();
            // The service would forward a read to the next leader, which may run an old version.
            tokio::select! {
                answer = handlers::handle(node, request) => Ok(answer),
                _ = status.wait_for(|it| it.role != Role::Leader) => Err(Answer::Unknown),
            }
        }
    };
    answer.unwrap_or_else(|early| early)
}

async fn open(node: &Access<Machine>) -> Result<Answer, Answer> {
    let position = leader::visit(node, |mut it| propose(&mut it, &Command::Open)).await?;
    outcome(node, position, move |_| {
        Some(Outcome::Opened(position.index.get()))
    })
    .await
}

async fn write(
    node: &Access<Machine>,
    (session, number): (u64, u64),
    command: Command,
) -> Result<Answer, Answer> {
    let proposed = leader::visit(node, move |mut it| {
        let old = &it.engine.machine().old;
        Ok((
            old.sessions.contains_key(&session),
            propose(&mut it, &command)?,
        ))
    });
    let (had_session, position) = proposed.await?;
    // If the session expired in the meantime, it is unknown whether that happened before or after the write.
    outcome(node, position, move |it| {
        it.outcome_of(session, number)
            .or((!had_session).then_some(Outcome::NoSession))
    })
    .await
}

/// Waits until a proposal is applied, and reads its outcome from the state.
async fn outcome(
    node: &Access<Machine>,
    position: LogPosition,
    read: impl FnOnce(&State) -> Option<Outcome> + Send + 'static,
) -> Result<Answer, Answer> {
    let (mut status, index) = (node.status().clone(), position.index.get());
    let _ = status
        .wait_for(|it| {
            it.applied >= index || it.role != Role::Leader || it.term > position.term.get()
        })
        .await
        .is_ok();
    let outcome = leader::visit(node, move |Inside { engine, .. }| {
        // In another term, a different entry may have this index.
        let is_applied =
            engine.applied() >= index && engine.replica().node().current_term() == position.term;
        let is_known = is_applied && engine.replicated().is_inherited();
        read(&engine.machine().old)
            .filter(|_| is_known)
            .ok_or(Answer::Unknown)
    });
    outcome.await.map(Answer::Written)
}

async fn add(node: &Access<Machine>, id: u64, address: String) -> Result<Answer, Answer> {
    let candidate = Candidate::probe(node, id, &address).await?;
    // Without cluster IDs, only some nodes of other clusters can be distinguished from former members.
    let leader = node.status().borrow().leader;
    let is_foreign = candidate.info.is_some_and(|it| it.cluster_id.is_some())
        || (candidate.status.role == "leader" && leader != Some(id));
    let foreign = is_foreign.then(|| candidate.of_another_cluster());
    let command = Command::Address {
        id,
        address: address.clone(),
    };
    let prepared = leader::visit(node, move |mut it| {
        check_format(&it)?;
        foreign.map_or(Ok(()), Err)?;
        // There is no need to wait for this command: the new configuration follows it in the log.
        propose(&mut it, &command)
    });
    prepared.await?;
    node.set_address(id, address);
    let added = retry(node, move |inside| {
        let (replica, id) = (inside.engine.replica_mut(), NodeId::new(id));
        if leader::committed_config(replica).is_some_and(|it| it.voters.contains(&id)) {
            return Answer::Changed;
        }
        replica
            .add_member(id)
            .map_or_else(refused, |_| catch_up_progress(replica, id))
    });
    Ok(added.await)
}

fn propose(inside: &mut Inside<'_, Machine>, command: &Command) -> Result<LogPosition, Answer> {
    check_format(inside)?;
    let (command, replica) = (encode(command), inside.engine.replica_mut());
    if command.len() > MAX_COMMAND {
        return Err(refused(Refusal::TooLong(MAX_COMMAND)));
    }
    replica
        .propose(command.into())
        .map_err(|it| refused(it.reason))?;
    Ok(replica.node().log().last_position())
}

fn check_format(inside: &Inside<'_, Machine>) -> Result<(), Answer> {
    match is_ready_leader(inside) && inside.engine.replicated().is_inherited() {
        true => Ok(()),
        false => Err(leader::not_ready()),
    }
}
