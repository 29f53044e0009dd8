//! The versions whose binaries `cargo xtask released` has built.

use std::env;
use std::path::PathBuf;

use Version::{Released, Today};

/// The libraries that a binary is built on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Version {
    /// Those of the last release.
    Released,
    Today,
}

pub(crate) const BOTH_ORDERS: [(Version, Version); 2] = [(Released, Today), (Today, Released)];

impl Version {
    /// The path of a binary, such as `KV`.
    pub(crate) fn program(self, name: &str) -> PathBuf {
        let name = format!("RAFTBARE_{name}_{self:?}").to_uppercase();
        let path = env::var_os(&name);
        path.unwrap_or_else(|| panic!("{name} is not set: run `cargo xtask released`"))
            .into()
    }
}
