//! Serves reads and watches, of the whole state or of a query's result. The backend runs them off the node's thread.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::time::{sleep, timeout};

use crate::cluster::problems::exclusion;
use crate::inbox::{Call, Completion};
use crate::protocol::format::Format;
use crate::protocol::{Response, WATCH_TIMEOUT, When};
use crate::rpc::connection::Connections;
use crate::rpc::read_sharing::Budget;
use crate::util::watch_pace::WatchPace;

/// The longest time that a read is throttled. After two seconds, a client would try another node.
const MAX_DELAY: Duration = Duration::from_secs(1);
/// How long a node without a quorum holds a new watch, so that clients do not flood the nodes with connections.
const NO_QUORUM_DELAY: Duration = Duration::from_millis(500);
/// The debt below which reads are not throttled.
const CREDIT: Duration = Duration::from_secs(1);
/// The estimated cost of a request, apart from the work on the read copy.
const PER_REQUEST: Duration = Duration::from_micros(200);
/// The estimated cost of sending one byte of a response.
const PER_BYTE: Duration = Duration::from_nanos(3);

impl Connections {
    /// Serves a linearizable read of the whole state. The state is left out if the client already has its index, `known`.
    pub(crate) async fn read_state(&self, known: u64, format: Format) -> Response {
        if let Some(cached_failure) = self.cached_failure(format).await {
            return cached_failure;
        }
        match self.call(Call::Read, |end| end.applied).await {
            Some(Ok(index)) if index == known => Response::NotModified,
            Some(Ok(index)) => self.state(index, format, MAX_DELAY).await,
            Some(Err(error)) => error.into(),
            None => Response::Failed,
        }
    }

    /// Serves a watch of the whole state, by long polling for a state after the index `known`.
    pub(crate) async fn watch_state(&self, known: u64, format: Format) -> Response {
        if let Some(cached_failure) = self.cached_failure(format).await {
            return cached_failure;
        }
        // Either this node lags, or the client's state predates a restore. A linearizable read is right in both cases.
        if self.status.borrow().applied < known {
            return self.read_state(known, format).await;
        }
        let begun = Instant::now();
        match timeout(WATCH_TIMEOUT, self.index_after(known)).await {
            Ok(Some(index)) if known == 0 => self.state(index, format, MAX_DELAY).await,
            Ok(Some(index)) => {
                self.state(index, format, WATCH_TIMEOUT.saturating_sub(begun.elapsed()))
                    .await
            }
            Ok(None) => Response::Failed,
            Err(_) => self.unchanged(),
        }
    }

    /// Serves a watch, but sends the client to another node if this node loses the quorum, and so may miss changes.
    pub(crate) async fn with_quorum(&self, watch: impl Future<Output = Response>) -> Response {
        let mut is_lost = self.quorum.is_lost.subscribe();
        if *is_lost.borrow() {
            sleep(NO_QUORUM_DELAY).await;
        }
        tokio::select! {
            biased;
            _ = is_lost.wait_for(|it| *it) => Response::Failed,
            response = watch => response,
        }
    }

    /// Repeats a recent failure to encode the state, without any work for the node.
    async fn cached_failure(&self, format: Format) -> Option<Response> {
        let cached_failure = self.readers.cached(format, u64::MAX)?;
        self.readers.states.spend(10 * PER_REQUEST);
        self.throttle(&self.readers.states, MAX_DELAY / 10).await;
        Some(cached_failure)
    }

