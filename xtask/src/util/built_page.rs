//! Lets the later steps of a test run use the npm package and the visualizer that the step `page` has built.

use crate::util::process::target_dir;
use std::{env, process::Command};

/// Its value is the target directory, because a step can run the xtask of another checkout.
const VARIABLE: &str = "XTASK_BUILT_PAGE";

/// The step that builds both.
pub(crate) const STEP: &str = "page";

/// Tells a step that [`STEP`] has succeeded in this run.
pub(crate) fn announce(step: &mut Command) {
    step.env(VARIABLE, target_dir());
}

/// Whether this run has already built the package and the visualizer.
pub(crate) fn exists() -> bool {
    env::var_os(VARIABLE).is_some_and(|directory| directory == target_dir())
}
