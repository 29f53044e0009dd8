//! Repairs a node that has diverged.

use std::path::PathBuf;

use raftbare_service::StateMachine;
use tokio::sync::oneshot;

use super::Service;
use super::interrupt::connect;
use super::operations::member;
use crate::Error;
use crate::admin::protocol::{RESYNC_TIMEOUT, Request};
use crate::inbox::Input;
use crate::util::tasks::task;

impl<M: StateMachine + Send> Service<M> {
    /// Gives the diverged node `id` the state of the majority. You can call this on any node.
    ///
    /// That node keeps running, with its log and its vote. It first writes its old state to a new backup file in its data
    /// directory. The call returns the path of that file once the new state is durable. [`Builder::timeout`](crate::Builder::timeout)
    /// does not apply, and the resync continues if you drop the future.
    ///
    /// Fails with [`Error::Invalid`] unless the node has the problem `diverged`, and a server of the majority answers.
    #[doc(alias("repair", "resynchronize"))]
    pub async fn resync(&self, id: u64) -> Result<PathBuf, Error> {
        self.request_resync(id, None)
            .await
            .map(Option::unwrap_or_default)
    }

    /// Like [`resync`](Self::resync), with the state of the node `from`, for states that differ without a majority.
    /// **If you choose the wrong state, the cluster loses the effects of acknowledged writes.**
    ///
    /// If the states of the majority are lost, pass the diverged node as both arguments. It then keeps its state, serves it,
    /// and gives it to other members. That call returns `None`. So does the call for a node with the problem `keeps_state`, which
    /// cannot save its old state.
    pub async fn resync_from(&self, id: u64, from: u64) -> Result<Option<PathBuf>, Error> {
        self.request_resync(id, Some(from)).await
    }

    pub(crate) async fn request_resync(
        &self,
        id: u64,
        from: Option<u64>,
    ) -> Result<Option<PathBuf>, Error> {
        let status = self.status();
        for id in from.into_iter().chain([id]) {
            if member(&status, id)?.is_witness {
                return Err(Error::Invalid(format!(
                    "node {id} is a witness, which has no state: name a server"
                )));
            }
        }
        let reply = if id == status.id {
            let (sender, reply) = oneshot::channel();
            let _ = self.inbox.send(Input::Resync(from, sender));
            reply.await.ok()
        } else {
            let peers = self.peers.clone();
            let forward = task(async move {
                let mut session = connect(&peers, id).await.map_err(|reason| {
                    format!("cannot pass the request to node {id} ({reason}): start it, with raftbare 0.1.5 or newer")
                })?;
                session
                    .request(Request::Resync { id, from }, RESYNC_TIMEOUT)
                    .await
            });
            self.peers.links.runtime().spawn(forward).await.ok()
        };
        match reply {
            Some(reply) => reply.map_err(Error::Invalid),
            None => Err(Error::Stopped(self.stopped().await)),
        }
    }
}
