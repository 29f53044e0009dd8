//! The scan of release 0.1.4. It runs until the database is upgraded, because members with that release compare its result.
//!
//! It does not say which table differs, and ignores the schema.

use rusqlite::{Connection, Result};

use super::Scrub;
use crate::backend::sqlite::rows::{self, Table, Value};
use crate::util::checksum::Hasher;

/// The number of bytes scanned in each period. A row counts as at least `ROW` bytes, and a table as `TABLE` bytes.
const BYTES: usize = 256 << 10;
const ROW: usize = 256;
const TABLE: usize = 16 << 10;

/// Returns whether equal databases have equal checksums. This scan reads the segments of full-text indexes, which each node
/// flushes at other times, and the difference outlasts a dropped index.
pub(super) fn is_reliable(connection: &Connection) -> Result<bool> {
    let sql = "SELECT count(*) = 0 FROM raftbare_schema WHERE lower(step) GLOB '*using*fts[345]*'";
    connection.query_one(sql, [], |row| row.get(0))
}

impl Scrub {
    pub(super) fn read_legacy(
        &mut self,
        connection: &Connection,
        hasher: &mut Hasher,
    ) -> Result<()> {
        let (first, mut after) = (
            std::mem::take(&mut self.table),
            std::mem::take(&mut self.after),
        );
        let mut left = BYTES;
        for name in rows::names(connection)?
            .into_iter()
            .filter(|it| *it >= first)
        {
            hasher.update(name.as_bytes());
            left = left.saturating_sub(TABLE);
            let take = |row: &[Value]| {
                let bytes = postcard::to_allocvec(row).unwrap_or_default();
                hasher.update(&bytes);
                left = left.saturating_sub(bytes.len().max(ROW));
                left > 0
            };
            if let Some(key) = Table::find(connection, &name)?.scan(connection, &after, take)? {
                (self.table, self.after) = (name, key);
                break;
            }
            after.clear();
        }
        Ok(())
    }
}
