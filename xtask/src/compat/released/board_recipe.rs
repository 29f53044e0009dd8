//! The released recipe that copies `lights` and `uart` with `cp` and `sed`, on today's examples.

use super::versions::RELEASES;
use crate::{checks::tutorials, firmware::TUTORIAL};
use anyhow::{Context, Result};

/// The last release whose tutorial has the recipe.
const VERSION: &str = "0.1.10";

pub(crate) fn test() -> Result<()> {
    let release = RELEASES.iter().find(|release| release.version == VERSION);
    let tree = release.context("the release is not listed")?.sources()?;
    tutorials::follow_from(&tree, TUTORIAL)
}
