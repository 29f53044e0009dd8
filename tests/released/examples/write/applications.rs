//! Flash images of an application on a board.

use std::fs;
use std::path::Path;

use anyhow::Result;
use raftbare_released::applications::{describe, erased, run};
use raftbare_released::{files, small_store};

/// Writes the images of a single-board cluster: after a few commands, and after its first snapshots.
pub(crate) fn write(directory: &Path) -> Result<()> {
    for (name, commands) in [("plain", 5), ("snapshot", 150)] {
        let (_, image) = run(erased(), async |service| {
            for number in 0..commands {
                service.write(number).await?;
            }
            Ok(())
        })?;
        let path = directory.join("applications").join(name);
        files::pack(&path.with_extension("bin.gz"), &image)?;
        fs::write(path.with_extension("txt"), describe(image)?)?;
    }
    Ok(())
}

pub(crate) fn write_small_store(directory: &Path) -> Result<()> {
    let path = directory.join("small-store/full");
    let image = small_store::filled()?;
    files::pack(&path.with_extension("bin.gz"), &image)?;
    let text = small_store::describe(image)?;
    Ok(fs::write(path.with_extension("txt"), text)?)
}
