//! Finds Firefox and WebKit, and runs tests in them. The drivers are in `wasm/js/browsers`.

use crate::{
    setup::{
        debian::{Found, has_package, missing},
        javascript::{find_program, has_network_namespaces},
    },
    util::process::{ask, is_installed, program, root},
};
use std::{env, path::PathBuf, process::Command};

const PACKAGES: [&str; 5] = [
    "firefox-esr",
    "gir1.2-webkit2-4.1",
    "gjs",
    "iproute2",
    "xvfb",
];

const MISSING: &str = "the tests in Firefox and WebKit need Linux with user namespaces, Firefox, WebKitGTK, gjs, Xvfb and iproute2";

pub(crate) fn find() -> Found {
    if firefox().is_some() && has_webkit() && has_network_namespaces() {
        Found::Ready
    } else if PACKAGES.into_iter().all(has_package) {
        Found::Missing(MISSING.to_owned())
    } else {
        missing(&PACKAGES, MISSING)
    }
}

fn firefox() -> Option<PathBuf> {
    let named = env::var_os("FIREFOX").map(PathBuf::from);
    named.or_else(|| find_program(&["firefox-esr", "firefox"]))
}

fn has_webkit() -> bool {
    let load = "imports.gi.versions.WebKit2 = '4.1'; print(imports.gi.WebKit2.MAJOR_VERSION)";
    is_installed("Xvfb") && ask(program("gjs").args(["-c", load])).is_some()
}

/// Returns a command that runs `tests` in this engine, in a network namespace that has only the loopback interface.
pub(crate) fn in_engine(engine: &str, tests: &Command) -> Command {
    let variables = tests.get_envs();
    let mut command = program(root().join("wasm/js/browsers/isolated.sh"));
    command
        .arg(tests.get_program())
        .args(tests.get_args())
        .envs(variables.filter_map(|(name, value)| Some((name, value?))))
        .envs(firefox().map(|path| ("FIREFOX", path)))
        .env("RAFTBARE_ENGINE", engine);
    if let Some(directory) = tests.get_current_dir() {
        command.current_dir(directory);
    }
    command
}
