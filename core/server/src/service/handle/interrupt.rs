//! Skips a database command that is still running.
//!
//! An interrupt reaches each node at a different point, so it must not become the command's result. The node rolls the command
//! back, and halts apply as after a panic. Only a log entry skips the command. This node requests that entry when every server
//! has promised not to complete the command, or, if the operator repeats the call, every server that responds. The request for
//! a promise uses the admin protocol, because the threads of the other nodes are blocked too.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;

use super::NodeHandle;
use crate::admin::protocol::{self, Reply, Request, Session};
use crate::cluster::reachability::check_server;
use crate::net::peers::Peers;
use crate::util::tasks::task;
use crate::{Error, Problem, Status};

const REPLY_TIMEOUT: Duration = Duration::from_secs(4);

impl NodeHandle {
    /// Returns whether this node is applying that command, or has interrupted it.
    pub(crate) fn can_interrupt(&self, index: u64) -> bool {
        self.running.current().is_some_and(|it| it.0 == index)
            || self.running.was_interrupted(index)
    }

    /// Keeps this process from completing a command. Returns `false` if the node is already past that command.
    pub(crate) fn interrupt(&self, index: u64) -> bool {
        self.status().applied < index && self.running.interrupt(index)
    }

    pub(super) async fn interrupt_and_skip(&self, index: u64) -> Result<(), Error> {
        // The next command can block the node before it publishes its applied index.
        let is_past = |it: &Status| it.applied >= index || it.long_command > Some(index);
        let is_repeated = self.running.was_interrupted(index);
        let is_interrupted =
            self.interrupt(index) && self.interrupt_others(index, is_repeated).await?;
        let _request = if is_interrupted {
            let halted = Problem::CommandPanicked { index };
            self.wait_for(|it| is_past(it) || it.problems.contains(&halted))
                .await
                .map_err(|error| match error {
                    Error::TimedOut => Error::Invalid(format!(
                        "command {index} has not noticed the interrupt, because it is in Rust code or in one call of a \
                         function such as LIKE: wait and repeat this call, or deploy a binary that rejects the command"
                    )),
                    error => error,
                })?;
            match self.request_skip(index).await {
                // The cluster has skipped the command by itself.
                Err(_) if is_past(&self.status()) => None,
                request => Some(request?),
            }
        } else {
            None
        };
        self.wait_for(is_past).await?;
        let status = self.status();
        match status.skipped_commands.contains(&index) || (is_interrupted && status.applied < index)
        {
            true => Ok(()),
            false => Err(Error::Invalid(format!(
                "this call has not skipped command {index}, because a server was already past it. Nodes that were \
                 interrupted take over the result of that server"
            ))),
        }
    }

    /// Returns `false` if another server is already past the command.
    async fn interrupt_others(&self, index: u64, accepts_silence: bool) -> Result<bool, Error> {
        let (status, mut requests) = (self.status(), JoinSet::new());
        let servers = status.members.iter().filter(|it| !it.is_witness);
        for id in servers.map(|it| it.id).filter(|it| *it != status.id) {
            let reply = request(self.peers.clone(), id, index);
            requests.spawn_on(
                task(async move { (id, reply.await) }),
                self.peers.links.runtime(),
            );
        }
        let (mut is_completed, mut silent) = (false, None);
        while let Some(joined) = requests.join_next().await {
            match joined {
                Ok((_, Ok(is_interrupted))) => is_completed |= !is_interrupted,
                Ok((id, Err(reason))) => silent = Some((id, reason)),
                Err(_) => return Err(Error::Stopped(self.stopped().await)),
            }
        }
        match silent.filter(|_| !is_completed && !accepts_silence) {
            None => Ok(!is_completed),
            Some((id, reason)) => Err(Error::Invalid(format!(
                "command {index} is interrupted but not skipped, because node {id} may still complete it ({reason}). \
                 Make sure that all servers are reachable or stopped, then repeat this call: it then skips the command, \
                 even if a server that does not answer has acknowledged it"
            ))),
        }
    }
}

async fn request(peers: Arc<Peers>, id: u64, index: u64) -> Reply<bool> {
    let mut session = connect(&peers, id).await?;
    session
        .request(Request::Interrupt { index }, REPLY_TIMEOUT)
        .await
}

/// Opens an admin session with another server.
pub(super) async fn connect(peers: &Peers, id: u64) -> Reply<Session> {
    let address = check_server(peers, id).await?;
    let stream = protocol::connect(&address, Some(peers.identity.info()), peers.tls()).await;
    Session::begin(stream.map_err(|it| it.to_string())?).await
}
