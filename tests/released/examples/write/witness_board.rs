//! Flash images of a witness on a board.

use std::fs;
use std::path::Path;

use anyhow::Result;
use raftbare_released::files;
use raftbare_released::witness_board::{changed, describe, image};

pub(crate) fn write(directory: &Path) -> Result<()> {
    let moved = image()?;
    let granted = changed(moved.clone(), |record| record.alone = Some(1))?;
    let dismissed = changed(moved.clone(), |record| record.has_left = true)?;
    for (name, image) in [
        ("moved", moved),
        ("granted", granted),
        ("dismissed", dismissed),
    ] {
        let path = directory.join("witness-board").join(name);
        files::pack(&path.with_extension("bin.gz"), &image)?;
        fs::write(path.with_extension("txt"), describe(image)?)?;
    }
    Ok(())
}
