//! Describes the directory of a service with a state in SQLite.

use std::path::Path;

use anyhow::Result;
use raftbare_server::sqlite::rusqlite::{self, Connection};
use raftbare_server::sqlite::{Database, Sqlite};
use raftbare_server::{Context, Service};

/// Keeps each number with its version. A number cannot be written twice, and 0 panics.
#[derive(Debug)]
pub struct Rows;

impl Database for Rows {
    type Command = u64;
    type Answer = ();
    const SERVICE_NAME: &str = "rows";
    const SCHEMA: &[&str] = &[
        "CREATE TABLE numbers (number INTEGER UNIQUE)",
        "ALTER TABLE numbers ADD COLUMN version INTEGER",
    ];

    fn apply(tables: &Connection, number: u64, context: &Context) -> rusqlite::Result<()> {
        tables.execute(
            "INSERT INTO numbers VALUES (?, ?)",
            (number, context.version),
        )?;
        assert_ne!(number, 0, "a planted panic");
        Ok(())
    }
}

/// Describes this directory, in which node 1 was the only member, and lets the node go on. That changes the directory.
pub async fn describe(directory: &Path) -> Result<String> {
    let rows = "SELECT group_concat(number || '/' || version, ' ' ORDER BY rowid) FROM numbers";
    let mut text = String::new();
    for (what, number) in [("stored", 100), ("after another write, and a restart", 101)] {
        let service = Service::<Sqlite<Rows>>::builder(1, directory)
            .start()
            .await?;
        let rows: String = service
            .read(|db| db.query_one(rows, [], |row| row.get(0)))
            .await??;
        text += &format!("{what}\n  {rows}\n");
        service.write(number).await?;
        service.shutdown().await?;
    }
    Ok(text)
}
