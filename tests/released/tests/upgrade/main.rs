//! Upgrades with real processes: the last release's servers beside today's, and today's servers on the [`stored`] clusters
//! of all releases.
//!
//! `cargo xtask released` builds the binaries, names them in environment variables, and runs these tests.

mod admin;
mod clients;
mod command_line;
mod key_value;
mod nodes;
mod services;
mod session;
mod stored;
mod sum;
mod versions;
