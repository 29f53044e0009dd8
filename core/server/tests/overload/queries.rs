//! Callers who leave, and callers who stay, while queries pile up.

use raftbare_kit::{http, wait};
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::machines::{BLOCKING, Counter, InMemory, InSqlite};
use crate::stalled::Stalled;

async fn abandoned_queries_do_not_run<M: Counter>() {
    let node = Stalled::<M>::start().await;
    node.abandon(node.call(1)).await;

    let client = node.cluster.client([1]).await;
    let query = node.query(2);
    node.abandon(async move { client.query(query).await }).await;

    let api = node.json_api.clone();
    let body = json!(node.query(3)).to_string();
    node.abandon(async move { http::post(&api, "/query", &body).await })
        .await;

    node.resume();
    node.call(4).await;
    assert_eq!(node.begun(), [4]);
}

#[tokio::test]
async fn abandoned_queries_do_not_run_in_memory() {
    abandoned_queries_do_not_run::<InMemory>().await;
}

#[tokio::test]
async fn abandoned_queries_do_not_run_in_sqlite() {
    abandoned_queries_do_not_run::<InSqlite>().await;
}

async fn the_newest_query_takes_a_free_place<M: Counter>() {
    // No query overtakes the checksum that a node queues after an idle second. On a busy machine, that can spoil an attempt.
    wait::until_some("the newest query runs first", async || {
        let node = Stalled::<M>::start().await;
        node.abandon(node.call(9)).await;
        let mut callers = Vec::new();
        for label in 1..=2 {
            node.service.write(String::new()).await.unwrap();
            callers.push(node.enqueue(node.call(label)).await);
        }
        callers.push(node.enqueue(node.call(3)).await);
        node.resume();
        for (acknowledged, caller) in [1, 2, 2].into_iter().zip(callers) {
            assert!(caller.await.unwrap() >= acknowledged);
        }
        (node.begun() == [3, 1, 2]).then_some(())
    })
    .await;
}

#[tokio::test]
async fn the_newest_query_takes_a_free_place_and_sees_all_writes_in_memory() {
    the_newest_query_takes_a_free_place::<InMemory>().await;
}

#[tokio::test]
async fn the_newest_query_takes_a_free_place_and_sees_all_writes_in_sqlite() {
    the_newest_query_takes_a_free_place::<InSqlite>().await;
}

#[tokio::test]
async fn no_command_overtakes_a_snapshot() {
    let node = Stalled::<InMemory>::start().await;
    node.abandon(node.call(1)).await;
    // A snapshot is due after 16 MiB. If it found the state at another index, the node would stop.
    for _ in 0..22 {
        node.service.write("x".repeat(1_000_000)).await.unwrap();
    }
    let caller = node.enqueue(node.call(2)).await;
    node.resume();
    assert_eq!(caller.await.unwrap(), 22);
    assert_eq!(node.call(3).await, 22);
}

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

#[tokio::test]
async fn an_abandoned_read_encodes_the_newest_state_for_the_reads_behind_it() {
    // As above, a checksum can spoil an attempt.
    wait::until_some("a read gets the newest state", async || {
        let node = Stalled::<InMemory>::start().await;
        node.begin_read().await.abort();
        let has_ended = async || (node.counts().await.ended > 0).then_some(());
        wait::until_some("the node has noticed that the caller has left", has_ended).await;
        node.service.write(String::new()).await.unwrap();
        let read = node.begin_read().await;
        node.service.write(String::new()).await.unwrap();
        let query = node.enqueue(node.call(1)).await;
        node.resume();
        assert_eq!(query.await.unwrap(), 2);
        (read.await.unwrap() == "2").then_some(())
    })
    .await;
}

async fn send(address: &str, head: &str, body: &str) -> TcpStream {
    let mut stream = TcpStream::connect(address).await.unwrap();
    let request = format!("{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    stream.write_all(request.as_bytes()).await.unwrap();
    stream
}

#[tokio::test]
async fn a_half_closed_connection_gets_its_whole_response() {
    let node = Stalled::<InMemory>::start().await;
    let body = json!(node.query(1)).to_string();
    let mut callers = Vec::new();
    for (version, early_bytes) in [("HTTP/1.0", 7), ("HTTP/1.1", 1)] {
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
