//! The directories of a service with a state in SQLite, and their backups.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use raftbare_kit::wait::until;
use raftbare_released::files;
use raftbare_released::sqlite::{DatedRows, Rows, describe};
use raftbare_server::Service;
use raftbare_server::sqlite::rusqlite::Connection;
use raftbare_server::sqlite::{Database, Sqlite};
use tempfile::TempDir;

use crate::programs::Programs;

pub(crate) async fn write(programs: &Programs, directory: &Path) -> Result<()> {
    killed_and_sealed(directory).await?;
    migrated(&directory.join("sqlite/migrated")).await?;
    imported(programs, &directory.join("sqlite/imported")).await
}

/// A node with two migration steps, a failed command and a skipped command. Its files are copied while it runs, as a
/// crash would leave them, and again after a shutdown, which seals the database.
async fn killed_and_sealed(directory: &Path) -> Result<()> {
    let to = directory.join("sqlite/killed");
    let dir = TempDir::new()?;
    let service = Service::<Sqlite<Rows>>::builder(1, dir.path())
        .start()
        .await?;
    /// The column is unique, so the second write of this number fails.
    const DUPLICATE: u64 = 7;
    /// [`Rows`] panics at this number, so the node skips the command.
    const POISON: u64 = 0;
    ensure!(service.write(DUPLICATE).await.is_ok());
    // Two commands precede the poison command. The order also differs from that of the index on the column.
    for number in (18..20).chain(0..18) {
        let must_fail = [POISON, DUPLICATE].contains(&number);
        ensure!(service.write(number).await.is_err() == must_fail);
    }
    let backup = dir.path().join("backup");
    service.backup(&backup).await?;
    files::pack(&to.with_extension("backup.gz"), &fs::read(backup)?)?;
    files::pack_directory(&dir.path().join("store"), &to.with_extension("store"))?;
    pack_database(dir.path(), &to, &["sqlite", "sqlite-wal"])?;
    service.shutdown().await?;

    let sealed = to.with_file_name("sealed");
    files::pack_directory(&dir.path().join("store"), &sealed.with_extension("store"))?;
    pack_database(dir.path(), &sealed, &["sqlite"])?;

    let text = describe::<Rows>(dir.path()).await?;
    fs::write(sealed.with_extension("txt"), &text)?;
    Ok(fs::write(to.with_extension("txt"), text)?)
}

/// A node after a third migration step, which adds the calendar time. Its database lacks the last commands of its log,
/// as after a power failure.
async fn migrated(to: &Path) -> Result<()> {
    let dir = TempDir::new()?;
    let service = Service::<Sqlite<Rows>>::builder(1, dir.path())
        .start()
        .await?;
    service.write(1).await?;
    service.shutdown().await?;
    let start = || Service::<Sqlite<DatedRows>>::builder(1, dir.path()).start();
    let service = start().await?;
    until("the step has run", || service.status().version == 3).await;
    service.write(2).await?;
    service.shutdown().await?;

    let service = start().await?;
    service.write(3).await?;
    service.read(|_| ()).await?;
    pack_database(dir.path(), to, &["sqlite", "sqlite-wal"])?;
    service.write(4).await?;
    service.write(5).await?;
    files::pack_directory(&dir.path().join("store"), &to.with_extension("store"))?;
    let backup = dir.path().join("backup");
    service.backup(&backup).await?;
    files::pack(&to.with_extension("backup.gz"), &fs::read(backup)?)?;
    service.shutdown().await?;
    let text = describe::<DatedRows>(dir.path()).await?;
    Ok(fs::write(to.with_extension("txt"), text)?)
}

/// The output of `raftbare-ctl import`, which lacks the SQL of the migration steps. No node has opened this directory.
async fn imported(programs: &Programs, to: &Path) -> Result<()> {
    let dir = TempDir::new()?;
    let file = dir.path().join("plain.sqlite");
    let node = dir.path().join("node");
    let sql = Rows::SCHEMA.join(";") + "; INSERT INTO numbers VALUES (7, 0), (3, 0)";
    Connection::open(&file)?.execute_batch(&sql)?;
    let mut import = Command::new(&programs.ctl);
    import.arg("import").arg(file).arg("--data-dir").arg(&node);
    ensure!(
        import
            .args(["--id", "1", "--steps", "2"])
            .status()?
            .success()
    );
    files::pack_directory(&node.join("store"), &to.with_extension("store"))?;
    pack_database(&node, to, &["sqlite"])?;
    Ok(fs::write(
        to.with_extension("txt"),
        describe::<Rows>(&node).await?,
    )?)
}

pub(crate) fn pack_database(data_dir: &Path, to: &Path, endings: &[&str]) -> Result<()> {
    for ending in endings {
        let bytes = fs::read(data_dir.join("state").with_extension(ending))?;
        files::pack(&to.with_extension(format!("{ending}.gz")), &bytes)?;
    }
    Ok(())
}
