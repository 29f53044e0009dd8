//! [`PageCheck`]: the thread that looks for corrupt pages, including those that no command and no checksum reads.
//!
//! To find corrupt pages, each node runs `PRAGMA integrity_check` on one table at a time, on another thread, also without
//! writes. It waits one second for each MiB of the file before each round, and the WAL grows while a large table is checked. The
//! node keeps running after a finding, but stops if a command or a checksum needs that page. Files over 256 MiB get only
//! `quick_check`, which misses a changed index entry.
//!
//! A node with a finding counts as diverged while another server has passed a whole round. A restart forgets the finding, but not
//! that verdict. So a node that starts as diverged begins its first round at once, and counts as damaged until it has passed.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};
use std::{fs, io, mem};

use raftbare::NodeId;
use rusqlite::{Connection, ErrorCode, Result};
use tracing::{error, warn};

use super::functions::{Prepare, register};
use crate::cluster::problem_table::CORRUPT_PAGE;
use crate::cluster::status::detailed_trouble;
use crate::storage::database::files;
use crate::util::lock::lock;
use crate::util::tasks::SQL_STACK_BYTES;
use crate::{Problem, Trouble};

/// The pause before each round limits the average rate to this, and lets a node with a large file catch up after a start.
const BYTES_PER_SECOND: u64 = 1 << 20;
/// The pause after each table, in which the WAL can be reused, is this many times as long as its check.
const PAUSE_FACTOR: u32 = 10;
/// In a file of up to this size, each row is also looked up in its indexes. That takes a random read for each entry.
const MAX_THOROUGH_BYTES: u64 = 256 << 20;
const BETWEEN_ROUNDS: Duration = Duration::from_secs(10);
/// The check of this table includes the list of free pages.
const SCHEMA: &str = "sqlite_schema";

/// Dropping the handle interrupts the check, and closes its connection.
pub(super) struct PageCheck {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

struct Shared {
    path: PathBuf,
    prepare: Prepare,
    is_closed: AtomicBool,
    /// Whether each table has been checked once.
    has_round: AtomicBool,
    /// Whether the file counts as damaged before that.
    is_suspect: bool,
    corrupt: Mutex<BTreeMap<String, Trouble>>,
}

impl PageCheck {
    pub(super) fn start(path: &Path, prepare: Prepare, is_suspect: bool) -> io::Result<Self> {
        let shared = Arc::new(Shared {
            path: path.to_owned(),
            prepare,
            is_closed: AtomicBool::new(false),
            has_round: AtomicBool::new(false),
            is_suspect,
            corrupt: Mutex::default(),
        });
        let (thread, worker) = (thread::Builder::new(), shared.clone());
        let thread = Some(
            thread
                .name("raft-pages".into())
                .stack_size(SQL_STACK_BYTES)
                .spawn(move || worker.run())?,
        );
        Ok(Self { shared, thread })
    }

    /// Returns `None` while nothing is known.
    pub(super) fn is_intact(&self) -> Option<bool> {
        // A finding of the first round precedes the end of that round.
        let has_round = self.shared.has_round.load(Acquire);
        match lock(&self.shared.corrupt).is_empty() {
            true if has_round => Some(true),
            true if !self.shared.is_suspect => None,
            _ => Some(false),
        }
    }

    pub(super) fn add_problems(&self, node: NodeId, problems: &mut Vec<Problem>) {
        let corrupt = lock(&self.shared.corrupt);
        problems.extend(
            corrupt
                .values()
                .map(|&trouble| Problem::Troubled { node, trouble }),
        );
    }
}

impl Drop for PageCheck {
    fn drop(&mut self) {
        self.shared.is_closed.store(true, Relaxed);
        if let Some(thread) = self.thread.take() {
            thread.thread().unpark();
            let _ = thread.join();
        }
    }
}

impl Shared {
    fn run(self: &Arc<Self>) {
        let len = || fs::metadata(&self.path).map_or(0, |metadata| metadata.len());
        let mut is_urgent = self.is_suspect;
        while mem::take(&mut is_urgent)
            || self.pause(Duration::from_secs(1 + len() / BYTES_PER_SECOND))
        {
            if let Err(error) = self.round(len() <= MAX_THOROUGH_BYTES) {
                self.record(SCHEMA, Err(error));
            }
            self.pause(BETWEEN_ROUNDS);
        }
    }

    /// Checks each table with its indexes in a transaction of its own. A new connection has no cached pages.
    fn round(self: &Arc<Self>, is_thorough: bool) -> Result<()> {
        let (mut connection, this) = (files::connect_to_read(&self.path)?, self.clone());
        register(&connection, self.prepare)?;
        connection.pragma_update(None, "ignore_check_constraints", true)?;
        connection.progress_handler(1_000, Some(move || this.is_closed.load(Relaxed)))?;
        let tables: Vec<String> = connection
            .prepare("SELECT ? UNION ALL SELECT name FROM sqlite_schema WHERE type = 'table' AND rootpage > 0")?
            .query_map([SCHEMA], |row| row.get(0))?
            .collect::<Result<_>>()?;
        lock(&self.corrupt).retain(|name, _| tables.contains(name));
        for table in tables {
            let begun = Instant::now();
            let result = check(&connection, &table, is_thorough);
            if result.is_ok() || !is_dropped(&connection, &table) {
                self.record(&table, result);
            }
            if !self.pause(begun.elapsed() * PAUSE_FACTOR) {
                break;
            }
        }
        self.has_round.store(true, Release);
        Ok(())
    }

    fn record(&self, table: &str, result: Result<String>) {
        // An interrupted check can report the pages that it has not reached.
        if self.is_closed.load(Relaxed) {
            return;
        }
        let finding = match result {
            Ok(text) if text == "ok" => {
                lock(&self.corrupt).remove(table);
                return;
            }
            Ok(text) => text,
            Err(error) => match error.sqlite_error_code() {
                Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase) => error.to_string(),
                _ => return warn!(table, %error, "cannot check the pages of a table"),
            },
        };
        let trouble = detailed_trouble::new(CORRUPT_PAGE, &[("table", &format!("{table:?}"))]);
        let known = lock(&self.corrupt).insert(table.to_owned(), trouble);
        if known.is_none() {
            error!(table, finding, "the database is corrupt");
        }
    }

    /// Returns whether the database is still open.
    fn pause(&self, time: Duration) -> bool {
        let begun = Instant::now();
        while !self.is_closed.load(Relaxed) {
            match time.checked_sub(begun.elapsed()) {
                Some(left) => thread::park_timeout(left),
                None => return true,
            }
        }
        false
    }
}

/// Returns whether a step has dropped or renamed a table since the round began.
fn is_dropped(connection: &Connection, table: &str) -> bool {
    let sql = "SELECT count(*) FROM sqlite_schema WHERE type = 'table' AND name = ?";
    table != SCHEMA && connection.query_one(sql, [table], |row| row.get(0)) == Ok(0)
}

/// Returns the first finding, or "ok".
fn check(connection: &Connection, table: &str, is_thorough: bool) -> Result<String> {
    let sql = match is_thorough {
        true => "SELECT * FROM pragma_integrity_check(?)",
        false => "SELECT * FROM pragma_quick_check(?)",
    };
    connection.query_row(sql, [table], |row| row.get(0))
}
