//! Watches of a result that differs at each evaluation, as a `HashMap` or the time does.

use std::time::Duration;

use raftbare_kit::{Cluster, wait};
use tokio::time::timeout;

use crate::machines::{Counter, InMemory, InSqlite, UNSTABLE, UNSTABLE_FACTOR};

/// Less than the 20 s after which a node evaluates the query again without a write.
const BEFORE_RENEWAL: Duration = Duration::from_secs(15);
/// How long the test observes a watch without writing.
const QUIET_TIME: Duration = Duration::from_secs(1);
/// Enough time for a watch to begin its next long poll.
const LONG_POLL_START: Duration = Duration::from_millis(50);
/// At 2 s each, the delayed long polls of this many writes would exceed [`BEFORE_RENEWAL`].
const WRITES: u64 = 30;

async fn running<M: Counter>() -> Cluster<M> {
    let mut cluster = Cluster::<M>::new(1).configure(|_, builder| builder.queries());
    cluster.start(1).await;
    cluster
}

/// A watch does not spin while nobody writes, and the pacing that prevents the spinning delays no result of a write.
async fn a_watch_is_quiet_and_gets_the_last_change<M: Counter>(trace: &str) {
    let cluster = running::<M>().await;
    let client = cluster.client([1]).await;
    let mut watch = client.watch_query((trace.into(), UNSTABLE));
    let mut results = 0;
    let quiet = timeout(QUIET_TIME, async {
        loop {
            watch.next().await.unwrap();
            results += 1;
        }
    });
    quiet.await.unwrap_err();
    assert!(results <= 1 + cluster[1].status().applied, "{results}");

    // Even writes find a long poll that the node delays by 2 s, and must end that delay. Odd writes fall between two long polls.
    let changes = async {
        for writes in 1..=WRITES {
            if writes % 2 == 0 {
                let _ = timeout(LONG_POLL_START, watch.next()).await;
            }
            cluster[1].write(String::new()).await.unwrap();
            while watch.next().await.unwrap() / UNSTABLE_FACTOR != writes {}
        }
    };
    timeout(BEFORE_RENEWAL, changes).await.unwrap();
}

#[tokio::test]
async fn a_watch_is_quiet_and_gets_the_last_change_in_memory() {
    a_watch_is_quiet_and_gets_the_last_change::<InMemory>("watch in memory").await;
}

#[tokio::test]
async fn a_watch_is_quiet_and_gets_the_last_change_in_sqlite() {
    a_watch_is_quiet_and_gets_the_last_change::<InSqlite>("watch in SQLite").await;
}

/// The pacing only delays a new result from the same state. It does not suppress that result.
#[tokio::test]
async fn a_result_that_changes_without_a_write_arrives() {
    let cluster = running::<InMemory>().await;
    let client = cluster.client([1]).await;
    let mut watch = client.watch_query(("clock".into(), UNSTABLE));
    // A node also appends entries of its own, soon after its start. The status can be ahead of the first of these results.
    let mut indexes = Vec::new();
    wait::until_some("three results come from one state", async || {
        let result = timeout(BEFORE_RENEWAL, watch.next()).await;
        result.expect("no long poll must end first").unwrap();
        let applied = cluster[1].status().applied;
        indexes.push(applied);
        indexes.ends_with(&[applied; 3]).then_some(())
    })
    .await;
}
