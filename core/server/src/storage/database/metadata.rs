//! The metadata tables. They change in the same transactions as the application's tables.
//!
//! | Table | Content |
//! |---|---|
//! | `raftbare` | one row: the format, the service, the applied index, the membership (`roster`), the cluster time, version and skipped writes (`decisions`), and the scrub's progress (`sweep`) |
//! | `raftbare_sessions` | the session table, which deduplicates writes |
//! | `raftbare_schema` | the steps of the schema that have run |
//! | `raftbare_terms_*` | virtual tables through which the scrub reads FTS5 indexes |
//! | `raftbare_zero` | a row that resets `last_insert_rowid()` before each command |

use std::collections::BTreeSet;

use raftbare_service::FormatError;
use raftbare_service::engine::{Membership, MetadataRows, Replicated, SessionRow};
use raftbare_service::{RawMachine, decode};
use rusqlite::{Connection, OptionalExtension as _, Row};
use serde::Serialize;

use super::error::{DatabaseError, Result};
use crate::StopKind;

const FORMAT: u32 = 1;
/// The same tables, once commands get the results of format 2.
const UPGRADED: u32 = 2;

pub(crate) const TABLES: &str = "
    CREATE TABLE raftbare (format INTEGER, service TEXT, applied INTEGER, roster BLOB, decisions BLOB, sweep BLOB);
    CREATE TABLE raftbare_sessions (id INTEGER PRIMARY KEY, used_ms INTEGER, answers BLOB);
    CREATE TABLE raftbare_schema (version INTEGER PRIMARY KEY, step TEXT);
    CREATE TABLE raftbare_zero (id INTEGER PRIMARY KEY);";

/// How far the metadata tables are up to date, so that a write stores only the changes. After a rollback, a cursor is invalid.
#[derive(Debug, Default)]
pub(crate) struct MetadataCursor {
    /// The index of the last applied entry.
    pub(crate) applied: u64,
    /// The cluster time of the last write. Only sessions that were used since then need an update.
    time_ms: u64,
    /// `(used_ms, id)` of each row of `raftbare_sessions`. This index is in memory, because released binaries refuse a backup
    /// with another schema.
    by_use: BTreeSet<(u64, u64)>,
}

/// Creates the metadata tables if the database is empty.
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
    MetadataCursor::default().write(&transaction, 0, blank, &None::<()>)?;
    Ok(transaction.commit()?)
}

/// Adds the metadata tables to an imported file, which replaces this number of steps. Their texts are NULL.
pub(crate) fn add_to_import(connection: &Connection, service: &str, steps: u32) -> Result<()> {
    let transaction = connection.unchecked_transaction()?;
    transaction.execute_batch(TABLES)?;
    // The file counts as entry 1, so that a member cannot build its database from the log alone.
    let (time_ms, skipped) = (0_u64, Vec::<()>::new());
    transaction.execute(
        "INSERT INTO raftbare VALUES (?, ?, 1, ?, ?, ?)",
        (
            FORMAT,
            service,
            encode(&Membership::default())?,
            encode(&(time_ms, steps, skipped))?,
            encode(&None::<()>)?,
        ),
    )?;
    upgrade(&transaction)?;
    for number in 1..=steps {
        transaction.execute("INSERT INTO raftbare_schema VALUES (?, NULL)", [number])?;
    }
    Ok(transaction.commit()?)
}

/// Returns the name of the service that owns a database.
pub(crate) fn service(connection: &Connection) -> Result<String> {
    if !connection.table_exists(None, "raftbare")? {
        return Err(DatabaseError::new(
            StopKind::WrongData,
            "the SQLite file was not made by a node: choose another file or data directory, or start a new cluster \
             from this file with `import`",
        ));
    }
    let read = |row: &Row<'_>| Ok((row.get(0)?, row.get(1)?));
    match connection.query_one("SELECT format, service FROM raftbare", [], read)? {
        (FORMAT | UPGRADED, service) => Ok(service),
        _ => Err(DatabaseError::wrong_binary(
            "a newer version of raftbare has written the database: use that version",
        )),
    }
}

pub(crate) fn is_upgraded(connection: &Connection) -> rusqlite::Result<bool> {
    let mut statement = connection.prepare("SELECT 1 FROM raftbare WHERE format = ?")?;
    statement.exists([UPGRADED])
}

pub(crate) fn upgrade(connection: &Connection) -> rusqlite::Result<usize> {
    connection.execute("UPDATE raftbare SET format = ?", [UPGRADED])
}

pub(crate) fn set_service(connection: &Connection, name: &str) -> rusqlite::Result<usize> {
    connection.execute("UPDATE raftbare SET service = ?", [name])
}

/// Returns the index of the last entry that was applied to the database.
pub(crate) fn applied(connection: &Connection) -> rusqlite::Result<u64> {
    let mut statement = connection.prepare_cached("SELECT applied FROM raftbare")?;
    statement.query_one([], |row| row.get(0))
}

