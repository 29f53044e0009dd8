//! The order in which an overloaded node runs its queries.
//!
//! Queries run oldest first. A query is *abandoned* if its caller has cancelled it or has disconnected. The node skips an abandoned
//! query and runs the newest query instead, because the next oldest is probably about to time out too.
//!
//! Each test queues requests at a [`Stalled`] node, and then resumes the node. A query has a label, by which the test sees when the
//! query ran, and returns the number of applied writes.

use raftbare_kit::{http, wait};
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::LARGE_COMMAND_BYTES;
use crate::machines::{BLOCKING, Counter, InMemory, InSqlite};
use crate::stalled::Stalled;

// The labels of queries.
const OLDEST: u32 = 1;
const MIDDLE: u32 = 2;
const NEWEST: u32 = 3;
const ABANDONED: u32 = 4;
const ABANDONED_BY_CLIENT: u32 = 5;
const ABANDONED_OVER_HTTP: u32 = 6;

/// The node skips an abandoned query, whether it came from the node's own process, a `Client` or the JSON API.
async fn abandoned_queries_do_not_run<M: Counter>() {
    let node = Stalled::<M>::start().await;
    node.abandon(node.call(ABANDONED)).await;

    let client = node.cluster.client([1]).await;
    let query = node.query(ABANDONED_BY_CLIENT);
    node.abandon(async move { client.query(query).await }).await;

    let api = node.json_api.clone();
    let body = json!(node.query(ABANDONED_OVER_HTTP)).to_string();
    node.abandon(async move { http::post(&api, "/query", &body).await })
        .await;

    node.resume();
    node.call(NEWEST).await;
    assert_eq!(node.begun(), [NEWEST]);
}

#[tokio::test]
async fn abandoned_queries_do_not_run_in_memory() {
    abandoned_queries_do_not_run::<InMemory>().await;
}

#[tokio::test]
async fn abandoned_queries_do_not_run_in_sqlite() {
    abandoned_queries_do_not_run::<InSqlite>().await;
}

/// The newest query runs instead of an abandoned query, on the newest state. The other queries keep their order.
async fn the_newest_query_replaces_an_abandoned_query<M: Counter>() {
    let node = Stalled::<M>::start_after_idle_checksum().await;
    node.abandon(node.call(ABANDONED)).await;
    let mut callers = Vec::new();
    for label in [OLDEST, MIDDLE, NEWEST] {
        callers.push(node.enqueue(node.call(label)).await);
    }
    node.service.write(String::new()).await.unwrap();
    // A query makes the node pass the write on to the threads for queries at once.
    node.abandon(node.call(ABANDONED)).await;

    node.resume();
    for caller in callers {
        assert_eq!(caller.await.unwrap(), node.earlier_writes + 1);
    }
    assert_eq!(node.begun(), [NEWEST, OLDEST, MIDDLE]);
}

#[tokio::test]
async fn the_newest_query_replaces_an_abandoned_query_in_memory() {
    the_newest_query_replaces_an_abandoned_query::<InMemory>().await;
}

#[tokio::test]
async fn the_newest_query_replaces_an_abandoned_query_in_sqlite() {
    the_newest_query_replaces_an_abandoned_query::<InSqlite>().await;
}

/// A query that overtakes other queries is still linearizable: it sees each write that was acknowledged before it began.
async fn reordered_queries_see_all_earlier_writes<M: Counter>() {
    let node = Stalled::<M>::start().await;
    node.abandon(node.call(ABANDONED)).await;
    let mut acknowledged = 0;
    let mut callers = Vec::new();
    for label in [OLDEST, MIDDLE, NEWEST] {
        node.service.write(String::new()).await.unwrap();
        acknowledged += 1;
        callers.push((node.enqueue(node.call(label)).await, acknowledged));
    }

    node.resume();
    for (caller, acknowledged) in callers {
        assert!(caller.await.unwrap() >= acknowledged);
    }
    // An idle checksum can follow each write, and no query overtakes a checksum.
    if !M::HAS_IDLE_CHECKSUM {
        assert_eq!(node.begun(), [NEWEST, OLDEST, MIDDLE]);
    }
}

#[tokio::test]
async fn reordered_queries_see_all_earlier_writes_in_memory() {
    reordered_queries_see_all_earlier_writes::<InMemory>().await;
}

#[tokio::test]
async fn reordered_queries_see_all_earlier_writes_in_sqlite() {
    reordered_queries_see_all_earlier_writes::<InSqlite>().await;
}

