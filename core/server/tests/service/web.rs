//! Clients in browsers, as they speak on the wire.

use std::collections::BTreeMap;

use futures_util::{SinkExt as _, StreamExt as _};
use raftbare_kit::{Cluster, ports};
use raftbare_server::{Context, Queries, StateMachine};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::client::IntoClientRequest as _;
use tokio_tungstenite::tungstenite::{Error, Message};
use tokio_tungstenite::{WebSocketStream, client_async};

/// The number of votes for each answer.
#[derive(Default, Serialize, Deserialize)]
struct Poll(BTreeMap<String, u64>);

impl StateMachine for Poll {
    type Command = String;
    type Answer = u64;

    fn apply(&mut self, answer: String, _context: &Context) -> u64 {
        let votes = self.0.entry(answer).or_default();
        *votes += 1;
        *votes
    }
}

/// Starts a node that allows this origin, and returns its address for browsers.
async fn serve(origin: &str) -> (Cluster<Poll>, String) {
    let (mut cluster, address) = (Cluster::new(1), ports::address());
    cluster
        .start_with(1, cluster.base(1).web(&address, [origin]))
        .await;
    (cluster, address)
}

type Socket = WebSocketStream<TcpStream>;

pub(crate) async fn connect(address: &str, origin: &str) -> Result<Socket, Error> {
    connect_with(address, "", origin).await
}

async fn connect_with(address: &str, query: &str, origin: &str) -> Result<Socket, Error> {
    let mut request = format!("ws://{address}/{query}").into_client_request()?;
    let origin = origin.parse().expect("it is a header");
    request.headers_mut().insert("origin", origin);
    let stream = TcpStream::connect(address).await?;
    Ok(client_async(request, stream).await?.0)
}

pub(crate) async fn send(socket: &mut Socket, id: u64, ask: Value) {
    let text = json!({ "id": id, "ask": ask }).to_string();
    socket.send(Message::text(text)).await.unwrap();
}

pub(crate) async fn receive(socket: &mut Socket) -> Value {
    let message = socket.next().await.unwrap().unwrap();
    serde_json::from_str(message.to_text().unwrap()).unwrap()
}

fn vote(number: u64, answer: &str) -> Value {
    json!({ "write": { "session": 5, "number": number, "openFrom": 1, "command": answer } })
}

#[tokio::test]
async fn browsers_write_read_and_watch() {
    let (cluster, address) = serve("http://here").await;
    let mut socket = connect(&address, "http://here").await.unwrap();

    send(&mut socket, 1, vote(1, "yes")).await;
    let written = json!({ "id": 1, "reply": { "written": 1 } });
    assert_eq!(receive(&mut socket).await, written);
    // The same again is applied once.
    send(&mut socket, 2, vote(1, "yes")).await;
    assert_eq!(receive(&mut socket).await["reply"]["written"], 1);

    send(&mut socket, 3, json!({ "read": { "known": 0 } })).await;
    let state = receive(&mut socket).await["reply"]["state"].take();
    assert_eq!(state["value"], json!({ "yes": 1 }));
    let known = &state["index"];
    send(&mut socket, 4, json!({ "read": { "known": known } })).await;
    assert_eq!(
        receive(&mut socket).await["reply"],
        json!({ "known": null })
    );

    // A question that waits holds up no others.
    send(&mut socket, 5, json!({ "watch": { "known": known } })).await;
    send(&mut socket, 6, vote(2, "no")).await;
    let (one, other) = (receive(&mut socket).await, receive(&mut socket).await);
    let (watched, written) = if one["id"] == 5 {
        (one, other)
    } else {
        (other, one)
    };
    assert_eq!(written, json!({ "id": 6, "reply": { "written": 1 } }));
    assert_eq!(
        watched["reply"]["state"]["value"],
        json!({ "no": 1, "yes": 1 })
    );
    assert_eq!(cluster[1].read(|poll| poll.0.len()).await, Ok(2));
    cluster[1].shutdown().await.unwrap();
}

