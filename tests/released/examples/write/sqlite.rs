//! The directory of a service with a state in SQLite, and its backup.

use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};
use raftbare_released::files;
use raftbare_released::sqlite::{Rows, describe};
use raftbare_server::Service;
use raftbare_server::sqlite::Sqlite;
use tempfile::TempDir;

/// A node with two steps, a failed command and a skipped one. Its files are taken while it runs, as a kill leaves them, and
/// again after a shutdown, which seals the database.
pub(crate) async fn write(directory: &Path) -> Result<()> {
    let (to, dir) = (directory.join("sqlite/killed"), TempDir::new()?);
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
    files::pack_directory(&dir.path().join("store"), &to.with_extension("store"))?;
    for ending in ["sqlite", "sqlite-wal"] {
        let bytes = fs::read(dir.path().join("state").with_extension(ending))?;
        files::pack(&to.with_extension(format!("{ending}.gz")), &bytes)?;
    }
    service.shutdown().await?;

    let sealed = to.with_file_name("sealed");
    files::pack_directory(&dir.path().join("store"), &sealed.with_extension("store"))?;
    let database = fs::read(dir.path().join("state.sqlite"))?;
    files::pack(&sealed.with_extension("sqlite.gz"), &database)?;

    let text = describe(dir.path()).await?;
    fs::write(sealed.with_extension("txt"), &text)?;
    Ok(fs::write(to.with_extension("txt"), text)?)
}
