//! The queries of a client, and [`WatchQuery`]: an answer as it changes.

use std::fmt;
use std::sync::Arc;

use raftbare_service::{Queries, decode};

use super::Client;
use crate::Error;
use crate::protocol::format::Format;
use crate::protocol::{Request, Response, When};

/// The bytes of a query.
type Encoded = Result<Arc<Vec<u8>>, Error>;

impl<M: Queries> Client<M> {
    /// Answers a query from the state with every write that was acknowledged before.
    ///
    /// The nodes need [`Builder::queries`](crate::Builder::queries).
    pub async fn query(&self, query: M::Query) -> Result<M::Found, Error> {
        Ok(self.find(encode::<M>(query), When::Fresh).await?.1)
    }

    /// Answers a query from the state of the node that is asked. It can be old, but this works without a majority.
    pub async fn query_old(&self, query: M::Query) -> Result<M::Found, Error> {
        Ok(self.find(encode::<M>(query), When::Old).await?.1)
    }

    /// Returns the answers to a query, as they change.
    pub fn watch_query(&self, query: M::Query) -> WatchQuery<'_, M> {
        WatchQuery {
            client: self,
            query: encode::<M>(query),
            when: When::Fresh,
        }
    }

    /// Returns an answer, and its digest.
    async fn find(&self, query: Encoded, when: When) -> Result<(u64, M::Found), Error> {
        let query = query?;
        let question = |_| Request::Query {
            when,
            query: query.clone(),
        };
        loop {
            return match self.nodes.ask(self.timeout, question).await?.0 {
                Response::Known => continue,
                Response::Found { digest, bytes } => {
                    decode(&bytes).map(|it| (digest, it)).ok_or_else(|| {
                        Error::Invalid(
                            "this program cannot read the answer to the query: upgrade it".into(),
                        )
                    })
                }
                _ => Err(Error::TimedOut),
            };
        }
    }
}

#[expect(
    clippy::needless_pass_by_value,
    reason = "it must be gone before the call waits"
)]
fn encode<M: Queries>(query: M::Query) -> Encoded {
    let bytes = Format::Postcard.encode(&query, "the query", "send a shorter one");
    bytes.map(Arc::new).map_err(Error::Invalid)
}

/// The answers to a query, as they change. [`Client::watch_query`] makes it.
#[must_use = "nothing happens until you call `next`"]
pub struct WatchQuery<'a, M> {
    client: &'a Client<M>,
    query: Encoded,
    when: When,
}

impl<M: Queries> WatchQuery<'_, M> {
    /// Returns the fresh answer, and at later calls the next one that differs. Answers in between can be left out.
    ///
    /// After an error you can call this again.
    pub async fn next(&mut self) -> Result<M::Found, Error> {
        let (digest, found) = self.client.find(self.query.clone(), self.when).await?;
        self.when = When::Changed(digest);
        Ok(found)
    }
}

impl<M> fmt::Debug for WatchQuery<'_, M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WatchQuery").finish_non_exhaustive()
    }
}
