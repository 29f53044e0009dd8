//! [`JobTables`]: the same queue in SQLite, for more jobs than fit into memory.

use raftbare_server::Context;
use raftbare_server::sqlite::rusqlite::{Connection, OptionalExtension as _, Result, Row};
use raftbare_server::sqlite::{Database, DatabaseQueries};

use super::queue::Command;

pub(crate) struct JobTables;

impl Database for JobTables {
    type Command = Command;
    /// The ID of the job, if there is one.
    type Answer = Option<u64>;
    const SERVICE_NAME: &str = "jobs";
    // `due` is the lease expiry. `totals` has one row, because `count(*)` would read all jobs.
    const SCHEMA: &[&str] = &["
        CREATE TABLE jobs (id INTEGER PRIMARY KEY, due INTEGER NOT NULL, text TEXT NOT NULL) STRICT;
        CREATE INDEX jobs_by_due ON jobs (due);
        CREATE TABLE totals (jobs INTEGER NOT NULL) STRICT;
        INSERT INTO totals VALUES (0);"];

    fn apply(tables: &Connection, command: Command, context: &Context) -> Result<Option<u64>> {
        let now = signed(context.time_ms);
        match command {
            Command::Add(text) => {
                let mut add = tables.prepare_cached("INSERT INTO jobs VALUES (?1, ?2, ?3)")?;
                add.execute((signed(context.index), now, text))?;
                count(tables, 1)?;
                Ok(Some(context.index))
            }
            Command::Take { lease_ms } => {
                let mut take = tables.prepare_cached(
                    "UPDATE jobs SET due = ?2
                     WHERE id = (SELECT id FROM jobs WHERE due <= ?1 ORDER BY due, id LIMIT 1)
                     RETURNING id",
                )?;
                let end = now.saturating_add(signed(lease_ms));
                take.query_row((now, end), number).optional()
            }
            Command::Finish(id) => {
                let mut finish = tables.prepare_cached("DELETE FROM jobs WHERE id = ?1")?;
                if finish.execute([signed(id)])? == 0 {
                    return Ok(None);
                }
                count(tables, -1)?;
                Ok(Some(id))
            }
        }
    }
}

impl DatabaseQueries for JobTables {
    /// The first job ID of a page, and the page's length.
    type Query = (u64, usize);
    /// How many jobs there are, and the page.
    type Found = (usize, Vec<(u64, String)>);

    fn find(tables: &Connection, (first, len): (u64, usize)) -> Result<Self::Found> {
        let mut total = tables.prepare_cached("SELECT jobs FROM totals")?;
        // With `LIMIT ?2`, SQLite would plan the statement again for each call.
        let mut jobs =
            tables.prepare_cached("SELECT id, text FROM jobs WHERE id >= ?1 ORDER BY id")?;
        let jobs = jobs.query_map([signed(first)], |row| Ok((number(row)?, row.get(1)?)))?;
        let page = jobs.take(len).collect::<Result<_>>()?;
        Ok((total.query_row([], number)? as usize, page))
    }
}

fn count(tables: &Connection, more: i64) -> Result<()> {
    let mut count = tables.prepare_cached("UPDATE totals SET jobs = jobs + ?1")?;
    count.execute([more]).map(drop)
}

/// SQLite's integers are signed. No job ID or time exceeds their range.
fn signed(number: u64) -> i64 {
    number.try_into().unwrap_or(i64::MAX)
}

/// The first column of a row.
fn number(row: &Row<'_>) -> Result<u64> {
    row.get(0).map(i64::cast_unsigned)
}
