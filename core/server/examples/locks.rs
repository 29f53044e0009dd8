// Locks on three nodes. Run `cargo run -p raftbare-server --example locks 1`, and the same with 2 and 3 in two other
// terminals. Then type the names of locks. Stop one of the nodes: the others stay available.

use raftbare_server::{Context, Service, StateMachine};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The owner of each lock.
#[derive(Default, Serialize, Deserialize)]
struct Locks(BTreeMap<String, String>);

impl StateMachine for Locks {
    type Command = (String, String);
    type Answer = bool;
    const SERVICE_NAME: &str = "locks";

    /// Returns whether `owner` has the lock now.
    fn apply(&mut self, (lock, owner): (String, String), _context: &Context) -> bool {
        *self.0.entry(lock).or_insert_with(|| owner.clone()) == owner
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let id: u64 = std::env::args()
        .nth(1)
        .ok_or("usage: locks 1|2|3")?
        .parse()?;
    let locks = Service::<Locks>::builder(id, format!("locks-{id}"))
        .first_nodes((1..=3).map(|id| (id, format!("127.0.0.1:{}", 7100 + id))))
        .start()
        .await?;
    for lock in std::io::stdin().lines() {
        let take = (lock?, format!("node {id}"));
        println!("mine: {}", locks.write(take).await?);
        println!("held: {:?}", locks.read(|locks| locks.0.clone()).await?);
    }
    Ok(locks.shutdown().await?)
}
