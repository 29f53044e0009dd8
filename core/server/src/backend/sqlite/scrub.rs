//! [`Scrub`]: a rolling checksum for the consistency check of a database that is too large to read at once.
//!
//! The checksum covers every answer, and the next slice of rows after the first command in each second of cluster time. So
//! all nodes read the same rows at the same index. Once two checksums diverge, they stay different.

use raftbare_service::Context;
use raftbare_service::engine::Checksum;
use rusqlite::{Connection, Result};
use serde::{Deserialize, Serialize};

use super::rows::{self, Table, Value};
use crate::util::checksum::Hasher;

const PERIOD_MS: u64 = 1_000;
/// The number of bytes scanned in each period. A row counts as at least `ROW` bytes, and a table as `TABLE` bytes.
const BYTES: usize = 256 << 10;
const ROW: usize = 256;
const TABLE: usize = 16 << 10;

/// The checksum and the position of the scan. They are replicated state, and are stored with each transaction.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Scrub {
    value: u32,
    period: u64,
    /// The table in which the scan resumes.
    table: String,
    /// The key after which the scan resumes.
    after: Vec<Value>,
}

impl Scrub {
    /// Call this after each command. Returns a checksum if one is due.
    pub(super) fn step(
        &mut self,
        connection: &Connection,
        context: &Context,
        answer: &[u8],
    ) -> Result<Option<Checksum>> {
        let mut hasher = Hasher::new_with_initial(self.value);
        hasher.update(answer);
        let period = context.time_ms / PERIOD_MS;
        let is_due = std::mem::replace(&mut self.period, period) != period;
        if is_due {
            self.read(connection, &mut hasher)?;
        }
        self.value = hasher.finalize();
        Ok(is_due.then_some(Checksum {
            index: context.index,
            value: self.value,
        }))
    }

    fn read(&mut self, connection: &Connection, hasher: &mut Hasher) -> Result<()> {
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
