//! Clusters of emulated Picos with images of the last release and of today.

use super::{sources::read, versions::NEWEST};
use crate::{
    firmware::{self, pico},
    util::process::run,
};
use anyhow::Result;

pub(crate) fn test() -> Result<()> {
    let tree = NEWEST.sources()?;
    let released = |name, package| {
        let main = read(&tree.join(format!("embedded-example/{package}/src/main.rs")))?;
        firmware::image_on(&tree, name, main)
    };
    run(pico::node(&firmware::pico_emulator()?)
        .env("RAFTBARE_OLD_UF2", released("old-settings", "boards/pico")?)
        .env("RAFTBARE_OLD_LIGHTS_UF2", released("old-lights", "lights")?)
        .env("RAFTBARE_UF2", firmware::image("pico")?)
        .env("RAFTBARE_LIGHTS_UF2", firmware::application("lights")?)
        .arg("dist/test/upgrade.js"))
}
