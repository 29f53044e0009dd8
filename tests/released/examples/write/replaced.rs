//! The flash images of three boards after a replacement, and their messages.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result};
use embassy_time::Timer;
use raftbare_released::applications::erased;
use raftbare_released::files;
use raftbare_released::replaced::{ANNOUNCEMENT, Bus, describe, run};

/// The first byte of a message to a board of generation 1.
const TO_REPLACEMENT: u8 = 0x51;

pub(crate) fn write(directory: &Path) -> Result<()> {
    let bus = Bus::default();
    let mut images = [erased(), erased(), erased()];
    run(&mut images, &bus, async |services| {
        Timer::after_secs(10).await;
        Ok(services[0].write(10).await?)
    })?;
    let dead = std::mem::replace(&mut images[2], erased());
    run(&mut images, &bus, async |services| {
        Timer::after_secs(10).await;
        services[0].replace_node(3).await?;
        services[2].write(20).await?;
        // A board stores its commit index about once a minute.
        Timer::after_secs(90).await;
        Ok(())
    })?;
    // The old board restarts, and learns that it was removed.
    let mut with_old_board = [images[0].clone(), images[1].clone(), dead];
    run(&mut with_old_board, &bus, async |_| {
        Timer::after_secs(10).await;
        Ok(())
    })?;

    let to = directory.join("replaced");
    for (id, image) in (1..).zip(&images) {
        files::pack(&to.join(format!("boards.{id}.bin.gz")), image)?;
    }
    fs::write(to.join("boards.txt"), describe(images)?)?;

    let mut announcements = BTreeMap::new();
    let mut stamped = None;
    for payload in bus.sent.take() {
        match payload[..] {
            [ANNOUNCEMENT, variant, ..] => drop(announcements.insert(variant, payload)),
            [TO_REPLACEMENT, ..] => stamped = Some(payload),
            _ => {}
        }
    }
    let announcements = Vec::from_iter(announcements.into_values().flatten());
    fs::write(to.join("announcements.bin"), announcements)?;
    let stamped = stamped.context("nothing was sent to the replacement")?;
    Ok(fs::write(to.join("stamped.bin"), stamped)?)
}