#[tokio::test]
async fn other_websites_and_unknown_commands_are_refused() {
    let (_cluster, address) = serve("http://here").await;
    let Err(Error::Http(refused)) = connect(&address, "http://elsewhere").await else {
        panic!("another website has connected");
    };
    assert_eq!(refused.status(), 403);
    // A page cannot see the status, and asks for the reason. Its vote does not count.
    let mut page = connect_with(&address, "?explain", "http://elsewhere")
        .await
        .unwrap();
    send(&mut page, 1, vote(2, "yes")).await;
    let Some(Ok(Message::Close(Some(close)))) = page.next().await else {
        panic!("another website has got an answer");
    };
    assert!(close.reason.contains("`Builder::web`"), "{close}");

    let mut socket = connect(&address, "http://here").await.unwrap();
    let mut unknown = vote(1, "");
    unknown["write"]["command"] = json!(["yes"]);
    send(&mut socket, 7, unknown).await;
    let reply = receive(&mut socket).await;
    assert_eq!(reply["id"], 7);
    let reason = reply["reply"]["invalid"].as_str().unwrap();
    assert!(reason.contains("does not know such a command"), "{reason}");
    socket.send(Message::text("[")).await.unwrap();
    assert_eq!(receive(&mut socket).await["id"], 0);
    let mut expired = vote(9, "yes");
    expired["write"]["openFrom"] = json!(9);
    send(&mut socket, 9, expired).await;
    assert_eq!(
        receive(&mut socket).await["reply"],
        json!({ "failed": "unknownSession" })
    );
    // The connection goes on.
    send(&mut socket, 8, vote(1, "yes")).await;
    assert_eq!(receive(&mut socket).await["reply"]["written"], 1);
}

#[tokio::test]
async fn a_frame_can_have_more_than_16_mib() {
    let (_cluster, address) = serve("http://here/").await;
    let mut socket = connect(&address, "http://here").await.unwrap();
    let text = json!({ "id": 1, "ask": vote(1, "yes") }).to_string() + &" ".repeat(16 << 20);
    socket.send(Message::text(text)).await.unwrap();
    assert_eq!(receive(&mut socket).await["reply"]["written"], 1);
}

#[tokio::test]
async fn a_long_answer_comes_in_parts_only_on_request() {
    let (cluster, address) = serve("http://here").await;
    cluster[1].write("€".repeat(14_000)).await.unwrap();
    let mut socket = connect(&address, "http://here").await.unwrap();
    let read = json!({ "read": { "known": 0 } });
    send(&mut socket, 1, read.clone()).await;
    let whole = receive(&mut socket).await;

    let question = json!({ "id": 1, "ask": read, "parts": true }).to_string();
    socket.send(Message::text(question)).await.unwrap();
    let mut joined = String::new();
    for mark in ['+', '+', '='] {
        let part = socket.next().await.unwrap().unwrap();
        joined += part.to_text().unwrap().strip_prefix(mark).unwrap();
    }
    assert_eq!(serde_json::from_str::<Value>(&joined).unwrap(), whole);
}

#[tokio::test]
async fn a_close_frame_is_answered() {
    let (_cluster, address) = serve("http://here").await;
    let mut socket = connect(&address, "http://here").await.unwrap();
    socket.close(None).await.unwrap();
    assert_eq!(socket.next().await.unwrap().unwrap(), Message::Close(None));
}

#[derive(Default, Serialize, Deserialize)]
struct Gauge(f64);

impl StateMachine for Gauge {
    type Command = f64;
    type Answer = ();

    fn apply(&mut self, value: f64, _context: &Context) {
        self.0 = value;
    }
}

#[tokio::test]
async fn a_float_keeps_its_last_digit() {
    let (mut cluster, address) = (Cluster::<Gauge>::new(1), ports::address());
    let builder = cluster.base(1).web(&address, ["http://here"]);
    cluster.start_with(1, builder).await;
    let mut socket = connect(&address, "http://here").await.unwrap();
    let value = 632.0 / 7.0;
    let write = json!({ "session": 5, "number": 1, "openFrom": 1, "command": value });
    send(&mut socket, 1, json!({ "write": write })).await;
    receive(&mut socket).await;
    assert_eq!(cluster[1].read(|gauge| gauge.0).await, Ok(value));
}

