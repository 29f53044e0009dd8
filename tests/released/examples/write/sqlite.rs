//! The folder of a service with a state in SQLite, and its backup.

use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};
use raftbare_released::files;
use raftbare_released::sqlite::{Rows, describe};
use raftbare_server::Service;
use raftbare_server::sqlite::Sqlite;
use tempfile::TempDir;

/// A node with two steps, a failed command and a skipped one. Its files are taken while it runs, as a kill leaves them.
pub(crate) async fn write(folder: &Path) -> Result<()> {
    let (to, dir) = (folder.join("sqlite/killed"), TempDir::new()?);
    let service = Service::<Sqlite<Rows>>::builder(1, dir.path())
        .start()
        .await?;
    ensure!(service.write(7).await.is_ok());
    for number in (0..20).map(|it| (it + 18) % 20) {
        ensure!(service.write(number).await.is_ok() == ![0, 7].contains(&number));
    }
    let backup = dir.path().join("backup");
    service.backup(&backup).await?;
    files::pack(&to.with_extension("backup.gz"), &fs::read(backup)?)?;
    files::pack_folder(&dir.path().join("store"), &to.with_extension("store"))?;
    for ending in ["sqlite", "sqlite-wal"] {
        let bytes = fs::read(dir.path().join("state").with_extension(ending))?;
        files::pack(&to.with_extension(format!("{ending}.gz")), &bytes)?;
    }
    service.shutdown().await?;
    Ok(fs::write(
        to.with_extension("txt"),
        describe(dir.path()).await?,
    )?)
}
