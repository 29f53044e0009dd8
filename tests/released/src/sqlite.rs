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

/// The next version of [`Rows`]. It adds the calendar time, and needs a math function, so its database has format 2.
#[derive(Debug)]
pub struct DatedRows;

impl Database for DatedRows {
    type Command = u64;
    type Answer = ();
    const SERVICE_NAME: &str = Rows::SERVICE_NAME;
    const SCHEMA: &[&str] = &[
        Rows::SCHEMA[0],
        Rows::SCHEMA[1],
        "ALTER TABLE numbers ADD COLUMN date TEXT",
    ];
    const CALENDAR_TIME_SINCE: Option<u32> = Some(3);

    fn apply(tables: &Connection, number: u64, context: &Context) -> rusqlite::Result<()> {
        if context.version < 3 {
            return Rows::apply(tables, number, context);
        }
        let insert = "INSERT INTO numbers VALUES (?, floor(?), datetime('now', 'subsec'))";
        tables.execute(insert, (number, context.version)).map(drop)
    }
}

/// A database that [`describe`] can show.
pub trait Shown: Database<Command = u64> {
    /// The SQL for the text of a row.
    const ROW: &str;
}

impl Shown for Rows {
    const ROW: &str = "number || '/' || version";
}

impl Shown for DatedRows {
    /// The numbers that [`describe`] writes have another date in each run.
    const ROW: &str = "concat_ws('/', number, version, iif(number < 100, date, NULL))";
}

/// Describes this data directory, whose only member was node 1, and checks that the node makes progress.
/// Modifies the directory.
pub async fn describe<D: Shown>(directory: &Path) -> Result<String> {
    let mut text = String::new();
    for (what, number) in [("stored", 100), ("after another write, and a restart", 101)] {
        let service = Service::<Sqlite<D>>::builder(1, directory).start().await?;
        let rows = rows(&service).await?;
        text += &format!("{what}\n  {rows}\n");
        service.write(number).await?;
        service.shutdown().await?;
    }
    Ok(text)
}

/// Returns all rows as text, in the order of their writes.
pub(crate) async fn rows<D: Shown>(service: &Service<Sqlite<D>>) -> Result<String> {
    let sql = format!(
        "SELECT group_concat({}, ' ' ORDER BY rowid) FROM numbers",
        D::ROW
    );
    let rows = service.read(move |db| db.query_one(&sql, [], |row| row.get(0)));
    Ok(rows.await??)
}
