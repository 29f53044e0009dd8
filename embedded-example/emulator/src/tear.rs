//! Simulates a torn write: a power cut in the middle of an item.

use anyhow::{Context, Result, ensure};
use std::{
    fs,
    io::{Seek, SeekFrom, Write},
    path::Path,
};

/// Appends a torn item to each sector that is in use: the item has its header, but not its value.
pub(crate) fn tear(path: &Path) -> Result<()> {
    const SECTOR: usize = 4096;
    const SECTORS: usize = 11;
    let mut bytes = fs::read(path)?;
    let mut torn = 0;
    for sector in 0..SECTORS {
        let part = bytes
            .get_mut(sector * SECTOR..(sector + 1) * SECTOR)
            .context("the flash is too short")?;
        let is_in_use = part.starts_with(b"raftbare");
        // The items follow a header of 32 bytes, and each begins with its length in nine bits.
        let mut end = 32;
        while let Some(&[low, high]) = part.get(end..end + 2)
            && let len @ 1..0x1ff = u16::from_le_bytes([low, high]) & 0x1ff
        {
            end += usize::from(len).next_multiple_of(4);
        }
        if is_in_use && end + 32 < SECTOR {
            part[end..end + 6].copy_from_slice(&[40, 0x20, 0x5a, 0x3c, 0x96, 0x1e]);
            torn += 1;
        }
    }
    ensure!(torn > 0, "no sector is in use");
    let mut file = fs::OpenOptions::new().write(true).open(path)?;
    file.seek(SeekFrom::Start(0))?;
    file.write_all(&bytes[..SECTORS * SECTOR])?;
    Ok(())
}
