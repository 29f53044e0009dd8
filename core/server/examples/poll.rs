//! A poll in the browser. Start three nodes, in three terminals, and open `wasm/js/examples/poll.html`:
//!
//! ```sh
//! cargo run -p raftbare-server --features web --example poll -- 1   # then 2 and 3
//! ```
//!
//! The nodes keep their data in the working directory.

use std::collections::BTreeMap;
use std::error::Error;

use raftbare_server::{Context, Queries, Service, StateMachine};
use serde::{Deserialize, Serialize};

/// The number of votes for each answer.
#[derive(Default, Serialize, Deserialize)]
struct Poll(BTreeMap<String, u64>);

impl StateMachine for Poll {
    type Command = String;
    type Answer = u64;
    const SERVICE_NAME: &str = "poll";

    fn apply(&mut self, answer: String, _context: &Context) -> u64 {
        let votes = self.0.entry(answer).or_default();
        *votes += 1;
        *votes
    }
}

impl Queries for Poll {
    type Query = String;
    type Found = u64;

    fn find(&self, answer: String) -> u64 {
        self.0.get(&answer).copied().unwrap_or(0)
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let id: u16 = arguments.first().ok_or("which node: 1, 2 or 3?")?.parse()?;
    // Node 1's port for browsers. The other nodes use the following ports.
    let first: u16 = arguments.get(1).map_or("7181", String::as_str).parse()?;
    let website = arguments
        .get(2)
        .map_or("http://localhost:8000", String::as_str);
    let address = |id: u16| format!("127.0.0.1:{}", first + 2 + id);
    let directory = format!("raftbare-poll-{first}-{id}");
    let _poll = Service::<Poll>::builder(id.into(), directory)
        .first_nodes((1..=3).map(|id| (id.into(), address(id))))
        .web(format!("127.0.0.1:{}", first - 1 + id), [website])
        .queries()
        .start()
        .await?;
    println!("Node {id} runs. Ctrl-C stops it.");
    std::future::pending().await
}
