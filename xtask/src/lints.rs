//! `cargo xtask clippy`.
//!
//! Clippy's driver is also a compiler, and the build of all packages uses it. So their lints cost almost nothing: cargo
//! repeats the warnings of what it has built, and this step reads them.

use crate::{
    process::{cargo, compile_and_read, run},
    toolchain::clippy_driver,
    workspace::{self, cargo_all},
};
use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::collections::BTreeSet;

/// The two commands of [`workspace::build`], and one for the test that only the step `released` can run.
#[rustfmt::skip]
const BUILDS: [(&str, &[&str]); 3] = [
    ("test", &["--no-run"]),
    ("build", &["--profile=test", "--bins", "--examples"]),
    ("build", &["--profile=test", "--test=upgrade", "--features=raftbare-released/servers"]),
];

/// Libraries whose features are off by default.
const LIBRARIES: [&str; 5] = [
    "raftbare",
    "raftbare-embedded",
    "raftbare-rules",
    "raftbare-server",
    "raftbare-sim",
];

/// Lints all packages with the features of the tests. Then it lints the libraries without these, and with `defmt`.
pub(crate) fn check() -> Result<()> {
    clippy_driver().context(
        "clippy is missing; install it with `rustup component add clippy`, or, where Rust is Debian's, with \
         `apt-get install rust-web-clippy`",
    )?;
    workspace::build()?;
    let mut warnings = BTreeSet::new();
    for (task, arguments) in BUILDS {
        let mut build = cargo_all(task);
        build.args(arguments).arg("--message-format=json");
        warnings.extend(warnings_in(&compile_and_read(&mut build)?)?);
    }
    warnings.iter().for_each(|warning| eprintln!("{warning}"));
    ensure!(warnings.is_empty(), "correct the warnings above");
    run(cargo()
        .args(["clippy", "--locked", "--lib", "--features=raftbare/defmt"])
        .args(LIBRARIES.iter().flat_map(|name| ["-p", name]))
        .args(["--", "-D", "warnings"]))
}

/// The texts of the warnings in cargo's messages, one message per line.
fn warnings_in(messages: &str) -> Result<Vec<String>> {
    let mut warnings = Vec::new();
    for line in messages.lines() {
        let message: Value = serde_json::from_str(line).context("cargo writes no JSON")?;
        let message = &message["message"];
        if message["level"] == "warning" {
            warnings.push(message["rendered"].as_str().unwrap_or(line).to_owned());
        }
    }
    Ok(warnings)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_are_found_in_the_messages() {
        let messages = [
            r#"{"reason":"compiler-message","message":{"level":"warning","rendered":"needless"}}"#,
            r#"{"reason":"build-finished","success":true}"#,
        ];
        assert_eq!(warnings_in(&messages.join("\n")).unwrap(), ["needless"]);
        assert!(warnings_in("warning: needless").is_err());
    }
}
