//! `cargo xtask test --long`: the slowest tests run all their inputs only on request.

use std::env;

/// The variable that is set in a long run.
pub(crate) const LONG: &str = "RAFTBARE_LONG";

/// Returns `inputs` in a long run, and a fifth of `inputs` otherwise.
pub(crate) fn share_of(inputs: u64) -> u64 {
    env::var_os(LONG).map_or(inputs / 5, |_| inputs)
}
