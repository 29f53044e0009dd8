//! The flash images of three boards amid a replacement, and an announcement of damage.

use std::fs;
use std::path::Path;

use anyhow::{Result, bail};
use embassy_futures::select::select;
use embassy_time::Timer;
use raftbare_released::applications::erased;
use raftbare_released::degraded::{announce_damage, describe, members};
use raftbare_released::files;
use raftbare_released::replaced::{Bus, run};

pub(crate) fn write(directory: &Path) -> Result<()> {
    let images = interrupt_replacement()?;
    let to = directory.join("degraded");
    for (id, image) in (1..).zip(&images) {
        files::pack(&to.join(format!("boards.{id}.bin.gz")), image)?;
    }
    let announcement = announce_damage(images.clone())?;
    fs::write(to.join("boards.damage.bin"), &announcement)?;
    let text = describe(images, &announcement)?;
    Ok(fs::write(to.join("boards.txt"), text)?)
}

/// Cuts the power at the first moment at which the removal of the old board survives. The addition has not begun then.
fn interrupt_replacement() -> Result<[Vec<u8>; 3]> {
    let mut before = [erased(), erased(), erased()];
    run(&mut before, &Bus::default(), async |services| {
        Timer::after_secs(10).await;
        Ok(services[0].write(10).await?)
    })?;
    before[2] = erased();
    for ms in (0..5_000).step_by(10) {
        let mut images = before.clone();
        run(&mut images, &Bus::default(), async |services| {
            Timer::after_secs(10).await;
            select(services[0].replace_node(3), Timer::after_millis(ms)).await;
            Ok(())
        })?;
        if members(images.clone())?.voters.iter().eq([1, 2]) {
            return Ok(images);
        }
    }
    bail!("the old board is never removed")
}
