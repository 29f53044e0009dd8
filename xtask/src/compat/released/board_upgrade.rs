//! Clusters of released and current images, on emulated Picos.

use super::{sources::read, versions::RELEASES};
use crate::{
    firmware::{self, TUTORIAL},
    util::{
        process::{program, run},
        readme,
    },
};
use anyhow::{Context, Result};

/// The last release without cluster IDs.
const VERSION: &str = "0.1.6";

pub(crate) fn test() -> Result<()> {
    let release = RELEASES.iter().find(|release| release.version == VERSION);
    let tree = release.context("the release is not listed")?.sources()?;
    let settings = read(&tree.join("embedded-example/boards/pico/src/main.rs"))?;
    let tutorial = read(&tree.join(TUTORIAL))?;
    let lights = readme::blocks(&tutorial, "rust").next();
    let lights = lights.context("the tutorial has no program")?.to_owned();
    run(program("node")
        .env(
            "RAFTBARE_OLD_UF2",
            firmware::image_on(&tree, "old-settings", settings)?,
        )
        .env(
            "RAFTBARE_OLD_LIGHTS_UF2",
            firmware::image_on(&tree, "old-lights", lights)?,
        )
        .env("RAFTBARE_UF2", firmware::image("pico")?)
        .env("RAFTBARE_LIGHTS_UF2", firmware::application("lights")?)
        .current_dir(firmware::pico_emulator()?)
        .args(["--test-reporter=spec", "dist/test/upgrade.js"]))
}
