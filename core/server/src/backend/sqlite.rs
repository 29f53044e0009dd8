//! A state that is larger than memory: one SQLite file on each node. This module needs the feature `sqlite`.
//!
//! Implement [`Database`], and use [`Sqlite`] of your type as the state machine. The guide `docs/guides/sqlite.md` in the
//! repository has an example, and the rules for SQL, migrations and backups.

mod authorizer;
mod broken_tables;
mod cascades;
mod catch_up;
mod checkpoints;
mod collations;
mod database;
mod dates;
mod defaults;
mod donor;
mod dump;
mod failed_command;
mod fetch_snapshot;
mod finalizer;
mod functions;
mod hash;
mod lag_diagnosis;
mod library;
mod machine;
mod math;
pub(crate) mod offline;
mod on_disk;
mod open;
mod page_check;
mod read_gate;
mod read_pool;
mod rehearsal;
mod rows;
mod savepoint;
mod schema;
mod scrub;
mod shrink;
mod state;
mod step_error;
#[cfg(test)]
mod tests;
#[cfg(feature = "ctl")]
mod upgrade_check;
mod validation;
mod writer;

pub use database::{Database, DatabaseQueries};
pub use offline::{import, rehearse, vacuum};
pub use rusqlite;
pub use savepoint::savepoint;
#[cfg(feature = "ctl")]
pub(crate) use schema::Schema;
pub use state::Sqlite;
