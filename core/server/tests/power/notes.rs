//! [`Notes`]: a database in which each lost, doubled or half command shows.

use std::error::Error;
use std::path::Path;

use raftbare_server::Context;
use raftbare_server::sqlite::Database;
use raftbare_server::sqlite::rusqlite::{self, Connection, OpenFlags};
use serde::{Deserialize, Serialize};

use crate::bugs;

/// Number of blobs. Each command replaces one, so the database stays small and uses its pages again.
const SLOTS: u32 = 4;

const STEPS: [&str; 2] = [
    "CREATE TABLE notes (place INTEGER PRIMARY KEY, number INTEGER NOT NULL, len INTEGER NOT NULL);
     CREATE TABLE blobs (slot INTEGER PRIMARY KEY, bytes BLOB NOT NULL);",
    // A second run of this step would fail.
    "ALTER TABLE notes ADD COLUMN is_old INTEGER;
     UPDATE notes SET is_old = 1;
     CREATE INDEX notes_by_number ON notes (number);",
];

/// The program before or after its upgrade.
pub(crate) struct Notes<const IS_NEW: bool>;

#[derive(Serialize, Deserialize)]
pub(crate) struct Note {
    /// The commands of a test count from 1.
    pub(crate) number: u32,
    /// Number of bytes that go into the database.
    pub(crate) len: u32,
    /// These bytes only go into the log.
    pub(crate) ballast: String,
}

/// The number of the command that is written after a power failure.
pub(crate) const AFTERWARDS: u32 = 1_000_000;

impl<const IS_NEW: bool> Database for Notes<IS_NEW> {
    type Command = Note;
    /// Number of commands so far, with this one.
    type Answer = u32;
    const SCHEMA: &[&str] = STEPS.split_at(1 + IS_NEW as usize).0;

    fn apply(tables: &Connection, note: Note, _: &Context) -> rusqlite::Result<u32> {
        let (number, len) = (bugs::apply(note.number), note.len);
        let mut replace = tables.prepare_cached("REPLACE INTO blobs VALUES (?1, ?2)")?;
        replace.execute((number % SLOTS, blob(number, len)))?;
        let add = "INSERT INTO notes (number, len) VALUES (?1, ?2) RETURNING place";
        let mut add = tables.prepare_cached(add)?;
        add.query_row((number, len), |row| row.get(0))
    }
}

/// It has no zeros, and differs from the blobs before it.
fn blob(number: u32, len: u32) -> Vec<u8> {
    vec![1 + (number % 255) as u8; len as usize]
}

/// Checks the database of a stopped node. Returns the numbers of its commands, in their order.
pub(crate) fn inspect(directory: &Path, is_new: bool) -> Result<Vec<u32>, Box<dyn Error>> {
    let file = directory.join("state.sqlite");
    let tables = Connection::open_with_flags(file, OpenFlags::SQLITE_OPEN_READ_ONLY)?;
    let verdict: String = tables.query_row("PRAGMA integrity_check", [], |row| row.get(0))?;
    if verdict != "ok" {
        return Err(format!("the database is damaged: {verdict}").into());
    }
    let has_index = tables
        .prepare("SELECT 1 FROM notes INDEXED BY notes_by_number WHERE number = 1")
        .is_ok();
    if [has_index, tables.column_exists(None, "notes", "is_old")?] != [is_new; 2] {
        return Err("the tables are not those of the program".into());
    }
    let mut notes = tables.prepare("SELECT number, len FROM notes ORDER BY place")?;
    let notes = notes.query_map([], |row| row.try_into())?;
    let notes: Vec<(u32, u32)> = notes.collect::<Result<_, _>>()?;
    let mut blobs = tables.prepare("SELECT (SELECT bytes FROM blobs WHERE slot = ?1)")?;
    for slot in 0..SLOTS {
        let found: Option<Vec<u8>> = blobs.query_row([slot], |row| row.get(0))?;
        let last = notes.iter().rfind(|it| it.0 % SLOTS == slot);
        if found != last.map(|&(number, len)| blob(number, len)) {
            return Err(format!("blob {slot} is not that of the command {last:?}").into());
        }
    }
    Ok(notes.into_iter().map(|it| it.0).collect())
}
