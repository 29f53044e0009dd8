//! [`Resync`]: fetches a member's state, and replaces both copies of this node's state with it.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::task::Poll;

use raftbare::NodeId;
use raftbare_service::StateMachine;
use raftbare_service::engine::{Engine, Replicated};
use tokio::task::spawn_blocking;

use super::read_copy::ReadCopy;
use crate::backend::state_transfer;
use crate::net::peers::Peers;
use crate::protocol::encoding::read_snapshot;
use crate::storage::disk::Payload;
use crate::storage::spool::Spool;
use crate::util::tasks::{discard, job, task};

/// How long a fetched state waits for this node's log to reach its index.
const CATCH_UP_MS: u64 = 30_000;

pub(super) struct Resync<M> {
    download: Receiver<io::Result<Fetched<M>>>,
    /// The state, with the time of its arrival.
    fetched: Option<(Fetched<M>, u64)>,
}

struct Fetched<M> {
    index: u64,
    state: Replicated<M>,
    spool: Spool,
}

impl<M: StateMachine + Send> Resync<M> {
    pub(super) fn begin(peers: &Arc<Peers>, donor: NodeId, spool: Spool) -> Self {
        let ((sender, download), fetch) = (channel(), fetch(peers.clone(), donor, spool));
        peers
            .links
            .runtime()
            .spawn(task(async move { drop(sender.send(fetch.await)) }));
        Self {
            download,
            fetched: None,
        }
    }

    pub(super) fn poll(
        &mut self,
        engine: &mut Engine<M, Payload>,
        copy: &mut ReadCopy<M>,
        now_ms: u64,
    ) -> Poll<Result<(), String>> {
        if let Ok(fetched) = self.download.try_recv() {
            self.fetched = Some((fetched.map_err(|it| it.to_string())?, now_ms));
        }
        if let Some((fetched, _)) = self.fetched.take_if(|it| engine.can_resync_at(it.0.index)) {
            copy.replace(fetched.index, fetched.spool);
            discard(Some(engine.continue_at(fetched.index, fetched.state)));
            return Poll::Ready(Ok(()));
        }
        match &self.fetched {
            Some((Fetched { index, .. }, since_ms))
                if now_ms > since_ms + CATCH_UP_MS || !engine.is_current() =>
            {
                Poll::Ready(Err(format!(
                    "the log does not continue at its index {index}"
                )))
            }
            _ => Poll::Pending,
        }
    }
}

async fn fetch<M: StateMachine + Send>(
    peers: Arc<Peers>,
    donor: NodeId,
    spool: Spool,
) -> io::Result<Fetched<M>> {
    let (index, spool) = state_transfer::fetch(&peers, donor.get(), spool).await?;
    let decode = move || match read_snapshot(&spool)? {
        Ok(state) => Ok(Fetched {
            index,
            state,
            spool,
        }),
        Err(_) => Err(io::Error::other(
            "this binary cannot deserialize it (during an upgrade, first roll back all servers)",
        )),
    };
    spawn_blocking(job(decode)).await?
}