/// Returns the replicated metadata, and the encoded progress of the scrub.
pub(crate) fn read(connection: &Connection) -> Result<(MetadataRows, Vec<u8>)> {
    let (membership, decisions, scrub): (Vec<u8>, _, _) =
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
    let rows = MetadataRows {
        roster: decode(&membership).ok_or(FormatError)?,
        decisions,
        sessions: sessions.query_map([], session)?.collect::<Result<_, _>>()?,
        oldest_ms: 0,
    };
    Ok((rows, scrub))
}

/// Clears the membership, so that the database can start a new cluster.
pub(super) fn clear_membership(connection: &Connection) -> Result<()> {
    connection.execute(
        "UPDATE raftbare SET roster = ?",
        [encode(&Membership::default())?],
    )?;
    Ok(())
}

impl MetadataCursor {
    /// Restores the state from the rows that were just [read], and returns it with its cursor.
    pub(crate) fn restore<M: RawMachine>(
        applied: u64,
        machine: M,
        rows: MetadataRows,
    ) -> Result<(Replicated<M>, Self)> {
        let by_use = rows
            .sessions
            .iter()
            .map(|row| (row.used_ms, row.id))
            .collect();
        let state = Replicated::from_rows(machine, rows)?;
        let time_ms = state.time_ms();
        Ok((
            state,
            Self {
                applied,
                time_ms,
                by_use,
            },
        ))
    }

    /// Writes the changes since the last call, within the caller's open transaction.
    pub(crate) fn write(
        &mut self,
        connection: &Connection,
        applied: u64,
        state: &Replicated<impl RawMachine>,
        scrub: &impl Serialize,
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
                encode(scrub)?,
            ))?;
        self.store_sessions(connection, rows.sessions)?;
        self.delete_sessions(connection, rows.oldest_ms)?;
        self.applied = applied;
        self.time_ms = state.time_ms();
        Ok(())
    }

    fn store_sessions(&mut self, connection: &Connection, rows: Vec<SessionRow>) -> Result<()> {
        let mut select =
            connection.prepare_cached("SELECT used_ms FROM raftbare_sessions WHERE id = ?")?;
        let mut upsert = connection.prepare_cached(
            "INSERT INTO raftbare_sessions VALUES (?1, ?2, ?3) ON CONFLICT DO UPDATE SET used_ms = ?2, answers = ?3",
        )?;
        for SessionRow {
            id,
            used_ms,
            answers,
        } in rows
        {
            let stored_ms = select.query_one([id.cast_signed()], |row| row.get(0));
            if let Some(stored_ms) = stored_ms.optional()? {
                self.by_use.remove(&(stored_ms, id));
            }
            upsert.execute((id.cast_signed(), used_ms, answers))?;
            self.by_use.insert((used_ms, id));
        }
        Ok(())
    }

    /// Deletes the sessions that were last used before `before_ms`.
    fn delete_sessions(&mut self, connection: &Connection, before_ms: u64) -> Result<()> {
        while let Some(&(used_ms, id)) = self.by_use.first()
            && used_ms < before_ms
        {
            let mut delete =
                connection.prepare_cached("DELETE FROM raftbare_sessions WHERE id = ?")?;
            delete.execute([id.cast_signed()])?;
            self.by_use.pop_first();
        }
        Ok(())
    }
}

fn encode(value: &impl Serialize) -> Result<Vec<u8>, FormatError> {
    postcard::to_allocvec(value).map_err(|_| FormatError)
}

#[cfg(test)]
mod tests {
    use raftbare_service::driver::ReplicatedState as _;
    use raftbare_service::{Context, StateMachine};
    use serde::Deserialize;

    use super::*;

    /// The tag of a write in the log.
    const WRITE: u8 = 3;
    const HOUR_MS: u64 = 3_600_000;

    #[derive(Default, Serialize, Deserialize)]
    struct Indexes;

    impl StateMachine for Indexes {
        type Command = ();
        type Answer = u64;

        fn apply(&mut self, (): (), context: &Context) -> u64 {
            context.index
        }
    }

    #[test]
    fn the_rows_follow_the_sessions_through_expiries_and_restarts() {
        let connection = Connection::open_in_memory().unwrap();
        let mut state = Replicated::new(Indexes);
        begin(&connection, "", &state).unwrap();
        let mut cursor = MetadataCursor::default();
        for index in 1..=400_u64 {
            // Some sessions return before their expiry, and others after it. Their rowids are negative.
            let session = !(index * index % 101);
            let first_unacked = 1_u64;
            let entry = (
                WRITE,
                session,
                index,
                first_unacked,
                index / 2 * HOUR_MS,
                "",
            );
            state.apply(index, &encode(&entry).unwrap()).unwrap();
            if index % 3 == 0 {
                continue;
            }
            cursor.write(&connection, index, &state, &0).unwrap();
            let (rows, _) = read(&connection).unwrap();
            let (restored, restored_cursor) =
                MetadataCursor::restore(index, Indexes, rows).unwrap();
            assert_eq!(restored.to_bytes(), state.to_bytes(), "entry {index}");
            if index % 70 == 0 {
                state = restored;
                cursor = restored_cursor;
            }
        }
        assert!(state.session_count() < 51, "no session has expired");
    }
}
