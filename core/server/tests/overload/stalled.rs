//! [`Stalled`]: a node whose queries pile up for as long as the test wants, however fast the processor is.

use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use raftbare_kit::{Cluster, http, ports, wait};
use raftbare_server::{Monitor, Service};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::machines::{BLOCKING, Counter, Query, with_trace};

/// A single node, in which a blocking query occupies each thread for queries.
pub(crate) struct Stalled<M: Counter> {
    pub(crate) service: Arc<Service<M>>,
    pub(crate) cluster: Cluster<M>,
    pub(crate) json_api: String,
    /// The number of writes that the node had applied when it stalled.
    pub(crate) earlier_writes: u64,
    trace: String,
    monitor: Monitor,
}

impl<M: Counter> Stalled<M> {
    pub(crate) async fn start() -> Self {
        let node = Self::start_running().await;
        node.occupy_threads().await;
        node
    }

    /// As [`start`](Self::start), but the node queues no checksum ahead of the test's first write.
    ///
    /// No query overtakes a checksum, and a node queues one when writes have paused for a second. It does so once for each applied
    /// index, so this waits for that checksum before it stalls the node. The order of the queries then depends on no timer.
    pub(crate) async fn start_after_idle_checksum() -> Self {
        let mut node = Self::start_running().await;
        if M::HAS_IDLE_CHECKSUM {
            let observe = async || node.write_and_observe_idle_checksum().await;
            let writes = wait::until_some("the node has taken its idle checksum", observe).await;
            node.earlier_writes = writes;
        }
        node.occupy_threads().await;
        node
    }

    async fn start_running() -> Self {
        let cluster = Cluster::new(1);
        let json_api = ports::address();
        let builder = cluster.builder(1).queries().json_api(&json_api);
        Self {
            monitor: builder.monitor(),
            service: Arc::new(builder.start().await.unwrap()),
            trace: cluster.path(1).display().to_string(),
            cluster,
            json_api,
            earlier_writes: 0,
        }
    }

    async fn occupy_threads(&self) {
        for _ in 0..M::THREADS {
            self.enqueue(self.call(BLOCKING)).await;
        }
        let is_stalled = || with_trace(&self.trace, |trace| trace.begun.len() == M::THREADS);
        wait::until("all threads are occupied", is_stalled).await;
    }

    /// Returns the number of applied writes, once the metrics show the idle checksum of that state.
    ///
    /// Returns `None` if the checksum has preceded the first look at the metrics, or the node has applied an entry of its own.
    async fn write_and_observe_idle_checksum(&self) -> Option<u64> {
        const PATIENCE: Duration = Duration::from_secs(10);
        const LABEL: u32 = 1;
        self.service.write(String::new()).await.unwrap();
        let applied = self.service.status().applied;
        // A write can cause a periodic checksum, which ends before this query begins. Any later checksum is the idle one.
        let query = (format!("{} before the stall", self.trace), LABEL);
        let writes = self.service.query(query).await.unwrap();
        let before = self.checksum_seconds().await;
        let has_grown = async || (self.checksum_seconds().await > before).then_some(());
        let checksum = wait::until_some("the node has taken a checksum", has_grown);
        timeout(PATIENCE, checksum).await.ok()?;
        (self.service.status().applied == applied).then_some(writes)
    }

    async fn checksum_seconds(&self) -> f64 {
        wait::until_some("the node has metrics", async || {
            let metrics = self.monitor.metrics().await;
            sample(&metrics, "raftbare_checksum_seconds_total ")
        })
        .await
    }

    /// Returns a query that appears in [`begun`](Self::begun) with this label.
    pub(crate) fn query(&self, label: u32) -> Query {
        (self.trace.clone(), label)
    }

    /// Returns a caller in the node's own process.
    pub(crate) fn call(&self, label: u32) -> impl Future<Output = u64> + Send + use<M> {
        let service = self.service.clone();
        let query = self.query(label);
        async move { service.query(query).await.unwrap() }
    }

    /// Starts a caller, and returns once its query waits for a thread.
    pub(crate) async fn enqueue<T: Send + 'static>(
        &self,
        caller: impl Future<Output = T> + Send + 'static,
    ) -> JoinHandle<T> {
        let before = self.counts().await.queued;
        let caller = tokio::spawn(caller);
        let is_queued = async || (self.counts().await.queued > before).then_some(());
        wait::until_some("the query is queued", is_queued).await;
        caller
    }

    /// Starts a caller, and cancels it once its query is queued. Returns when the node has noticed the cancellation.
    pub(crate) async fn abandon(
        &self,
        caller: impl Future<Output: Send + 'static> + Send + 'static,
    ) {
        let before = self.counts().await;
        let caller = self.enqueue(caller).await;
        caller.abort();
        assert!(caller.await.is_err_and(|error| error.is_cancelled()));
        // On a busy machine, a `Client` can have made several attempts.
        wait::until_some(
            "the node has noticed that the caller has left",
            async || {
                let now = self.counts().await;
                (now.ended - before.ended == now.queued - before.queued).then_some(())
            },
        )
        .await;
    }

    /// Starts a read of the whole state, and returns once the node knows which index the read needs.
    pub(crate) async fn begin_read(&self) -> JoinHandle<String> {
        let before = self.counts().await.confirmed_reads;
        let api = self.json_api.clone();
        let caller = tokio::spawn(async move { http::post(&api, "/read", "").await.body });
        let is_confirmed = async || (self.counts().await.confirmed_reads > before).then_some(());
        wait::until_some("the read is confirmed", is_confirmed).await;
        caller
    }

    /// Frees one thread, so that the queued queries run one at a time.
    pub(crate) fn resume(&self) {
        with_trace(&self.trace, |trace| trace.released = 1);
    }

    /// Returns the labels of the queries that have begun since the node stalled, in order.
    pub(crate) fn begun(&self) -> Vec<u32> {
        with_trace(&self.trace, |trace| trace.begun[M::THREADS..].to_vec())
    }

    pub(crate) async fn counts(&self) -> Counts {
        wait::until_some("the node has metrics", async || {
            let metrics = self.monitor.metrics().await;
            let value = |prefix: &str| sample::<u64>(&metrics, prefix);
            Some(Counts {
                queued: value(r#"raftbare_requests_total{kind="query",result="answered"} "#)?,
                confirmed_reads: value(
                    r#"raftbare_requests_total{kind="read",result="answered"} "#,
                )?,
                ended: value(r#"raftbare_request_seconds_count{kind="query"} "#)?,
            })
        })
        .await
    }
}

impl<M: Counter> Drop for Stalled<M> {
    fn drop(&mut self) {
        with_trace(&self.trace, |trace| trace.released = M::THREADS);
    }
}

/// Returns the value in the line of the metrics that begins with `prefix`.
fn sample<T: FromStr>(metrics: &str, prefix: &str) -> Option<T> {
    let mut lines = metrics.lines();
    lines.find_map(|line| line.strip_prefix(prefix)?.parse().ok())
}

pub(crate) struct Counts {
    /// The queries that have begun to wait for a thread.
    queued: u64,
    /// The reads that have got their read index.
    confirmed_reads: u64,
    /// The queries that have lost their caller, or were answered.
    pub(crate) ended: u64,
}
