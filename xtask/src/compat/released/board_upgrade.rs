//! Clusters of emulated Picos with images of the last release and of today.

use super::versions::NEWEST;
use crate::{
    firmware::{self, pico},
    util::process::run,
};
use anyhow::Result;

pub(crate) fn test() -> Result<()> {
    let tree = NEWEST.sources()?;
    let settings = firmware::image_on(&tree, "old-settings", "boards/pico", &["src/main.rs"])?;
    let lights = firmware::image_on(
        &tree,
        "old-lights",
        "lights",
        &["src/main.rs", "src/lib.rs"],
    )?;
    run(pico::node(&firmware::pico_emulator()?)
        .env("RAFTBARE_OLD_UF2", settings)
        .env("RAFTBARE_OLD_LIGHTS_UF2", lights)
        .env("RAFTBARE_UF2", firmware::image("pico")?)
        .env("RAFTBARE_LIGHTS_UF2", firmware::image("pico-lights")?)
        .arg("dist/test/upgrade.js"))
}