    /// Returns a state of at least this index.
    async fn state(&self, index: u64, format: Format, max_delay: Duration) -> Response {
        self.throttle(&self.readers.states, max_delay).await;
        // Clients that were throttled together share one encoded state.
        let (readers, index) = (
            self.readers.clone(),
            index.max(self.status.borrow().applied),
        );
        let encode_state = self.machine.encode_state;
        let encode = move |end: Completion<'_>| {
            let cached = readers.cached(format, index);
            cached.unwrap_or_else(|| {
                readers.encode(format, end.applied, || encode_state(end.state, format))
            })
        };
        let response = match self.readers.cached(format, index) {
            Some(response) => response,
            None => self.respond(Call::EncodeState, encode).await,
        };
        self.readers.states.spend(transfer_cost(&response));
        response
    }

    pub(crate) async fn query(&self, query: Arc<Vec<u8>>, when: When, format: Format) -> Response {
        let begun = Instant::now();
        let max_delay = if matches!(when, When::Changed(_)) {
            WATCH_TIMEOUT
        } else {
            MAX_DELAY
        };
        // A watch starts with a linearizable read, so that a lagging node cannot go back to an older result.
        let (mut response, mut seen) = self
            .find(&query, when != When::Old, format, max_delay)
            .await;
        let results = &self.readers.results;
        let left = || WATCH_TIMEOUT.saturating_sub(begun.elapsed());
        // Another result from the same state waits, or the watch would spin.
        if let (When::Changed(known), Response::Found { digest, .. }) = (when, &response)
            && known != *digest
            && let Some(delay) = results.delay_after(&query, known, seen, Instant::now())
        {
            drop(response);
            if timeout(delay.min(left()), self.index_after(seen)).await == Ok(None) {
                return Response::Failed;
            }
            (response, seen) = self.find(&query, false, format, left()).await;
        }
        let mut pace = WatchPace::new();
        while matches!(response, Response::Found { digest, .. } if when == When::Changed(digest)) {
            drop(response);
            pace.spend(Instant::now());
            pace.ready().await;
            match timeout(left(), self.index_after(seen)).await {
                Ok(Some(_)) if !left().is_zero() => {}
                Ok(None) => return Response::Failed,
                _ => return self.unchanged(),
            }
            (response, seen) = self.find(&query, false, format, left()).await;
        }
        if let Response::Found { digest, .. } = response
            && when != When::Old
        {
            results.record(&query, digest, seen, Instant::now());
        }
        self.readers.queries.spend(transfer_cost(&response));
        response
    }

    /// Evaluates a query. Also returns an index up to which the result reflects all entries.
    async fn find(
        &self,
        query: &Arc<Vec<u8>>,
        is_fresh: bool,
        format: Format,
        max_delay: Duration,
    ) -> (Response, u64) {
        self.throttle(&self.readers.queries, max_delay).await;
        let (readers, query, find) = (self.readers.clone(), query.clone(), self.machine.find);
        // A read includes the index of the status, even if the last entries have left the index of its copy unchanged.
        let applied = self.status.borrow().applied;
        let respond = move |end: Completion<'_>| {
            let begun = Instant::now();
            let response = find(end.state, format, &query).map_or_else(Response::Invalid, found);
            readers.queries.spend(begun.elapsed() + PER_REQUEST);
            (response, applied.max(end.applied))
        };
        match self.call(Call::Query { is_fresh }, respond).await {
            Some(Ok(result)) => result,
            Some(Err(error)) => (error.into(), applied),
            None => (Response::Failed, applied),
        }
    }

    /// Waits until the applied index exceeds `known`. Returns `None` if this node has stopped or is excluded from its
    /// cluster.
    pub(super) async fn index_after(&self, known: u64) -> Option<u64> {
        let mut status = self.status.clone();
        let status = status
            .wait_for(|it| it.applied > known || exclusion(it).is_some())
            .await
            .ok()?;
        Some(status.applied).filter(|it| *it > known)
    }

    /// Returns the response to a watch that has timed out. A node without a leader would miss changes, so it fails the
    /// watch.
    fn unchanged(&self) -> Response {
        self.status
            .borrow()
            .leader
            .map_or(Response::Failed, |_| Response::NotModified)
    }

    async fn throttle(&self, budget: &Budget, max: Duration) {
        // Watches are throttled earlier and for longer, which leaves budget for occasional reads.
        let credit = if max > MAX_DELAY { CREDIT / 10 } else { CREDIT };
        let debt = budget.debt(self.status.borrow().applied, Instant::now());
        let delay = debt.saturating_sub(credit);
        if !delay.is_zero() {
            sleep(delay.min(max)).await;
        }
    }
}

fn found(bytes: Vec<u8>) -> Response {
    // A JavaScript number holds 53 bits.
    let digest = BuildHasherDefault::<DefaultHasher>::default().hash_one(&bytes) >> 11;
    Response::Found {
        digest,
        bytes: Arc::new(bytes),
    }
}

fn transfer_cost(response: &Response) -> Duration {
    PER_BYTE * u32::try_from(response.content().len()).unwrap_or(u32::MAX)
}
