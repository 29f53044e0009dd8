//! Decides whether the limits for code size hold for the toolchain of this machine.

use crate::{
    setup::{debian::Found, std_library::PICO, toolchain::Toolchain},
    util::console,
};
use anyhow::Result;

/// Ends the error of each limit that only catches accidental growth.
pub(crate) const MAY_BE_RAISED: &str = "This limit only catches accidents, so a fix may raise it";

const NOT_CHECKED: &str = "size limits are not checked: for that, run `rustup component add rust-src`, and set XTASK_BUILD_STD=1";

/// Whether the size limits hold for builds for this target. If they do not, it prints why.
pub(crate) fn hold_for(target: &str) -> Result<bool> {
    let is_measured = is_measured(target)?;
    if !is_measured {
        console::note(NOT_CHECKED);
    }
    Ok(is_measured)
}

/// Whether this machine builds the standard library from source, as the size limits assume.
pub(super) fn find() -> Found {
    match is_measured(PICO) {
        Ok(true) => Found::Ready,
        Ok(false) | Err(_) => Found::Missing(NOT_CHECKED.to_owned()),
    }
}

/// The limits are for a library that is built for size. rustup's ready-made library is optimized for speed.
fn is_measured(target: &str) -> Result<bool> {
    Ok(Toolchain::for_target(target)?.builds_library())
}
