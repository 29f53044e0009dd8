//! The nodes of `sum.rs` with their state in SQLite.
//!
//! `cargo xtask released` also builds this program on version 0.1.4, so it must use nothing newer.

#[path = "sum/node.rs"]
mod node;

use raftbare_server::Context;
use raftbare_server::sqlite::rusqlite::{Connection, Result};
use raftbare_server::sqlite::{Database, Sqlite};

type State = Sqlite<Sum>;

const TOTAL: &str = "SELECT coalesce(sum(number), 0) FROM numbers";

struct Sum;

impl Database for Sum {
    type Command = u64;
    type Answer = u64;
    const SERVICE_NAME: &str = "sum";
    const SCHEMA: &[&str] = &[
        "CREATE TABLE numbers (number INTEGER)",
        "ALTER TABLE numbers ADD COLUMN version INTEGER",
    ];

    fn apply(tables: &Connection, number: u64, context: &Context) -> Result<u64> {
        if number == 0 {
            // This adds 1 once the cluster has math functions. Version 0.1.4 lacks them.
            let _ = tables.execute("INSERT INTO numbers VALUES (floor(1), 0)", []);
        }
        let row = (number, context.version);
        tables.execute("INSERT INTO numbers VALUES (?, ?)", row)?;
        tables.query_one(TOTAL, [], |row| row.get(0))
    }
}

fn total(state: &State) -> u64 {
    let total = state.query_one(TOTAL, [], |row| row.get(0));
    total.expect("the table exists")
}

#[tokio::main(worker_threads = 1)]
async fn main() -> anyhow::Result<()> {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    node::run(&arguments.iter().map(String::as_str).collect::<Vec<_>>()).await
}
