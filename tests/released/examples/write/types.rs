//! A store with a record of its types.

use std::fs;
use std::path::Path;

use anyhow::Result;
use raftbare_released::files;
use raftbare_released::types::{describe, fill};
use tempfile::TempDir;

pub(crate) async fn write(directory: &Path) -> Result<()> {
    let data = TempDir::new()?;
    let backup = data.path().join("backup");
    let restored = data.path().join("restored");
    fill(&data.path().join("first"), &backup).await?;
    // A start compares the type of the state only if the store has a snapshot.
    raftbare_server::restore(&backup, 1, &restored)?;
    fill(&restored, &data.path().join("unused")).await?;

    let to = directory.join("types/history");
    files::pack_directory(&restored.join("store"), &to.with_extension("store"))?;
    let text = describe(&restored).await?;
    Ok(fs::write(to.with_extension("txt"), text)?)
}
