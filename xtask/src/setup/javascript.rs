//! Finds the programs that run JavaScript: Node.js and a browser.

use crate::util::process::{ask, is_installed, program};
use anyhow::{Result, bail};
use std::{env, path::PathBuf};

/// The oldest Node.js version that the package's tools support.
const NODE: (u32, u32) = (20, 19);

/// The names of browser executables, in search order. The headless shell takes a third less time.
const BROWSERS: [&str; 5] = [
    "chromium-headless-shell",
    "chromium",
    "chromium-browser",
    "google-chrome",
    "google-chrome-stable",
];

/// Fails with what to install if node is missing or too old.
pub(crate) fn require_node() -> Result<()> {
    let (major, minor) = NODE;
    let found = ask(program("node").arg("--version"));
    let is_enough = found.as_deref().and_then(version) >= Some(NODE);
    if !is_enough || !is_installed("npm") {
        bail!(
            "node {major}.{minor} or newer with npm is needed, and {} was found; on Debian, nodejs of a release that \
             has it, else from the makers of node",
            found.as_deref().unwrap_or("none")
        );
    }
    Ok(())
}

/// Parses the major and minor version from a text such as `v20.19.4`.
fn version(text: &str) -> Option<(u32, u32)> {
    let mut numbers = text.strip_prefix('v')?.split('.');
    let mut next = || numbers.next()?.parse().ok();
    Some((next()?, next()?))
}

/// The browser that the user has named, or one that is installed.
pub(crate) fn browser() -> Option<PathBuf> {
    env::var_os("CHROMIUM").map_or_else(|| find_program(&BROWSERS), |path| Some(path.into()))
}

/// The first of these executables that is in `PATH`.
pub(super) fn find_program(names: &[&str]) -> Option<PathBuf> {
    let path = env::var_os("PATH")?;
    let directories: Vec<_> = env::split_paths(&path).collect();
    let candidates = names.iter().flat_map(|name| {
        directories
            .iter()
            .map(move |directory| directory.join(name))
    });
    candidates.into_iter().find(|path| path.is_file())
}

pub(crate) const NO_NAMESPACES: &str = "WebRTC and pulled cables are not tested: that needs Linux with user namespaces, `unshare` (util-linux) and `ip` (iproute2)";

/// Whether a test can get a network of its own. Elsewhere, WebRTC would use the real networks of this machine.
pub(crate) fn has_network_namespaces() -> bool {
    let start = "PATH=\"$PATH:/usr/sbin:/sbin\" ip link set lo up && echo up";
    ask(program("unshare").args(["--map-root-user", "--net", "sh", "-c", start])).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_of_node_are_compared_as_numbers() {
        assert_eq!(version("v20.19.4"), Some((20, 19)));
        assert!(version("v20.9.0") < Some(NODE));
        assert!(version("v22.0.0") >= Some(NODE));
        assert_eq!(version("20"), None);
    }
}
