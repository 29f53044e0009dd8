//! A client's queries, and [`WatchQuery`]: a subscription to the result of a query.

use std::fmt;
use std::sync::Arc;

use raftbare_service::{Queries, decode};

use super::Client;
use crate::Error;
use crate::error::JSON_TYPES;
use crate::protocol::client_types::QueryTypes;
use crate::protocol::format::Format;
use crate::protocol::{Request, Response, When};
use crate::util::resumable::Resumable;

/// An encoded query, or the reason why it cannot be encoded.
type Encoded = Result<Arc<Vec<u8>>, Error>;
/// The digest of a query's result, and the encoded result.
type Found = (u64, Arc<Vec<u8>>);

impl<M: Queries> Client<M> {
    /// A linearizable query: the result reflects every write that was acknowledged before this call.
    ///
    /// The nodes need [`Builder::queries`](crate::Builder::queries). The call fails with [`Error::Invalid`] if the node's types
    /// of queries or results have another order than this client's, as after an inserted variant.
    pub async fn query(&self, query: M::Query) -> Result<M::Found, Error> {
        decode_found::<M>(&self.find(encode::<M>(query), When::Fresh).await?.1)
    }

    /// A stale query: one node evaluates it on its local state. The result can be out of date, but this works without a
    /// quorum. It can also be older than an earlier result from another node. A restarted node first
    /// [replays its log](crate::Service::peek).
    #[doc(alias = "query_stale")]
    pub async fn query_old(&self, query: M::Query) -> Result<M::Found, Error> {
        decode_found::<M>(&self.find(encode::<M>(query), When::Old).await?.1)
    }

    /// Subscribes to changes of a query's result.
    pub fn watch_query(&self, query: M::Query) -> WatchQuery<'_, M> {
        WatchQuery {
            client: self,
            query: encode::<M>(query),
            when: When::Fresh,
            request: Resumable::new(),
        }
    }

    fn find(
        &self,
        query: Encoded,
        when: When,
    ) -> impl Future<Output = Result<Found, Error>> + use<M> {
        let (nodes, timeout) = (self.nodes.clone(), self.timeout);
        let types = || QueryTypes::of::<M::Query, M::Found>().to_bytes();
        nodes.query_types.get_or_init(types);
        async move {
            let query = query?;
            let request = |_| Request::Query {
                when,
                query: query.clone(),
            };
            loop {
                return match nodes.send_request(timeout, request).await? {
                    Response::NotModified => continue,
                    Response::Found { digest, bytes } => Ok((digest, bytes)),
                    _ => Err(Error::TimedOut),
                };
            }
        }
    }
}

fn decode_found<M: Queries>(bytes: &[u8]) -> Result<M::Found, Error> {
    decode(bytes).ok_or_else(|| {
        Error::Invalid(format!(
            "this binary cannot read the answer to the query: upgrade it. {JSON_TYPES}"
        ))
    })
}

#[expect(
    clippy::needless_pass_by_value,
    reason = "the query must be dropped before the caller awaits"
)]
fn encode<M: Queries>(query: M::Query) -> Encoded {
    let bytes = Format::Postcard.encode(&query, "the query", "send a shorter one");
    bytes.map(Arc::new).map_err(Error::Invalid)
}

/// A subscription to the result of a query, created by [`Client::watch_query`].
#[must_use = "nothing happens until you call `next`"]
pub struct WatchQuery<'a, M> {
    client: &'a Client<M>,
    query: Encoded,
    when: When,
    request: Resumable<Found, Error>,
}

impl<M: Queries> WatchQuery<'_, M> {
    /// The first call is a linearizable query. Later calls wait for a different result, and may skip intermediate results.
    ///
    /// Without a write, the node evaluates the query again at each call and every 20 seconds, for a result that depends on the
    /// clock. Results are compared as bytes, so a result with a `HashMap` differs each time. From an unchanged state, you get at
    /// most one result in two seconds.
    ///
    /// If the node loses contact with a quorum or with this client, the watch moves to another node: within two seconds,
    /// with the default [election timeout](crate::Builder::election_timeout). It fails if no node can serve it for the
    /// client's [timeout](Client::with_timeout). After an error you can call this again.
    ///
    /// This is cancel safe: the next call continues the request of a cancelled call.
    pub async fn next(&mut self) -> Result<M::Found, Error> {
        let find = || self.client.find(self.query.clone(), self.when);
        let (digest, bytes) = self.request.run(find).await?;
        let found = decode_found::<M>(&bytes)?;
        self.when = When::Changed(digest);
        Ok(found)
    }
}

impl<M> fmt::Debug for WatchQuery<'_, M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WatchQuery").finish_non_exhaustive()
    }
}
