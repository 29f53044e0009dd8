//! Nodes of raftbare that follow orders: with the table of the comparison, or with the job queue.

use std::ops::Range;

use anyhow::{Result, ensure};
use raftbare_server::sqlite::rusqlite::{self, Connection, OptionalExtension as _};
use raftbare_server::sqlite::{Database, DatabaseQueries, Sqlite};
use raftbare_server::{Context, Service, Status};

use crate::orders::{Place, Store, View, address, serve};
use crate::queue::Command;
use crate::table;
use crate::tables::JobTables;

/// Runs one of the first three nodes of the comparison, or one that joins them.
pub(crate) async fn run_rows(
    Place {
        id,
        port,
        directory,
    }: Place,
) -> Result<()> {
    let builder = Service::<Sqlite<Rows>>::builder(id, directory).queries();
    let builder = match id {
        ..=3 => builder.first_nodes((1..=3).map(|id| (id, address(port, id)))),
        _ => builder.address(address(port, id)).join(address(port, 1)),
    };
    serve(builder.start().await?).await
}

/// Runs node 1 of the job queue, which begins alone, or one that joins it.
pub(crate) async fn run_jobs(
    Place {
        id,
        port,
        directory,
    }: Place,
) -> Result<()> {
    let builder = Service::<Sqlite<JobTables>>::builder(id, directory).queries();
    let builder = match builder.address(address(port, id)) {
        first if id == 1 => first,
        later => later.join(address(port, 1)),
    };
    serve(builder.start().await?).await
}

struct Rows;

impl Database for Rows {
    type Command = Vec<(i64, String)>;
    type Answer = ();
    const SCHEMA: &[&str] = &[table::CREATE];

    fn apply(tables: &Connection, rows: Self::Command, _: &Context) -> rusqlite::Result<()> {
        let mut insert = tables.prepare_cached(table::INSERT)?;
        rows.into_iter()
            .try_for_each(|row| insert.execute(row).map(drop))
    }
}

impl DatabaseQueries for Rows {
    type Query = i64;
    type Found = Option<String>;

    fn find(tables: &Connection, id: i64) -> rusqlite::Result<Option<String>> {
        let mut select = tables.prepare_cached(table::SELECT)?;
        select.query_row([id], |row| row.get(0)).optional()
    }
}

impl Store for Service<Sqlite<Rows>> {
    async fn insert(&self, keys: Range<u64>) -> Result<()> {
        let rows = keys.map(|key| (key as i64, table::text(key)));
        Ok(self.write(rows.collect()).await?)
    }

    async fn read(&self, key: u64, is_fresh: bool) -> Result<()> {
        let text = match is_fresh {
            true => self.query(key as i64).await?,
            false => self.query_old(key as i64).await?,
        };
        ensure!(text == Some(table::text(key)), "row {key} is {text:?}");
        Ok(())
    }

    async fn view(&self) -> Result<View> {
        Ok(view(&self.status()))
    }
}

/// The 500 bytes of a job.
pub(crate) fn job(key: u64) -> String {
    format!("{key:20}").repeat(25)
}

impl Store for Service<Sqlite<JobTables>> {
    async fn insert(&self, keys: Range<u64>) -> Result<()> {
        for key in keys {
            self.write(Command::Add(job(key))).await?;
        }
        Ok(())
    }

    async fn read(&self, key: u64, is_fresh: bool) -> Result<()> {
        let (_, page) = match is_fresh {
            true => self.query((key, 1)).await?,
            false => self.query_old((key, 1)).await?,
        };
        ensure!(!page.is_empty(), "there is no job from {key} on");
        Ok(())
    }

    async fn view(&self) -> Result<View> {
        Ok(view(&self.status()))
    }
}

fn view(status: &Status) -> View {
    View {
        leader: status.leader,
        term: status.term,
        voters: status.members.iter().filter(|it| it.is_voter).count(),
    }
}
