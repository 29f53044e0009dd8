//! The tables of the runtime. They change in the same transactions as those of the user.
//!
//! | Table | Content |
//! |---|---|
//! | `raftbare` | one row: the format, the service, the index of the last entry, the members, and the rest of the ledger |
//! | `raftbare_sessions` | the answers to the writes of each sender, so that none is applied twice |
//! | `raftbare_schema` | the steps of the schema that have run |
//! | `raftbare_zero` | a row that resets `last_insert_rowid()` before each command |

use raftbare_service::FormatError;
use raftbare_service::engine::{LedgerRows, Replicated, Roster, SessionRow};
use raftbare_service::{RawMachine, decode};
use rusqlite::{Connection, Row};
use serde::Serialize;

use super::error::{DatabaseError, Result};

const FORMAT: u32 = 1;

pub(crate) const TABLES: &str = "
    CREATE TABLE raftbare (format INTEGER, service TEXT, applied INTEGER, roster BLOB, decisions BLOB, sweep BLOB);
    CREATE TABLE raftbare_sessions (id INTEGER PRIMARY KEY, used_ms INTEGER, answers BLOB);
    CREATE TABLE raftbare_schema (version INTEGER PRIMARY KEY, step TEXT);
    CREATE TABLE raftbare_zero (id INTEGER PRIMARY KEY);";

/// The place of a database in the log, and the parts of the ledger that it has.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct Bookmark {
    pub(crate) applied: u64,
    time_ms: u64,
    oldest_ms: u64,
}

/// Makes the tables in an empty database.
pub(crate) fn begin(
    connection: &Connection,
    service: &str,
    blank: &Replicated<impl RawMachine>,
) -> Result<()> {
    let count: u64 =
        connection.query_one("SELECT count(*) FROM sqlite_schema", [], |it| it.get(0))?;
    if count > 0 {
        return Ok(());
    }
    let transaction = connection.unchecked_transaction()?;
    transaction.execute_batch(TABLES)?;
    transaction.execute(
        "INSERT INTO raftbare (format, service) VALUES (?, ?)",
        (FORMAT, service),
    )?;
    Bookmark::default().write(&transaction, 0, blank, &None::<()>)?;
    Ok(transaction.commit()?)
}

/// Returns the name of the service that owns a database.
pub(crate) fn service(connection: &Connection) -> Result<String> {
    if !connection.table_exists(None, "raftbare")? {
        return Err(DatabaseError::new(
            "the SQLite file was not made by a node: choose another file or folder",
        ));
    }
    let read = |row: &Row<'_>| Ok((row.get(0)?, row.get(1)?));
    match connection.query_one("SELECT format, service FROM raftbare", [], read)? {
        (FORMAT, service) => Ok(service),
        _ => Err(DatabaseError::new(
            "a newer version of raftbare has written the database: use that version",
        )),
    }
}

pub(crate) fn set_service(connection: &Connection, name: &str) -> rusqlite::Result<usize> {
    connection.execute("UPDATE raftbare SET service = ?", [name])
}

/// Returns the index up to which a database has all entries.
pub(crate) fn applied(connection: &Connection) -> rusqlite::Result<u64> {
    let mut statement = connection.prepare_cached("SELECT applied FROM raftbare")?;
    statement.query_one([], |row| row.get(0))
}

/// Returns the ledger, and the bytes of the sweep.
pub(crate) fn read(connection: &Connection) -> Result<(LedgerRows, Vec<u8>)> {
    let (roster, decisions, sweep): (Vec<u8>, _, _) =
        connection.query_one("SELECT roster, decisions, sweep FROM raftbare", [], |row| {
            row.try_into()
        })?;
    let session = |row: &Row<'_>| {
        Ok(SessionRow {
            id: row.get::<_, i64>(0)?.cast_unsigned(),
            used_ms: row.get(1)?,
            answers: row.get(2)?,
        })
    };
    let mut sessions = connection.prepare("SELECT id, used_ms, answers FROM raftbare_sessions")?;
    let rows = LedgerRows {
        roster: decode(&roster).ok_or(FormatError)?,
        decisions,
        sessions: sessions.query_map([], session)?.collect::<Result<_, _>>()?,
        oldest_ms: 0,
    };
    Ok((rows, sweep))
}

/// Removes the members, for a new cluster.
pub(super) fn forget_members(connection: &Connection) -> Result<()> {
    connection.execute(
        "UPDATE raftbare SET roster = ?",
        [encode(&Roster::default())?],
    )?;
    Ok(())
}

impl Bookmark {
    /// The bookmark of a database that was just read.
    pub(crate) fn new(applied: u64, time_ms: u64) -> Self {
        Self {
            applied,
            time_ms,
            oldest_ms: 0,
        }
    }

    /// Writes the changes since the last call, in a transaction that is open.
    pub(crate) fn write(
        &mut self,
        connection: &Connection,
        applied: u64,
        state: &Replicated<impl RawMachine>,
        sweep: &impl Serialize,
    ) -> Result<()> {
        let rows = state.rows(self.time_ms)?;
        connection
            .prepare_cached(
                "UPDATE raftbare SET applied = ?, roster = ?, decisions = ?, sweep = ?",
            )?
            .execute((
                applied,
                encode(&rows.roster)?,
                rows.decisions,
                encode(sweep)?,
            ))?;
        let mut put = connection.prepare_cached(
            "INSERT INTO raftbare_sessions VALUES (?1, ?2, ?3) ON CONFLICT DO UPDATE SET used_ms = ?2, answers = ?3",
        )?;
        for row in rows.sessions {
            put.execute((row.id.cast_signed(), row.used_ms, row.answers))?;
        }
        if rows.oldest_ms != self.oldest_ms {
            let mut expire =
                connection.prepare_cached("DELETE FROM raftbare_sessions WHERE used_ms < ?")?;
            expire.execute([rows.oldest_ms])?;
        }
        (self.applied, self.time_ms, self.oldest_ms) = (applied, state.time_ms(), rows.oldest_ms);
        Ok(())
    }
}

fn encode(value: &impl Serialize) -> Result<Vec<u8>, FormatError> {
    postcard::to_allocvec(value).map_err(|_| FormatError)
}
