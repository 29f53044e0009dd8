//! Decides whether the limits for code size hold for the toolchain of this machine.

use crate::{
    setup::{debian::Found, rustc, std_library::PICO, toolchain::Toolchain},
    util::console,
};
use anyhow::Result;

/// The Rust version with which all size limits were measured.
const SIZES_MEASURED_WITH: &str = "1.95";

/// Whether the size limits hold for builds for this target. If they do not, it prints why.
pub(crate) fn hold_for(target: &str) -> Result<bool> {
    let is_measured = is_measured(target)?;
    if !is_measured {
        console::note(&no_size_limits());
    }
    Ok(is_measured)
}

/// Whether this machine builds with the toolchain that the size limits were measured with.
pub(super) fn find() -> Found {
    match is_measured(PICO) {
        Ok(true) => Found::Ready,
        Ok(false) | Err(_) => Found::Missing(no_size_limits()),
    }
}

fn is_measured(target: &str) -> Result<bool> {
    let builds_library = Toolchain::for_target(target)?.builds_library();
    let version = rustc::version().unwrap_or_default();
    Ok(has_size_limits(&version, builds_library))
}

fn no_size_limits() -> String {
    format!(
        "size limits are not checked: that needs Rust {SIZES_MEASURED_WITH} without ready-made libraries for other targets, \
         and `micromamba`, which fetches the library's sources"
    )
}

/// Sizes change with each compiler, and rustup's ready-made library is optimized for speed.
fn has_size_limits(version: &str, builds_library: bool) -> bool {
    let minor = version.rsplit_once('.').map(|(minor, _patch)| minor);
    builds_library && minor == Some(SIZES_MEASURED_WITH)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn size_limits_hold_only_for_the_toolchain_that_they_were_measured_with() {
        let measured = format!("{SIZES_MEASURED_WITH}.1");
        assert!(has_size_limits(&measured, true));
        assert!(!has_size_limits(&measured, false));
        assert!(!has_size_limits("1.91.0", true));
        assert!(!has_size_limits("", true));
    }
}
