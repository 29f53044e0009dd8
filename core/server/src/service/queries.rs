//! Queries on the local node, and [`Changes`]: a watch on a part of the state.

use std::fmt;
use std::sync::Arc;

use raftbare_service::{Queries, StateMachine};
use tokio::sync::watch;
use tokio::time::Instant;
use tracing::warn;

use super::Service;
use super::handle::NodeHandle;
use crate::cluster::problems::{exclusion, is_quarantine};
use crate::inbox::{Call, Completion};
use crate::util::resumable::Resumable;
use crate::util::watch_pace::WatchPace;
use crate::{Error, Status};

impl<M: Queries<Query: Send, Found: Send> + Send> Service<M> {
    /// Runs a linearizable query: its state contains every write acknowledged so far, on any node.
    ///
    /// The query runs on the second copy of the state, so it may be slow: it delays only other queries and snapshots.
    #[doc(alias = "linearizable_query")]
    pub async fn query(&self, query: M::Query) -> Result<M::Found, Error> {
        self.find(query, true).await
    }

    /// Runs a stale query on this node's local state, which may lack recent writes. This works without a quorum,
    /// except [after a restart](Self::peek).
    #[doc(alias("query_stale", "stale_read"))]
    pub async fn query_old(&self, query: M::Query) -> Result<M::Found, Error> {
        self.find(query, false).await
    }

    async fn find(&self, query: M::Query, is_fresh: bool) -> Result<M::Found, Error> {
        let call = Call::Query { is_fresh };
        let found = self
            .handle
            .call_read(call, |end| end.state.downcast::<M>().find_or_explain(query));
        found.await?.map_err(Error::Invalid)
    }

    /// Watches the result of a query for changes.
    #[doc(alias = "subscribe")]
    pub fn watch_query(&self, query: M::Query) -> Changes<'_, M, M::Found>
    where
        M::Query: Clone + Sync,
        M::Found: PartialEq,
    {
        self.changes(Arc::new(move |state| state.find_or_explain(query.clone())))
    }
}

impl<M: StateMachine + Send> Service<M> {
    /// Watches the result of `read` for changes. `read` runs on the second copy of the state.
    #[doc(alias = "subscribe")]
    pub fn watch<T: PartialEq + Send>(
        &self,
        read: impl Fn(&M) -> T + Send + Sync + 'static,
    ) -> Changes<'_, M, T> {
        self.changes(Arc::new(move |state| Ok(read(state))))
    }

    /// Waits until this node has applied the log entry with this index. Later stale reads on this node include that entry.
    ///
    /// To learn the index of a write, return [`Context::index`](crate::Context::index) in its answer. Fails with
    /// [`Error::TimedOut`] after the [timeout](crate::Builder::timeout), and with [`Error::Stopped`] if this node stops first.
    /// An index from before a [`restore`](crate::restore) means nothing in the restored cluster.
    ///
    /// A `Client` has no such call: use its linearizable `query`.
    #[doc(alias("wait_applied", "read_your_writes", "barrier"))]
    pub async fn wait_for_applied(&self, index: u64) -> Result<(), Error> {
        let result = self.handle.wait_for(|status| status.applied >= index).await;
        if result == Err(Error::TimedOut) {
            let applied = self.handle.status.borrow().applied;
            warn!(
                "gave up waiting for index {index}, because this node has applied only {applied}. It lags, or the index \
                 is not from this cluster"
            );
        }
        result
    }

    fn changes<T>(&self, read: Read<M, T>) -> Changes<'_, M, T> {
        Changes {
            handle: &self.handle,
            read,
            is_quorum_lost: self.handle.quorum.is_lost.subscribe(),
            pace: WatchPace::new(),
            call: Resumable::new(),
            index: 0,
            value: None,
        }
    }
}

type Read<M, T> = Arc<dyn Fn(&M) -> Result<T, String> + Send + Sync>;

/// A watch on a part of the state. [`Service::watch`] and [`Service::watch_query`] create it.
///
/// A node with watches checks its contact with a quorum through linearizable reads, and gives up after 1.5 s without a response.
/// A slow election can have the same effect. A watch waits behind slow queries on its node. For a state in memory, queries and
/// watches wait a second time for a slow command, while the second copy applies it.
#[doc(alias("Subscription", "Watcher"))]
#[must_use = "nothing happens until you call `next`"]
pub struct Changes<'a, M: StateMachine + Send, T> {
    handle: &'a NodeHandle,
    read: Read<M, T>,
    is_quorum_lost: watch::Receiver<bool>,
    pace: WatchPace,
    /// Yields the applied index, and the value at that index.
    call: Resumable<(u64, Result<T, String>), Error>,
    index: u64,
    value: Option<T>,
}

impl<M: StateMachine + Send, T: PartialEq + Send + 'static> Changes<'_, M, T> {
    /// The first call returns the current value, by a linearizable read. Each later call waits for a different value, and
    /// may skip intermediate values.
    ///
    /// Fails with [`Error::TimedOut`] if this node loses contact with a quorum, because it may be missing changes. That takes
    /// up to two seconds with the default [election timeout](crate::Builder::election_timeout). For the same reason it fails
    /// once this node has been blocked for three seconds, as in a slow `apply`, or is quarantined. The next call is then like
    /// the first, so it tells you when the node serves again.
    ///
    /// After an error you can call this again.
    ///
    /// This is cancel safe: the next call continues the request of a cancelled call.
    pub async fn next(&mut self) -> Result<&T, Error> {
        loop {
            let (read, is_fresh) = (self.read.clone(), self.value.is_none());
            if !is_fresh && !self.call.is_pending() {
                self.pace.ready().await;
                let (mut status, index) = (self.handle.status.clone(), self.index);
                // If the node has stopped or is excluded, the call below returns the error.
                let has_news = |status: &Status| {
                    status.applied > index || exclusion(status).is_some() || status.is_left_behind()
                };
                let can_miss_changes = tokio::select! {
                    biased;
                    _ = self.is_quorum_lost.wait_for(|it| *it) => true,
                    status = status.wait_for(has_news) => {
                        status.is_ok_and(|it| it.is_left_behind() || it.problems.iter().any(is_quarantine))
                    }
                };
                if can_miss_changes {
                    self.value = None;
                    return Err(self.handle.timed_out());
                }
            }
            let call = self.call.run(|| {
                let mut handle = self.handle.borrowed();
                handle.query_limit = self.handle.query_limit.clone();
                let read = move |end: Completion<'_>| (end.applied, read(end.state.downcast()));
                async move { handle.call_read(Call::Query { is_fresh }, read).await }
            });
            let (index, value) = call.await?;
            let value = value.map_err(Error::Invalid)?;
            self.index = index;
            self.pace.spend(Instant::now());
            if self.value.as_ref() != Some(&value) {
                return Ok(self.value.insert(value));
            }
        }
    }
}

impl<M: StateMachine + Send, T> fmt::Debug for Changes<'_, M, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Changes").finish_non_exhaustive()
    }
}
