//! The JSON API: its routes, tokens, failures and limits.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use raftbare_kit::http::{Connection, get, path_with_token, post};
use raftbare_kit::{Cluster, ports, wait};
use raftbare_server::{Context, Error, Queries, StateMachine};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

/// The number of applied commands.
#[derive(Default, Serialize, Deserialize)]
struct Count(u64);

#[derive(Serialize, Deserialize)]
enum Command {
    Count,
    Note(String),
    Nest(Box<Command>),
    Pairs,
    Long,
    Panic,
}

#[derive(Serialize, Deserialize)]
enum Answer {
    Count(u64),
    /// JSON has no such keys.
    Pairs(BTreeMap<(u8, u8), u8>),
    Long(String),
}

impl StateMachine for Count {
    type Command = Command;
    type Answer = Answer;

    fn apply(&mut self, command: Command, _: &Context) -> Answer {
        self.0 += 1;
        match command {
            Command::Pairs => Answer::Pairs([((1, 2), 3)].into()),
            Command::Long => Answer::Long("x".repeat(5 << 20)),
            Command::Panic => panic!("a planted panic"),
            _ => Answer::Count(self.0),
        }
    }
}

impl Queries for Count {
    type Query = u64;
    type Found = u64;

    fn find(&self, factor: u64) -> u64 {
        self.0 * factor
    }
}

const COUNT: &str = r#""Count""#;
const FIRST: &str = r#"{"Count":1}"#;

/// Starts a cluster. Returns the addresses of its APIs, in the order of the node IDs.
async fn running<const SIZE: usize>() -> (Cluster<Count>, [String; SIZE]) {
    let apis = [(); SIZE].map(|()| ports::address());
    let listen = apis.clone();
    let mut cluster = Cluster::new(SIZE as u64)
        .configure(move |id, it| it.queries().json_api(&listen[id as usize - 1]));
    cluster.start_all().await;
    cluster.leader().await;
    (cluster, apis)
}

async fn restart_impatient(cluster: &mut Cluster<Count>) {
    cluster.kill_all().await;
    let builder = cluster.builder(1).timeout(Duration::from_millis(200));
    cluster.start_with(1, builder).await;
}

