//! A node or a `Client` of a counter, for `wasm/js/test/promises.test.mjs`. `tally.mjs` beside that test is the same program
//! in JavaScript, and describes the argument and the lines on standard input and output.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};
use std::{env, io, thread};

use raftbare_server::{Client, Context, Error, Queries, Service, StateMachine};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

#[derive(Default, Serialize, Deserialize)]
struct Tally(u64);

#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Command {
    sleep_ms: u64,
    padding: String,
    has_tuple_keys: bool,
    /// Added to the count, beside the 1 of each command.
    extra: u64,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Query {
    sleep_ms: u64,
    due_ms: Option<u64>,
    is_shuffled: bool,
}

impl StateMachine for Tally {
    type Command = Command;
    /// JSON can encode this map only if it is empty.
    type Answer = BTreeMap<(u8, u8), u8>;

    fn apply(&mut self, command: Command, _context: &Context) -> Self::Answer {
        thread::sleep(Duration::from_millis(command.sleep_ms));
        self.0 += 1 + command.extra;
        BTreeMap::from_iter(command.has_tuple_keys.then_some(((0, 0), 0)))
    }
}

impl Queries for Tally {
    type Query = Query;
    type Found = HashMap<String, u64>;

    fn find(&self, query: Query) -> Self::Found {
        thread::sleep(Duration::from_millis(query.sleep_ms));
        let now = UNIX_EPOCH.elapsed().unwrap();
        let mut found = HashMap::from([("count".to_owned(), self.0)]);
        if query.due_ms.is_some_and(|due| now.as_millis() > due.into()) {
            found.insert("overdue".to_owned(), 1);
        }
        if query.is_shuffled {
            found.extend((0..20).map(|key| (key.to_string(), 0)));
        }
        found
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
enum Role {
    Node {
        id: u64,
        peers: Vec<String>,
        peer_port: u16,
        web_port: u16,
        max_command: usize,
    },
    Client {
        addresses: Vec<String>,
        timeout_ms: u64,
    },
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
enum Call {
    Write(Command),
    Query(Query),
    Watch(Query),
    Subscribe {},
}

fn report(id: u64, result: Result<Value, Error>) {
    let line = result.unwrap_or_else(|error| {
        let code = match error {
            Error::Invalid(_) => "invalid",
            Error::Busy => "busy",
            Error::TimedOut => "timed-out",
            _ => "other",
        };
        json!({ "code": code, "message": error.to_string() })
    });
    println!("{}", json!([id, line]));
}

async fn run(client: Arc<Client<Tally>>, id: u64, call: Call) {
    match call {
        Call::Write(command) => report(id, client.write(command).await.map(|_| json!({}))),
        Call::Query(query) => report(id, client.query(query).await.map(|found| json!(found))),
        Call::Watch(query) => {
            let mut watch = client.watch_query(query);
            loop {
                report(id, watch.next().await.map(|found| json!(found)));
            }
        }
        Call::Subscribe {} => {
            let mut watch = client.watch();
            loop {
                let state = watch.next().await;
                report(id, state.map(|tally| json!({ "count": tally.0 })));
            }
        }
    }
}

#[tokio::main(worker_threads = 2)]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    match serde_json::from_str(&env::args().nth(1).ok_or("the role is missing")?)? {
        Role::Node {
            id,
            peers,
            peer_port,
            web_port,
            max_command,
        } => {
            let _service = Service::<Tally>::builder(id, format!("tally-{id}"))
                .first_nodes((1..).zip(peers))
                .listen(format!("127.0.0.1:{peer_port}"))
                .web(format!("127.0.0.1:{web_port}"), ["http://localhost"])
                .max_command(max_command)
                .queries()
                .start()
                .await?;
            println!("ready");
            std::future::pending().await
        }
        Role::Client {
            addresses,
            timeout_ms,
        } => {
            let client = match Client::open(addresses).await {
                Ok(client) => Arc::new(client.with_timeout(Duration::from_millis(timeout_ms))),
                Err(error) => {
                    report(0, Err(error));
                    return Ok(());
                }
            };
            report(0, Ok(json!({})));
            // This blocks only the main thread, which runs no tasks.
            for line in io::stdin().lines() {
                let (id, call) = serde_json::from_str(&line?)?;
                tokio::spawn(run(client.clone(), id, call));
            }
            Ok(())
        }
    }
}
