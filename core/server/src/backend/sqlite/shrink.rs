//! [`Shrinker`]: returns the free pages of a running node's database to the file system.
//!
//! An incremental vacuum moves whole pages and changes no row, so each node decides for itself, without a log entry.
//!
//! It begins when a quarter of the file is free, and at least 4 MiB. It works for about 5 ms at a time, between transactions. A
//! long read or a copy postpones the truncation, and the WAL keeps up to 128 MiB until the node shuts down.

use std::time::{Duration, Instant};

use rusqlite::Connection;
use tracing::warn;

use super::writer::Writer;

/// Shrinking begins when a quarter of the file is free, and at least this many bytes. Less space is left for new rows.
const MIN_FREE: u64 = 4 << 20;
const CHECK_MS: u64 = 1_000;
/// How long one transaction moves pages, and so delays commands.
const SLICE: Duration = Duration::from_millis(5);
/// The value of `PRAGMA auto_vacuum` in a file that can shrink.
const INCREMENTAL: u64 = 2;

#[derive(Debug, Default)]
pub(super) struct Shrinker {
    next_check_ms: u64,
    is_active: bool,
    has_warned: bool,
}

impl Shrinker {
    /// Releases some pages if that is due. Call this between transactions. Returns `None` if the database has failed.
    pub(super) fn step(&mut self, writer: &Writer, now_ms: u64) -> Option<()> {
        if !self.is_active && now_ms >= self.next_check_ms {
            self.next_check_ms = now_ms + CHECK_MS;
            self.is_active = writer.attempt(|it| self.is_due(it))?;
        }
        if self.is_active {
            writer.begin()?;
            self.is_active = writer.attempt(release)?;
            writer.commit()?;
        }
        Some(())
    }

    fn is_due(&mut self, connection: &Connection) -> rusqlite::Result<bool> {
        let (used, free) = space(connection)?;
        if free < MIN_FREE.max(used / 3) {
            return Ok(false);
        }
        let can_shrink = pragma(connection, "auto_vacuum")? == INCREMENTAL;
        if !can_shrink && !std::mem::replace(&mut self.has_warned, true) {
            warn!(
                free_bytes = free,
                "the database has an older format that cannot shrink: stop this node, run `raftbare-ctl vacuum` once, and \
                 start the node again"
            );
        }
        Ok(can_shrink)
    }
}

/// Releases pages for one slice of time. Returns whether free pages are left.
fn release(connection: &Connection) -> rusqlite::Result<bool> {
    let end = Instant::now() + SLICE;
    loop {
        let mut has_released = false;
        connection.pragma(None, "incremental_vacuum", 16, |_| {
            has_released = true;
            Ok(())
        })?;
        if !has_released || Instant::now() >= end {
            return Ok(has_released);
        }
    }
}

/// Returns the bytes in the used pages of a database, and in its free pages.
pub(super) fn space(connection: &Connection) -> rusqlite::Result<(u64, u64)> {
    let (size, free) = (
        pragma(connection, "page_size")?,
        pragma(connection, "freelist_count")?,
    );
    let used = pragma(connection, "page_count")?.saturating_sub(free);
    Ok((used * size, free * size))
}

fn pragma(connection: &Connection, name: &str) -> rusqlite::Result<u64> {
    connection.pragma_query_value(None, name, |row| row.get(0))
}
