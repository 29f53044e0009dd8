//! The records by which servers and boards notice an edit of `apply`.

use std::path::Path;

use anyhow::Result;
use embassy_time::Timer;
use raftbare_released::files;
use raftbare_released::stock::{IMAGE_IDS, LAYOUT, Stock, boot, commands, erased};
use raftbare_server::Service;
use tempfile::TempDir;

/// A server's store with the file `replay-check-1`.
pub(crate) async fn write_server(directory: &Path) -> Result<()> {
    let dir = TempDir::new()?;
    let service = Service::<Stock>::builder(1, dir.path()).start().await?;
    for command in commands() {
        service.write(command).await?;
    }
    service.shutdown().await?;
    let to = directory.join("replay-check/stock.store");
    files::pack_directory(&dir.path().join("store"), &to)
}

/// A board on which two firmware images have each written some of the commands.
pub(crate) fn write_board(directory: &Path) -> Result<()> {
    let (mut image, mut commands) = (erased(), commands().into_iter());
    for image_id in IMAGE_IDS {
        boot::<Stock, _>(&mut image, LAYOUT, image_id, async |service| {
            for command in commands.by_ref().take(3) {
                service.write(command).await?;
            }
            // The commit mark follows within a second.
            Timer::after_secs(2).await;
            Ok(())
        })?
        .map_err(|stop| anyhow::anyhow!("{stop}"))?;
    }
    files::pack(&directory.join("metadata/stock.bin.gz"), &image)
}
