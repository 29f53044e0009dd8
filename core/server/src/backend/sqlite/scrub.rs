//! [`Scrub`]: rolling checksums for the consistency check of a database that is too large to read at once.
//!
//! The checksums cover the answer to every command. After the first command in each second of cluster time, they also cover the
//! schema, and a *slice* (the next rows of a scan) of each table whose turn it is. So all nodes read the same rows at the same
//! index. Once two checksums diverge, they stay different.
//!
//! The slices of a table depend on no other table's rows. So a large table delays no other, and only the checksums of
//! divergent tables differ. Members compare the results, so the limits and the hashed bytes are a wire format.
//!
//! Each second, the nodes read the next 1,024 rows or 128 KiB of eight tables, which take turns. So a pass takes proportionally
//! longer with more than eight tables. Each table is read from both ends in turn, so inserts that outrun one scan hide no older
//! rows. When writes end, the nodes compare all answers and the next eight slices once more. The other rows wait for the next
//! writes.
//!
//! The report of a divergence survives restarts. It names the tables that differ, or `sqlite_schema` if their definitions
//! differ. If it names no table after all tables have had a turn, only the answers to commands differ.
//!
//! - For FTS5 and R-Tree, the check compares the entries, not their layout. Of a frequent FTS5 term, it reads at most the first
//!   1,024 occurrences. For FTS3 and FTS4, it compares only the documents.
//! - The statistics of `ANALYZE` are not compared.

mod catalog;
mod divergence;
mod scan;
#[cfg(test)]
mod tests;

pub(super) use catalog::update_vocabularies;
pub(super) use divergence::Divergence;

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included, Unbounded};

use raftbare_service::engine::Checksum;
use raftbare_service::{Context, decode};
use rusqlite::types::ValueRef;
use rusqlite::{Connection, Result, Row};
use serde::{Deserialize, Serialize};
use tracing::warn;

use super::rows::Value;
use crate::storage::database::error::is_local;
use crate::util::checksum::Hasher;
use catalog::Catalog;
use scan::{Key, Source};

const PERIOD_MS: u64 = 1_000;
const TABLES_PER_PERIOD: usize = 8;
/// The size of a slice. A row counts as at least `ROW_BYTES`.
const SLICE_BYTES: u64 = 128 << 10;
const ROW_BYTES: u64 = 128;

/// The checksums and the positions of the scans. They are replicated state, and are stored with each transaction.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Scrub {
    value: u32,
    period: u64,
    /// The table that was read last.
    table: String,
    /// Unused, but part of the stored format.
    after: Vec<Value>,
    /// `None` in format 1, in which this field takes no bytes.
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    tables: Option<BTreeMap<String, TableScrub>>,
    #[serde(skip)]
    catalog: Catalog,
}

/// Two scans take turns, in opposite directions. Inserts can outrun one of them, but then the other passes those rows.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct TableScrub {
    value: u32,
    /// The keys after which the forward and the backward scan resume.
    after: [Key; 2],
    is_backward: bool,
    /// The number of turns to sit out, after a row that was larger than a slice.
    idle_turns: u64,
}

/// The checksums at one index.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Checksums {
    /// Covers the answers and all other checksums so far.
    pub(super) total: Checksum,
    schema: u32,
    /// The tables that had their turn.
    tables: BTreeMap<String, u32>,
}