/// A snapshot needs the state at its own index, or the node stops. So the catch-up after an abandoned query ends at a snapshot.
#[tokio::test]
async fn no_command_overtakes_a_snapshot() {
    /// A snapshot is due after 16 MiB, so several of these writes follow it.
    const WRITES: u64 = 22;
    let node = Stalled::<InMemory>::start().await;
    node.abandon(node.call(ABANDONED)).await;
    for _ in 0..WRITES {
        let command = "x".repeat(LARGE_COMMAND_BYTES);
        node.service.write(command).await.unwrap();
    }
    let caller = node.enqueue(node.call(OLDEST)).await;
    node.resume();
    assert_eq!(caller.await.unwrap(), WRITES);
    assert_eq!(node.call(NEWEST).await, WRITES);
}

/// The node does not skip an abandoned read of the whole state. It caches the encoded state, so a retry needs no thread.
#[tokio::test]
async fn the_retry_of_a_read_gets_the_state_that_its_first_attempt_has_encoded() {
    let node = Stalled::<InMemory>::start().await;
    node.service.write(String::new()).await.unwrap();
    // The client gives up each attempt after a few seconds.
    let client = node.cluster.client([1]).await;
    let has_given_up = async || (node.counts().await.ended > 0).then_some(());
    tokio::select! {
        result = client.read(|_| ()) => panic!("a stalled node has answered: {result:?}"),
        () = wait::until_some("the first attempt has ended", has_given_up) => {}
    }
    node.enqueue(node.call(BLOCKING)).await;
    node.resume();
    wait::until("the node is stalled again", || node.begun() == [BLOCKING]).await;
    // The blocking query gives up after `TIMEOUT`.
    let retry = timeout(wait::TIMEOUT / 2, client.read(|state| state.0));
    assert_eq!(retry.await, Ok(Ok(1)));
}

/// The node applies all queued writes before it encodes the state for an abandoned read, so one encoding serves a whole backlog.
#[tokio::test]
async fn an_abandoned_read_encodes_the_newest_state_for_the_reads_behind_it() {
    let node = Stalled::<InMemory>::start_after_idle_checksum().await;
    let ended = node.counts().await.ended;
    node.begin_read().await.abort();
    let has_ended = async || (node.counts().await.ended > ended).then_some(());
    wait::until_some("the node has noticed that the caller has left", has_ended).await;
    // This read precedes the write, so only the catch-up lets it see the write.
    let read = node.begin_read().await;
    node.service.write(String::new()).await.unwrap();
    // A query makes the node pass the write on to the thread for queries at once.
    let query = node.enqueue(node.call(NEWEST)).await;

    node.resume();
    let writes = node.earlier_writes + 1;
    assert_eq!(query.await.unwrap(), writes);
    assert_eq!(read.await.unwrap(), writes.to_string());
}

/// Sends an HTTP request, and returns its connection without reading the response.
async fn send(address: &str, head: &str, body: &str) -> TcpStream {
    let mut stream = TcpStream::connect(address).await.unwrap();
    let request = format!("{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    stream.write_all(request.as_bytes()).await.unwrap();
    stream
}

/// A caller that closes only its sending half has not abandoned its query. To tell that from a closed connection, the node sends
/// the first bytes of the status line early.
#[tokio::test]
async fn a_half_closed_connection_gets_its_whole_response() {
    let node = Stalled::<InMemory>::start().await;
    let body = json!(node.query(OLDEST)).to_string();
    let mut callers = Vec::new();
    for (version, early_bytes) in [("HTTP/1.0", "HTTP/1.".len()), ("HTTP/1.1", "H".len())] {
        let mut stream = send(&node.json_api, &format!("POST /query {version}"), &body).await;
        stream.shutdown().await.unwrap();
        let mut start = vec![0; early_bytes];
        let read = timeout(wait::TIMEOUT, stream.read_exact(&mut start)).await;
        read.unwrap().unwrap();
        callers.push((version, stream, String::from_utf8(start).unwrap()));
    }
    node.resume();
    for (version, mut stream, mut response) in callers {
        stream.read_to_string(&mut response).await.unwrap();
        assert!(
            response.starts_with(&format!("{version} 200 OK\r\n")),
            "{response}"
        );
        assert!(response.ends_with("\r\n\r\n0\n"), "{response}");
    }
}

/// Unlike a query, a write survives the disconnection of its caller, with a deduplication token or without one.
#[tokio::test]
async fn a_write_is_applied_although_its_caller_has_left() {
    let node = Stalled::<InMemory>::start().await;
    let command = r#""""#;
    for path in [
        "/write".into(),
        http::path_with_token(&node.json_api, command).await,
    ] {
        drop(send(&node.json_api, &format!("POST {path} HTTP/1.1"), command).await);
    }
    let has_both = async || (node.service.read(|state| state.0).await == Ok(2)).then_some(());
    wait::until_some("both writes are applied", has_both).await;
}
