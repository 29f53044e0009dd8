//! A state that is larger than memory: one SQLite file on each node. This module needs the feature `sqlite`.
//!
//! Implement [`Database`], and use [`Sqlite`] as your state machine. `SQLITE.md` in this package is the manual.

#[cfg(doctest)]
#[doc = include_str!("../../SQLITE.md")]
struct Manual;

mod authorizer;
mod cascades;
mod checkpoints;
mod database;
mod dump;
mod fetch_snapshot;
mod finalizer;
mod functions;
mod hash;
mod machine;
mod on_disk;
mod open;
mod read_pool;
mod retention;
mod rows;
mod schema;
mod scrub;
mod state;
mod writer;

pub use database::{Database, DatabaseQueries};
pub use rusqlite;
pub use state::Sqlite;
