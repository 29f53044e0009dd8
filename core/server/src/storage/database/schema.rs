//! [`Schema`]: what an application declares about its database, without the application's type.

use rusqlite::{Connection, Result};

/// The parts of a `Database` that its steps need.
#[derive(Clone, Copy)]
pub(crate) struct Schema {
    pub(crate) service: &'static str,
    pub(crate) steps: &'static [&'static str],
    pub(crate) prepare: fn(&Connection) -> Result<()>,
    pub(crate) dates_since: Option<u32>,
}
