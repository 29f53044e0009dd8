//! The nodes of `sum.rs` with their state in SQLite.
//!
//! `cargo xtask released` also builds this program on the last release, so it must use nothing newer.
//!
//! With `next` as its first argument, the program has one more migration step.

#[path = "sum/node.rs"]
mod node;

use node::{Total, summand};
use raftbare_server::Context;
use raftbare_server::sqlite::rusqlite::{Connection, Result};
use raftbare_server::sqlite::{Database, Sqlite};

const TOTAL: &str = "SELECT coalesce(sum(number), 0) FROM numbers";

/// Nodes compare hashes of the migration steps. The last step has each kind of text that the hash treats specially.
const STEPS: &[&str] = &[
    "CREATE TABLE numbers (number INTEGER)",
    "ALTER TABLE numbers ADD COLUMN version INTEGER",
    " -- a  comment\r\n CREATE TABLE [odd  name] (\ttext /* another\n one */ DEFAULT 'a  b') ",
];

/// The sum with the first `N` migration steps.
struct Sum<const N: usize>;

impl<const N: usize> Database for Sum<N> {
    type Command = u64;
    type Answer = u64;
    const SERVICE_NAME: &'static str = "sum";
    const SCHEMA: &'static [&'static str] = STEPS.split_at(N).0;

    fn apply(tables: &Connection, number: u64, context: &Context) -> Result<u64> {
        if number == 0 {
            // This adds 1 in format 2 of the database. Format 1 has no math functions.
            let _ = tables.execute("INSERT INTO numbers VALUES (floor(1), 0)", []);
        }
        let row = (summand(number), context.version);
        tables.execute("INSERT INTO numbers VALUES (?, ?)", row)?;
        tables.query_one(TOTAL, [], |row| row.get(0))
    }
}

impl<const N: usize> Total for Sqlite<Sum<N>> {
    fn total(&self) -> u64 {
        let total = self.query_one(TOTAL, [], |row| row.get(0));
        total.expect("the table exists")
    }
}

#[tokio::main(worker_threads = 1)]
async fn main() -> anyhow::Result<()> {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    let arguments: Vec<_> = arguments.iter().map(String::as_str).collect();
    match arguments[..] {
        ["next", ref rest @ ..] => node::run::<Sqlite<Sum<3>>>(rest).await,
        _ => node::run::<Sqlite<Sum<2>>>(&arguments).await,
    }
}
