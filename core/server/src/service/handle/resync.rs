//! Repairs a node that has diverged.

use std::path::PathBuf;

use tokio::sync::oneshot;

use super::NodeHandle;
use super::interrupt::connect;
use super::operations::member;
use crate::Error;
use crate::admin::protocol::{RESYNC_TIMEOUT, Request};
use crate::inbox::Input;
use crate::util::tasks::task;

impl NodeHandle {
    /// See [`Service::resync_from`](crate::Service::resync_from). Without `from`, the majority gives its state.
    pub(crate) async fn resync(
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
                    format!("cannot pass the request to node {id} ({reason}): start it")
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
