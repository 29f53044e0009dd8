//! The tables of a redb file.
//!
//! | Table | Key | Content |
//! |---|---|---|
//! | `log` | 0, or an index | term, vote and snapshot; a log record: the rows of `Batch::changes` |
//! | `snapshots` | area, offset | a part of a snapshot. One of two areas has the current snapshot, the other one the next |
//! | `state` | the key of a row | a part of the state |
//! | `about` | a name | `id`: the node that owns the store; `identity`: of the store; `area`: of the current snapshot; `applied`: the index of the state |
//!
//! Only version 0.1.0 wrote the state itself. Its rows stay as they are, so that version can open the store again.

use redb::{ReadableTable, TableDefinition};

use super::StoreError;

pub(super) const LOG: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("log");
pub(super) const SNAPSHOTS: TableDefinition<'_, (u8, u64), &[u8]> =
    TableDefinition::new("snapshots");
pub(super) const ABOUT: TableDefinition<'_, &str, u64> = TableDefinition::new("about");
pub(super) const STATE: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("state");

/// Returns the area of the current snapshot.
pub(super) fn area(about: &impl ReadableTable<&'static str, u64>) -> Result<u8, StoreError> {
    match about.get("area")?.map_or(0, |it| it.value()) {
        0 => Ok(0),
        1 => Ok(1),
        other => Err(StoreError::damaged(format!("there is no area {other}"))),
    }
}