impl Scrub {
    /// Decodes a stored `Option<Scrub>`.
    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let (scrub, rest) = postcard::take_from_bytes::<Option<Self>>(bytes).ok()?;
        Some(Self {
            tables: if rest.is_empty() { None } else { decode(rest)? },
            ..scrub.unwrap_or_default()
        })
    }

    /// Call this after each command. Returns checksums if they are due.
    pub(super) fn step(
        &mut self,
        connection: &Connection,
        context: &Context,
        answer: &[u8],
        is_upgraded: bool,
    ) -> Result<Option<Checksums>> {
        if !is_upgraded {
            return Ok(None);
        }
        if self.tables.is_none() {
            // The checksums of format 1 can differ between equal databases.
            *self = Self::default();
            self.tables = Some(BTreeMap::new());
        }
        let mut hasher = Hasher::new_with_initial(self.value);
        hasher.update(answer);
        let period = context.time_ms / PERIOD_MS;
        let checksums = if std::mem::replace(&mut self.period, period) == period {
            None
        } else {
            Some(self.read(connection, &mut hasher)?)
        };
        self.value = hasher.finalize();
        let total = Checksum {
            index: context.index,
            value: self.value,
        };
        Ok(checksums.map(|it| Checksums { total, ..it }))
    }

    /// Returns a checksum of all answers, and of the slices that are next. The scans stay where they are, so the next
    /// periodic checksum confirms a difference.
    pub(super) fn peek(&self, connection: &Connection) -> Result<Option<u32>> {
        if self.tables.is_none() {
            return Ok(None);
        }
        let mut copy = Self {
            table: self.table.clone(),
            tables: self.tables.clone(),
            ..Self::default()
        };
        let mut hasher = Hasher::new_with_initial(self.value);
        copy.read(connection, &mut hasher)?;
        Ok(Some(hasher.finalize()))
    }

    fn read(&mut self, connection: &Connection, hasher: &mut Hasher) -> Result<Checksums> {
        self.catalog.refresh(connection)?;
        let (sources, tables) = (&self.catalog.sources, self.tables.get_or_insert_default());
        tables.retain(|name, _| sources.contains_key(name));
        let mut checksums = Checksums {
            schema: self.catalog.checksum,
            ..Checksums::default()
        };
        hasher.update(&checksums.schema.to_le_bytes());
        let later = sources.range::<String, _>((Excluded(&self.table), Unbounded));
        let earlier = sources.range::<String, _>((Unbounded, Included(&self.table)));
        for (name, source) in later.chain(earlier).take(TABLES_PER_PERIOD) {
            let table = tables.entry(name.clone()).or_default();
            match table.read(connection, source) {
                Err(error) if is_local(&error, true) => return Err(error),
                // Commands can cause this on all nodes alike, so it must not stop them.
                Err(error) => warn!(table = name, %error, "the consistency check skips a table"),
                Ok(()) => {}
            }
            hasher.update(&table.value.to_le_bytes());
            checksums.tables.insert(name.clone(), table.value);
            self.table.clone_from(name);
        }
        Ok(checksums)
    }
}

impl TableScrub {
    fn read(&mut self, connection: &Connection, source: &Source) -> Result<()> {
        if self.idle_turns > 0 {
            self.idle_turns -= 1;
            return Ok(());
        }
        let (mut hasher, mut bytes) = (Hasher::new_with_initial(self.value), 0);
        let after = &mut self.after[usize::from(self.is_backward)];
        *after = source.scan(
            connection,
            &std::mem::take(after),
            self.is_backward,
            |row| {
                bytes += hash_row(row, &mut hasher).max(ROW_BYTES);
                bytes < SLICE_BYTES
            },
        )?;
        self.value = hasher.finalize();
        self.is_backward = !self.is_backward && source.is_reversible();
        self.idle_turns = (bytes / SLICE_BYTES).saturating_sub(1);
        Ok(())
    }
}

/// Returns the number of bytes that were hashed.
fn hash_row(row: &Row<'_>, hasher: &mut Hasher) -> u64 {
    let mut len = 0;
    for value in (0..).map_while(|at| row.get_ref(at).ok()) {
        let (kind, number, bytes): (u8, u64, &[u8]) = match value {
            ValueRef::Null => (0, 0, &[]),
            ValueRef::Integer(it) => (1, it.cast_unsigned(), &[]),
            ValueRef::Real(it) => (2, it.to_bits(), &[]),
            ValueRef::Text(it) => (3, it.len() as u64, it),
            ValueRef::Blob(it) => (4, it.len() as u64, it),
        };
        for part in [&[kind][..], &number.to_le_bytes(), bytes] {
            hasher.update(part);
            len += part.len() as u64;
        }
    }
    len
}
