//! The flash image of a witness on a board.

use std::fs;
use std::path::Path;

use anyhow::Result;
use raftbare_released::files;
use raftbare_released::witness_board::{describe, image};

pub(crate) fn write(folder: &Path) -> Result<()> {
    let (path, image) = (folder.join("witness-board/moved"), image()?);
    files::pack(&path.with_extension("bin.gz"), &image)?;
    Ok(fs::write(path.with_extension("txt"), describe(image)?)?)
}
