//! Stores of `raftbare-server`.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Result, ensure};
use raftbare_released::files;
use raftbare_released::service::{Dated, Numbers, Padded, Versioned, describe};
use raftbare_server::Service;
use tempfile::TempDir;
use tokio::task::JoinSet;

pub(crate) async fn write(directory: &Path) -> Result<()> {
    alone(directory).await?;
    versioned(directory).await?;
    dated(&directory.join("service/dated"), 3, 0).await?;
    dated(&directory.join("service/segments"), 17, 1_000_000).await
}

/// A node whose entries have the calendar time. After 16 MiB, its log has a second segment, and therefore a marker.
async fn dated(to: &Path, commands: u64, padding: usize) -> Result<()> {
    let dir = TempDir::new()?;
    let service = Service::<Dated>::builder(1, dir.path()).start().await?;
    for number in 2..2 + commands {
        service.write(Padded(number, "x".repeat(padding))).await?;
    }
    service.shutdown().await?;
    files::pack_directory(&dir.path().join("store"), &to.with_extension("store"))?;
    let text = describe::<Dated>(dir.path()).await?;
    Ok(fs::write(to.with_extension("txt"), text)?)
}

/// A node with a name, a version and a skipped command, and its backup.
async fn versioned(directory: &Path) -> Result<()> {
    let to = directory.join("service/versioned");
    let dir = TempDir::new()?;
    let service = Service::<Versioned>::builder(1, dir.path()).start().await?;
    for number in (0..20).map(|step| (step + 18) % 20) {
        ensure!(service.write(number).await.is_ok() == (number != 0));
    }
    let backup = dir.path().join("backup");
    service.backup(&backup).await?;
    service.shutdown().await?;
    files::pack(&to.with_extension("backup.gz"), &fs::read(backup)?)?;
    files::pack_directory(&dir.path().join("store"), &to.with_extension("store"))?;
    let text = describe::<Versioned>(dir.path()).await?;
    Ok(fs::write(to.with_extension("txt"), text)?)
}

/// A single-node cluster with many concurrent writers.
async fn alone(directory: &Path) -> Result<()> {
    let to = directory.join("service/alone");
    let dir = TempDir::new()?;
    let service = Arc::new(Service::<Numbers>::builder(1, dir.path()).start().await?);
    let mut writers = JoinSet::new();
    for first in 0..100 {
        let service = service.clone();
        writers.spawn(async move {
            for number in 0..9 {
                service.write(first * 1_000 + number).await?;
            }
            Ok::<_, raftbare_server::Error>(())
        });
    }
    while let Some(written) = writers.join_next().await {
        written??;
    }
    for number in 0..9 {
        service.write(number).await?;
    }
    service.shutdown().await?;
    let store = dir.path().join("store");
    files::pack_directory(&store, &to.with_extension("store"))?;
    Ok(fs::write(
        to.with_extension("txt"),
        describe::<Numbers>(dir.path()).await?,
    )?)
}
