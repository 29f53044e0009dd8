//! A store with two tokens of the JSON API, of which only the first was used.

use std::fs;
use std::path::Path;

use anyhow::Result;
use raftbare_kit::http::{path_with_token, post};
use raftbare_released::files;
use raftbare_released::tokens::{Command, describe, start};
use tempfile::TempDir;

const DEPOSIT: &str = r#"{"Deposit":100}"#;
const WITHDRAWAL: &str = r#"{"Withdraw":30}"#;

pub(crate) async fn write(directory: &Path) -> Result<()> {
    let data = TempDir::new()?;
    let (service, address) = start(data.path()).await?;
    let used = path_with_token(&address, DEPOSIT).await;
    let unused = path_with_token(&address, WITHDRAWAL).await;
    post(&address, &used, DEPOSIT).await.ok();
    service.write(Command::Deposit(5)).await?;
    service.shutdown().await?;

    let to = directory.join("json-api/tokens");
    files::pack_directory(&data.path().join("store"), &to.with_extension("store"))?;
    let requests = format!("{used} {DEPOSIT}\n{unused} {WITHDRAWAL}\n");
    fs::write(to.with_extension("requests"), &requests)?;
    let text = describe(data.path(), &requests).await?;
    Ok(fs::write(to.with_extension("txt"), text)?)
}
