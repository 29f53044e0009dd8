//! A service through its releases: the checks of a new binary, `check-upgrade`, `take-snapshot`, and old clients.
//!
//! `cargo xtask release-checks` also runs these tests without debug assertions.

mod check_upgrade;
mod clients;
mod nodes;
mod shop;
mod starts;
mod take_snapshot;