#[tokio::test]
async fn every_node_writes_reads_and_queries() {
    let (_cluster, apis) = running::<3>().await;
    for (api, count) in apis.iter().zip(0..) {
        let mut connection = Connection::open(api).await;
        assert_eq!(connection.post("/read", "").await.ok(), count.to_string());
        let found = connection.post("/query", "\u{feff}10\r\n").await.ok();
        assert_eq!(found, (10 * count).to_string());
        let answer = connection.post("/write", COUNT).await.ok();
        assert_eq!(answer, format!(r#"{{"Count":{}}}"#, count + 1));
    }
}

#[tokio::test]
async fn a_token_applies_its_write_once_across_a_failover() {
    let (mut cluster, apis) = running::<3>().await;
    let leader = cluster.leader().await;
    let mut followers = apis.to_vec();
    let at_leader = followers.remove(leader as usize - 1);
    let path = path_with_token(&followers[0], COUNT).await;
    assert_eq!(post(&at_leader, &path, COUNT).await.ok(), FIRST);
    cluster.kill(leader).await;
    let next = path_with_token(&followers[0], COUNT).await;
    for api in &followers {
        assert_eq!(post(api, &path, COUNT).await.ok(), FIRST);
        assert_eq!(post(api, &next, COUNT).await.ok(), r#"{"Count":2}"#);
    }
}

/// To the session table, an expired token is the same as the token of another cluster.
#[tokio::test]
async fn a_token_serves_only_its_cluster_and_its_command() {
    let ((_own, [api]), (_other, [other])) = tokio::join!(running(), running());
    let foreign = path_with_token(&other, COUNT).await;
    for _ in 0..2 {
        let response = post(&api, &foreign, COUNT).await;
        response.assert_fails(409, "unknown", "has not issued it");
    }
    for path in ["/write?token=", "/write?token=mine", "/write?tokn=1"] {
        let response = post(&api, path, COUNT).await;
        response.assert_fails(400, "not_applied", "/token");
    }
    let path = path_with_token(&api, COUNT).await;
    assert_eq!(post(&api, &path, COUNT).await.ok(), FIRST);
    let response = post(&api, &path, r#"{"Note":""}"#).await;
    response.assert_fails(409, "unknown", "not issued for this command");
    let response = post(&api, &path, r#""OfANewerBinary""#).await;
    response.assert_fails(409, "unknown", "earlier attempt");
    assert_eq!(post(&api, "/read", "").await.ok(), "1");
}

#[tokio::test]
async fn a_missing_answer_counts_as_applied() {
    let (mut cluster, [api]) = running().await;
    let response = post(&api, "/write", r#""Pairs""#).await;
    response.assert_fails(410, "applied", "cannot be encoded as JSON");
    let path = path_with_token(&api, r#""Long""#).await;
    assert!(post(&api, &path, r#""Long""#).await.ok().len() > 5 << 20);
    // The leader drops a long answer once its session has been idle for the timeout.
    restart_impatient(&mut cluster).await;
    let retry = async || {
        sleep(Duration::from_secs(4)).await;
        Some(post(&api, &path, r#""Long""#).await).filter(|it| it.code == 410)
    };
    let response = wait::until_some("the answer is dropped", retry).await;
    response.assert_fails(410, "applied", "no longer has its answer");
}

#[tokio::test]
async fn a_write_without_a_quorum_has_an_unknown_outcome() {
    let (mut cluster, [api, _]) = running().await;
    assert_eq!(post(&api, "/write", COUNT).await.ok(), FIRST);
    restart_impatient(&mut cluster).await;
    let response = post(&api, "/write", COUNT).await;
    response.assert_fails(504, "unknown", "can still be applied");
    for (path, body) in [("/token", COUNT), ("/read", ""), ("/query", "1")] {
        let response = post(&api, path, body).await;
        response.assert_fails(503, "not_applied", "another node");
    }
}

#[tokio::test]
async fn bad_bodies_are_not_applied() {
    let (_cluster, [api]) = running().await;
    let nested = r#"{"Nest":"#.repeat(1_000) + COUNT + &"}".repeat(1_000);
    let long = format!(r#"{{"Note":"{}"}}"#, "x".repeat(1 << 20));
    for (path, body, code, text) in [
        ("/write", "Count", 400, "double quotes"),
        ("/token", r#""count""#, 400, "expected one of `Count`"),
        ("/write", &nested, 400, "less deeply"),
        ("/token", &long, 422, "longer than 1048576 bytes"),
        ("/write", &long, 422, "longer than 1048576 bytes"),
        ("/query", "[]", 422, "expected u64"),
        ("/read", "1", 400, "/query"),
        ("/status", &long.repeat(16), 404, "/write"),
    ] {
        let response = post(&api, path, body).await;
        response.assert_fails(code, "not_applied", text);
    }
    assert_eq!(post(&api, "/read", "").await.ok(), "0");
    let path = path_with_token(&api, r#""Panic""#).await;
    let response = post(&api, &path, r#""Panic""#).await;
    response.assert_fails(422, "not_applied", "skipped");
}

#[tokio::test]
async fn web_pages_and_bad_headers_are_refused() {
    let (_cluster, [api]) = running().await;
    // After DNS rebinding, a page has the API's own origin, and its GET requests do not name it.
    let rebound = format!("Host: {api}\r\nOrigin: http://{api}");
    get(&api, "/read")
        .await
        .assert_fails(405, "not_applied", "-X POST");
    for (header, code, text) in [
        (&*rebound, 403, "web pages"),
        ("Origin: null", 403, "web pages"),
        ("Idempotency-Key: 1", 400, "/token"),
        (
            "Expect: 100-continue\r\nContent-Length: 100000000",
            413,
            "longer than",
        ),
    ] {
        let request = format!("POST /write HTTP/1.1\r\n{header}\r\n\r\n");
        let response = Connection::open(&api).await.send(&request).await;
        response.unwrap().assert_fails(code, "not_applied", text);
    }
}

#[tokio::test]
async fn a_body_can_follow_later_in_chunks() {
    let (_cluster, [api]) = running().await;
    let header =
        "POST /write HTTP/1.1\r\nExpect: 100-continue\r\nTransfer-Encoding: chunked\r\n\r\n";
    let mut connection = Connection::open(&api).await;
    assert_eq!(connection.send(header).await.unwrap().code, 100);
    let response = connection
        .send("3\r\n\"Co\r\n4\r\nunt\"\r\n0\r\n\r\n")
        .await;
    assert_eq!(response.unwrap().ok(), FIRST);

    assert_eq!(connection.send(header).await.unwrap().code, 100);
    let endless = format!("fffffff\r\n{}", " ".repeat((64 << 20) + 1));
    let response = connection.send(&endless).await.unwrap();
    response.assert_fails(413, "not_applied", "longer than");
}

#[tokio::test]
async fn a_pool_can_open_its_connections_long_before_it_uses_them() {
    let (_cluster, [api]) = running().await;
    let mut pool = Vec::new();
    for _ in 0..100 {
        pool.push(Connection::open(&api).await);
    }
    sleep(Duration::from_secs(2)).await;
    for mut connection in pool {
        assert_eq!(connection.post("/read", "").await.ok(), "0");
    }
}

#[tokio::test]
async fn the_port_for_peers_names_the_right_port() {
    let (cluster, [_]) = running().await;
    let response = post(cluster.address(1), "/write", COUNT).await;
    assert!(
        response.code == 400 && response.body.contains("--json-api"),
        "{response:?}"
    );
}

/// Returns a connection on which the node waits for the body [`COUNT`].
async fn accepted_request(api: &str, path: &str) -> Connection {
    let header =
        format!("POST {path} HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 7\r\n\r\n");
    let mut connection = Connection::open(api).await;
    assert_eq!(connection.send(&header).await.unwrap().code, 100);
    connection
}

#[tokio::test]
async fn a_stopping_node_finishes_accepted_requests_and_turns_later_ones_away() {
    let (cluster, apis) = running::<3>().await;
    let leader = cluster.leader().await;
    let api = &apis[leader as usize - 1];
    let with_token = path_with_token(api, COUNT).await;
    let mut write = accepted_request(api, "/write").await;
    let mut token = accepted_request(api, "/token").await;
    let mut stalled = accepted_request(api, "/write").await;
    let mut late = Connection::open(api).await;
    let mut late_with_token = Connection::open(api).await;
    let mut silent = Connection::open(api).await;
    let clients = async {
        // On Windows, a refused connection takes longer than the node waits for its idle connections.
        let port = api.parse::<SocketAddr>().unwrap().port();
        wait::until("the port closes", || ports::is_free(port)).await;
        let (refusal, answer) = tokio::join!(
            late.post("/write", COUNT),
            late_with_token.post(&with_token, COUNT)
        );
        refusal.assert_fails(503, "not_applied", "shutting down");
        assert_eq!(answer.ok(), FIRST);
        let (answer, token) = tokio::join!(write.send(COUNT), token.send(COUNT));
        assert_eq!(answer.unwrap().ok(), r#"{"Count":2}"#);
        token.unwrap().ok();
        let local = cluster[leader].write(Command::Count).await;
        assert!(matches!(local, Err(Error::Stopped(_))));
        assert!(silent.send("").await.is_none());
        let refusal = stalled.send("").await.unwrap();
        refusal.assert_fails(503, "not_applied", "shutting down");
    };
    tokio::join!(cluster[leader].shutdown(), clients).0.unwrap();
    assert_eq!(
        post(&apis[leader as usize % 3], "/read", "").await.ok(),
        "2"
    );
}

/// Each attempt appends an entry, which the stopped follower lacks.
#[tokio::test]
async fn a_token_that_waits_for_a_quorum_backs_off() {
    let (mut cluster, apis) = running::<2>().await;
    let leader = cluster.leader().await;
    let api = &apis[leader as usize - 1];
    assert_eq!(post(api, "/write", COUNT).await.ok(), FIRST);
    cluster.kill(3 - leader).await;
    let mut lags = Vec::new();
    let watch = async {
        while let status = cluster[leader].status()
            && status.leader == Some(leader)
        {
            lags.extend(status.members.iter().filter_map(|member| member.lag).max());
            sleep(Duration::from_millis(20)).await;
        }
    };
    let began = Instant::now();
    tokio::select! {
        () = watch => {}
        _ = post(api, "/token", COUNT) => {}
    }
    let allowed = 1 + (began.elapsed().as_millis() / 500 + 1).ilog2();
    let attempts = lags.last().unwrap() - lags[0];
    // One more entry can be the leader's own.
    assert!(attempts <= u64::from(allowed) + 1, "{attempts} attempts");
}
