//! Finds the programs that run JavaScript: Node.js and a browser.

use crate::util::process::{ask, npm, program};
use anyhow::{Result, bail, ensure};
use std::{
    env::{self, consts::EXE_SUFFIX},
    path::{Path, PathBuf},
};

/// The oldest major version of Node.js that the package and its tools support.
const NODE: u32 = 26;

const HOW_TO_INSTALL: &str =
    "install a current version from nodejs.org, or with your system's package manager";

/// The executable and the Debian package of a Chromium in which the tests take a third less time.
pub(super) const HEADLESS_SHELL: &str = "chromium-headless-shell";

/// The names of browser executables, in search order.
const BROWSERS: [&str; 5] = [
    HEADLESS_SHELL,
    "chromium",
    "chromium-browser",
    "google-chrome",
    "google-chrome-stable",
];

/// The browsers that an installer puts outside of `PATH`, relative to one of the [`application_directories`].
const APPLICATIONS: [&str; 4] = [
    "Google Chrome.app/Contents/MacOS/Google Chrome",
    "Chromium.app/Contents/MacOS/Chromium",
    r"Google\Chrome\Application\chrome.exe",
    r"Chromium\Application\chrome.exe",
];

/// Returns the version of Node.js, such as `v26.15.1`. Fails with what to install if Node.js is missing or too old.
pub(crate) fn require_node() -> Result<String> {
    let needed = format!("Node.js {NODE} or newer is needed");
    let Some(found) = ask(program("node").arg("--version")) else {
        bail!("{needed}, and `node` is not in PATH: {HOW_TO_INSTALL}");
    };
    ensure!(
        major_version(&found) >= Some(NODE),
        "{needed}, and {found} was found: {HOW_TO_INSTALL}"
    );
    ensure!(
        ask(npm().arg("--version")).is_some(),
        "Node.js {found} was found, but not npm: install npm too"
    );
    Ok(found)
}

/// Parses the major version from a text such as `v26.15.1`.
fn major_version(text: &str) -> Option<u32> {
    text.strip_prefix('v')?.split('.').next()?.parse().ok()
}

/// The browser that the user has named, or one that is installed.
pub(crate) fn browser() -> Option<PathBuf> {
    env::var_os("CHROMIUM")
        .map(PathBuf::from)
        .or_else(|| find_program(&BROWSERS))
        .or_else(|| find_file(APPLICATIONS, &application_directories()))
}

/// Whether [`browser`] would choose the headless shell, but it is not installed.
pub(super) fn lacks_headless_shell() -> bool {
    env::var_os("CHROMIUM").is_none() && find_program(&[HEADLESS_SHELL]).is_none()
}

/// Where macOS and Windows install applications, for all users and for the current user.
fn application_directories() -> Vec<PathBuf> {
    if cfg!(windows) {
        let variables = ["ProgramFiles", "ProgramFiles(x86)", "LOCALAPPDATA"];
        let values = variables.into_iter().filter_map(env::var_os);
        values.map(PathBuf::from).collect()
    } else {
        let parents = [Some(PathBuf::from("/")), env::home_dir()]
            .into_iter()
            .flatten();
        parents.map(|it| it.join("Applications")).collect()
    }
}

/// The first of these executables that is in `PATH`.
pub(super) fn find_program(names: &[&str]) -> Option<PathBuf> {
    let directories: Vec<_> = env::split_paths(&env::var_os("PATH")?).collect();
    let files = names.iter().map(|name| format!("{name}{EXE_SUFFIX}"));
    find_file(files, &directories)
}

/// The first of these files that is in one of the directories.
fn find_file(
    files: impl IntoIterator<Item: AsRef<Path>>,
    directories: &[PathBuf],
) -> Option<PathBuf> {
    files.into_iter().find_map(|file| {
        let mut candidates = directories.iter().map(|it| it.join(&file));
        candidates.find(|path| path.is_file())
    })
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
    fn an_installed_application_is_found() -> Result<()> {
        let (empty, applications) = (tempfile::tempdir()?, tempfile::tempdir()?);
        let directories = [&empty, &applications].map(|it| it.path().to_owned());
        assert_eq!(find_file(APPLICATIONS, &directories), None);
        let bundle = applications.path().join("Chromium.app/Contents/MacOS");
        std::fs::create_dir_all(&bundle)?;
        std::fs::write(bundle.join("Chromium"), "")?;
        let found = find_file(APPLICATIONS, &directories);
        assert_eq!(found, Some(bundle.join("Chromium")));
        Ok(())
    }
}