/// Its answer has keys that JSON lacks.
#[derive(Default, Serialize, Deserialize)]
struct Grid(u64);

impl StateMachine for Grid {
    type Command = String;
    type Answer = BTreeMap<(u8, u8), u8>;

    fn apply(&mut self, text: String, _context: &Context) -> Self::Answer {
        assert_ne!(text, "panic", "a planted panic");
        self.0 += 1;
        BTreeMap::from([((0, 0), 0)])
    }
}

impl Queries for Grid {
    type Query = u64;
    type Found = u64;

    fn find(&self, offset: u64) -> u64 {
        self.0 + offset
    }
}

async fn serve_grid() -> (Cluster<Grid>, Socket) {
    let (mut cluster, address) = (Cluster::new(1), ports::address());
    let builder = cluster.base(1).web(&address, ["http://here"]);
    cluster
        .start_with(1, builder.queries().max_command(1_000))
        .await;
    (cluster, connect(&address, "http://here").await.unwrap())
}

async fn reply_to(socket: &mut Socket, ask: Value) -> Value {
    send(socket, 1, ask).await;
    receive(socket).await["reply"].take()
}

/// JavaScript clients rely on this text, and on this flag.
#[tokio::test]
async fn an_invalid_reply_tells_whether_the_command_can_have_been_applied() {
    let (cluster, mut socket) = serve_grid().await;
    let applied = reply_to(&mut socket, vote(1, "")).await;
    let reason = applied["invalid"].as_str().unwrap();
    assert!(
        reason.starts_with("the command was applied, but "),
        "{reason}"
    );
    assert_eq!(cluster[1].read(|grid| grid.0).await, Ok(1));

    let too_long = reply_to(&mut socket, vote(2, &" ".repeat(2_000))).await;
    assert_eq!(too_long["isFinal"], false, "{too_long}");
    let mut unknown = vote(3, "");
    unknown["write"]["command"] = json!(0);
    assert_eq!(reply_to(&mut socket, unknown).await["isFinal"], false);

    let skipped = reply_to(&mut socket, vote(4, "panic")).await;
    assert!(skipped["invalid"].is_string(), "{skipped}");
    assert_eq!(skipped.get("isFinal"), None);
}

#[tokio::test]
async fn an_error_quotes_only_the_start_of_a_long_value() {
    let (_cluster, mut socket) = serve_grid().await;
    let long = "\u{7f}".repeat(100_000);
    let query = json!({ "query": { "when": "fresh", "query": long } });
    for ask in [query, json!({ "read": { "known": long } })] {
        let reply = reply_to(&mut socket, ask).await;
        let reason = reply["invalid"].as_str().unwrap();
        assert!(reason.contains("invalid type: string"), "{reason}");
        assert!(reason.len() < 5_000, "{}", reason.len());
    }
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_long_query_takes_a_small_multiple_of_its_length() {
    use raftbare_kit::process::{Process, child_settings, this_test};

    if child_settings::<()>().is_none() {
        let name = "web::a_long_query_takes_a_small_multiple_of_its_length";
        let mut child = Process::start(&mut this_test(name, &()));
        return assert!(child.wait().success(), "{}", child.log());
    }
    let peak_bytes = || {
        let status = std::fs::read_to_string("/proc/self/status").unwrap();
        let mut words = status.split("VmHWM:").nth(1).unwrap().split_whitespace();
        words.next().unwrap().parse::<usize>().unwrap() * 1_024
    };
    let (_cluster, mut socket) = serve_grid().await;
    let list = r#"{"a":0},"#.repeat(400_000);
    let text = format!(r#"{{"id":1,"ask":{{"query":{{"when":"fresh","query":[{list}0]}}}}}}"#);
    let before = peak_bytes();
    socket.send(Message::text(text)).await.unwrap();
    let reply = receive(&mut socket).await.to_string();
    assert!(reply.contains("cannot read the query"), "{reply}");
    let multiple = (peak_bytes() - before) / list.len();
    assert!(multiple < 15, "{multiple}");
}
