//! Queries at a node, and [`Changes`]: a part of the state as it changes.

use std::fmt;
use std::sync::Arc;

use raftbare_service::{Queries, StateMachine};
use tokio::time::sleep;

use super::Service;
use crate::Error;
use crate::cluster::problems::exclusion;
use crate::inbox::Call;
use crate::protocol::WATCH_PAUSE;

impl<M: Queries<Query: Send, Found: Send> + Send> Service<M> {
    /// Answers a query from the state with every write that was acknowledged before, at any node.
    ///
    /// It runs on the second copy of the state. So it can take long, and delays only other queries and snapshots.
    pub async fn query(&self, query: M::Query) -> Result<M::Found, Error> {
        self.find(query, true).await
    }

    /// Answers a query from the state that this node has. It can be old, but this works without a majority.
    pub async fn query_old(&self, query: M::Query) -> Result<M::Found, Error> {
        self.find(query, false).await
    }

    async fn find(&self, query: M::Query, is_fresh: bool) -> Result<M::Found, Error> {
        let call = Call::Query { is_fresh };
        let found = self.look(call, |end| end.state.find_or_explain(query));
        found.await?.map_err(Error::Invalid)
    }

    /// Returns the answers to a query, as they change.
    pub fn watch_query(&self, query: M::Query) -> Changes<'_, M, M::Found>
    where
        M::Query: Clone + Sync,
        M::Found: PartialEq,
    {
        self.changes(Arc::new(move |state| state.find_or_explain(query.clone())))
    }
}

impl<M: StateMachine + Send> Service<M> {
    /// Returns the results of `read`, as they change. It runs on the second copy of the state.
    pub fn watch<T: PartialEq + Send>(
        &self,
        read: impl Fn(&M) -> T + Send + Sync + 'static,
    ) -> Changes<'_, M, T> {
        self.changes(Arc::new(move |state| Ok(read(state))))
    }

    fn changes<T>(&self, read: Read<M, T>) -> Changes<'_, M, T> {
        Changes {
            service: self,
            read,
            index: 0,
            value: None,
        }
    }
}

type Read<M, T> = Arc<dyn Fn(&M) -> Result<T, String> + Send + Sync>;

/// A part of the state, as it changes. [`Service::watch`] and [`Service::watch_query`] make it.
#[must_use = "nothing happens until you call `next`"]
pub struct Changes<'a, M: StateMachine + Send, T> {
    service: &'a Service<M>,
    read: Read<M, T>,
    index: u64,
    value: Option<T>,
}

impl<M: StateMachine + Send, T: PartialEq + Send + 'static> Changes<'_, M, T> {
    /// Returns the fresh value, and at later calls the next one that differs. Values in between can be left out.
    ///
    /// After an error you can call this again.
    pub async fn next(&mut self) -> Result<&T, Error> {
        loop {
            let (read, is_fresh) = (self.read.clone(), self.value.is_none());
            if !is_fresh {
                sleep(WATCH_PAUSE).await;
                let (mut status, index) = (self.service.status.clone(), self.index);
                // If the node has stopped or has no state, the call says so.
                let _ = status
                    .wait_for(|it| it.applied > index || exclusion(it).is_some())
                    .await;
            }
            let call = self.service.look(Call::Query { is_fresh }, move |end| {
                (end.applied, read(end.state))
            });
            let (index, value) = call.await?;
            let value = value.map_err(Error::Invalid)?;
            self.index = index;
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
