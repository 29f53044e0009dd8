//! A state that is larger than memory: one SQLite file on each node. This module needs the feature `sqlite`.
//!
//! You implement [`Database`], and use [`Sqlite`] in the place of a state machine.
//! `SQLITE.md` in this package is the manual.

#[cfg(doctest)]
#[doc = include_str!("../SQLITE.md")]
struct Manual;

mod cascades;
mod checkpoints;
mod database;
mod dump;
mod fetching;
mod finalizer;
mod functions;
mod hash;
mod keeper;
mod machine;
mod open;
mod readers;
mod retention;
mod rows;
mod rules;
mod schema;
mod state;
mod sweep;
mod writer;

pub use database::{Database, DatabaseQueries};
pub use rusqlite;
pub use state::Sqlite;
