//! Probes, metrics and status over HTTP, while a node waits, works, hangs and stops.

use std::net::TcpListener;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::time::Duration;
use std::{fs, io, mem, thread};

use raftbare_kit::wait::{TIMEOUT, until, until_ok};
use raftbare_kit::{Cluster, ports};
use raftbare_server::{Error, Role, Service, StopKind};
use serde_json::Value;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::metrics::{Apply, Count, HANGING_NODE, IS_SLOW, parse};

/// Returns the status code and the body.
async fn request(address: &str, line: &str) -> io::Result<(u16, String)> {
    let (mut stream, mut text) = (TcpStream::connect(address).await?, String::new());
    let request = format!("{line} HTTP/1.1\r\nHost: {address}\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;
    timeout(TIMEOUT, stream.read_to_string(&mut text)).await??;
    let (head, body) = text
        .split_once("\r\n\r\n")
        .ok_or(io::ErrorKind::UnexpectedEof)?;
    Ok((head[9..12].parse().unwrap(), body.to_owned()))
}

/// Repeats a request until the response has this code and contains this text. Returns the body.
async fn await_response(address: &str, line: &str, code: u16, text: &str) -> String {
    let poll = async || match request(address, line).await {
        Ok((found, body)) if found == code && body.contains(text) => Ok(body),
        other => Err(format!("{other:?}")),
    };
    until_ok(&format!("{line} returns {code} and `{text}`"), poll).await
}

#[tokio::test]
async fn a_node_is_live_but_not_ready_without_its_peer() {
    let cluster = Cluster::<Count>::new(2);
    let (peers, http) = ([1, 2].map(|id| cluster.address(id)), ports::address());
    let builder =
        |id| Service::<Count>::with_peers(cluster.path(id), peers).address(cluster.address(id));
    // A probe that delayed the shutdown would do so for this long.
    let first = builder(1).http(&http).timeout(10 * TIMEOUT);
    let monitor = first.monitor();
    let second = async {
        let reason = "waits for all listed peers";
        await_response(&http, "GET /readyz", 503, reason).await;
        await_response(&http, "GET /status", 200, reason).await;
        await_response(&http, "GET /livez", 200, "ok").await;
        await_response(&http, "GET /metrics", 200, "{kind=\"not_bootstrapped\"} 1").await;
        assert!(monitor.live().is_ok() && monitor.ready().await.is_err());
        builder(2).start().await.unwrap()
    };
    let (first, second) = tokio::join!(first.start(), second);
    await_response(&http, "GET /readyz?verbose", 200, "ok").await;
    let metrics = await_response(&http, "GET /metrics", 200, "raftbare_has_leader 1").await;
    assert_eq!(
        parse(&metrics)["raftbare_requests_total{kind=\"read\",result=\"answered\"}"],
        0.0
    );

    second.shutdown().await.unwrap();
    await_response(&http, "GET /readyz", 503, "reaches no quorum").await;
    await_response(&http, "GET /livez", 200, "ok").await;
    let first = first.unwrap();
    timeout(TIMEOUT, first.shutdown()).await.unwrap().unwrap();
    TcpListener::bind(&http).unwrap();
    assert_eq!(
        monitor.live().unwrap_err().to_string(),
        "the node has stopped"
    );
    let mut changes = monitor.watch_status();
    assert_eq!(changes.next().await, Some(first.status()));
    assert_eq!(changes.next().await, None);
}

#[tokio::test]
async fn a_node_says_that_apply_hangs() {
    let addresses = ports::addresses(3);
    let all = addresses.clone();
    let mut cluster = Cluster::<Count>::new(3).configure(move |id, it| it.http(&all[&id]));
    cluster.start_all().await;
    let id = cluster.leader().await;
    let (http, other) = (&addresses[&id], id % 3 + 1);
    await_response(
        &addresses[&other],
        "GET /metrics",
        200,
        "reachable_voters 3",
    )
    .await;
    let mut changes = cluster[id].monitor().watch_status();
    let client = cluster.client([id]).await;
    let (mut local, mut remote) = (cluster[id].watch(|it| it.0), client.watch());
    assert_eq!(local.next().await, Ok(&0));
    assert_eq!(remote.next().await.unwrap().0, 0);
    HANGING_NODE.store(id, SeqCst);
    let (written, local, remote) = tokio::join!(
        cluster[other].write(Apply::Hanging),
        timeout(TIMEOUT, local.next()),
        // A long poll ends by itself after 20 s.
        timeout(Duration::from_secs(18), remote.next()),
    );
    assert_eq!(written, Ok(1));
    assert_eq!(local, Ok(Err(Error::TimedOut)));
    assert_eq!(remote.unwrap().unwrap().0, 1);

    timeout(TIMEOUT, cluster[id].metrics()).await.unwrap();
    let hangs = format!("node {id} hangs");
    let watch =
        async { while !format!("{:?}", changes.next().await.unwrap()).contains("hangs") {} };
    timeout(TIMEOUT, watch).await.unwrap();
    await_response(http, "GET /livez", 503, &hangs).await;
    await_response(http, "GET /readyz", 503, &hangs).await;
    let status = await_response(http, "GET /status", 200, &hangs).await;
    let status: Value = serde_json::from_str(&status).unwrap();
    assert!(
        status["role"] == "follower" && status["leader"].is_null(),
        "{status}"
    );
    let own = await_response(http, "GET /metrics", 200, "{kind=\"hung\"} 1").await;
    assert_eq!(parse(&own)["raftbare_has_leader"], 0.0);
    let others = await_response(
        &addresses[&other],
        "GET /metrics",
        200,
        "reachable_voters 2",
    )
    .await;
    assert_eq!(parse(&others)["raftbare_voters"], 3.0);
    assert_alerts_use_only(
        &[parse(&own), parse(&others)]
            .into_iter()
            .flatten()
            .map(|it| it.0)
            .collect::<Vec<_>>(),
    );

    HANGING_NODE.store(0, SeqCst);
    await_response(http, "GET /readyz", 200, "ok").await;
    await_response(http, "GET /livez", 200, "ok").await;
}

/// Checks that each metric in the alert rules is among these series, with the label values that the rules name.
fn assert_alerts_use_only(series: &[String]) {
    let rules = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/deploy/alerts.yaml");
    let rules = fs::read_to_string(rules).unwrap();
    let words = rules.split([' ', '\n', '(', ')', '[']);
    let selectors = Vec::from_iter(words.filter(|it| it.starts_with("raftbare_")));
    assert!(!selectors.is_empty());
    for selector in selectors {
        let (name, labels) = selector.split_once('{').unwrap_or((selector, ""));
        // This test does not provoke the problems in a pattern, so it looks up their names.
        let (labels, kinds) = labels.split_once("=~").unwrap_or((labels, ""));
        let table = include_str!("../../src/cluster/problem_table.rs");
        for kind in kinds.trim_matches(['"', '}']).split_terminator('|') {
            assert!(table.contains(&format!("= {kind:?} {{")), "{kind}");
        }
        let labels = labels.replace("!=", "=");
        let matches = |it: &String| {
            it.split('{').next() == Some(name)
                && labels.split([',', '}']).all(|label| it.contains(label))
        };
        assert!(series.iter().any(matches), "no node exports {selector}");
    }
}

#[tokio::test]
async fn a_node_is_live_but_not_ready_during_a_long_replay() {
    let mut cluster = Cluster::<Count>::running(1).await;
    for _ in 0..100 {
        cluster[1].write(Apply::Slowly).await.unwrap();
    }
    cluster.stop(1).await;
    IS_SLOW.store(true, SeqCst);
    cluster.start(1).await;
    let monitor = cluster[1].monitor();
    let says_why = async || match (monitor.ready().await, monitor.live()) {
        (Err(reason), Ok(())) if reason.to_string().contains("slow commands") => Ok(()),
        other => Err(format!("{other:?}")),
    };
    until_ok("the node is live, and says why it is not ready", says_why).await;
    IS_SLOW.store(false, SeqCst);
    until_ok("the node is ready", async || {
        monitor.ready().await.map_err(|it| it.to_string())
    })
    .await;
    assert_eq!(cluster[1].peek(|it| it.0).await, Ok(100));
}

static IS_LOG_FULL: AtomicBool = AtomicBool::new(true);

/// Unblocks the log when dropped, so that a failing test ends.
struct Unblock;

impl Drop for Unblock {
    fn drop(&mut self) {
        IS_LOG_FULL.store(false, SeqCst);
    }
}

/// A log that blocks at a change of the role, which the node finds while it updates its status.
struct FullLog;

impl io::Write for FullLog {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        while String::from_utf8_lossy(line).contains("the role") && IS_LOG_FULL.load(SeqCst) {
            thread::sleep(Duration::from_millis(10));
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[tokio::test]
async fn a_blocked_log_does_not_block_the_status() {
    let mut cluster = Cluster::<Count>::new(2);
    let http = ports::address();
    cluster.start_with(1, cluster.builder(1).http(&http)).await;
    cluster.start(2).await;
    let unblock = Unblock;
    let install = |_: &Count| {
        let log = tracing_subscriber::fmt().with_writer(|| FullLog).finish();
        mem::forget(tracing::subscriber::set_default(log));
    };
    let lead = async || {
        cluster[cluster.leader().await]
            .transfer_leadership(2)
            .await
            .map_err(|it| it.to_string())
    };
    until_ok("node 2 leads", lead).await;
    until("node 1 follows", || {
        cluster[1].status().role == Role::Follower
    })
    .await;
    cluster[1].peek(install).await.unwrap();
    let transfer = async {
        loop {
            let _ = timeout(Duration::from_secs(1), cluster[2].transfer_leadership(1)).await;
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    tokio::select! {
        () = transfer => {}
        _ = await_response(&http, "GET /status", 200, "node 1 hangs") => {}
    }
    drop(unblock);
    await_response(&http, "GET /readyz", 200, "ok").await;
}

#[tokio::test]
async fn wrong_addresses_and_requests_get_a_reason() {
    let (cluster, http) = (Cluster::<Count>::new(1), ports::address());
    for address in [
        "",
        "7180",
        ":7180",
        "127.0.0.1",
        "127.0.0.1:71800",
        "http://127.0.0.1:7180",
    ] {
        let stop = cluster.builder(1).http(address).start().await.unwrap_err();
        assert!(
            stop.exit_code() == 2 && stop.to_string().contains("HOST:PORT"),
            "{stop}"
        );
    }
    let taken = TcpListener::bind(&http).unwrap();
    let stop = cluster.builder(1).http(&http).start().await.unwrap_err();
    assert!(
        stop.kind() == StopKind::Listen && !cluster.path(1).exists(),
        "{stop}"
    );
    drop(taken);
    // A start that fails later releases the port.
    let stop = cluster
        .builder(1)
        .http(&http)
        .record(cluster.path(""))
        .start()
        .await
        .unwrap_err();
    assert_eq!(stop.exit_code(), 2);

    let _node = cluster.base::<Count>(2).http(&http).start().await.unwrap();
    await_response(&http, "GET /", 404, "/readyz").await;
    await_response(&http, "POST /status", 405, "GET").await;
    await_response(&http, "not HTTP at all", 400, "").await;
    assert_eq!(await_response(&http, "HEAD /livez", 200, "").await, "");
}
