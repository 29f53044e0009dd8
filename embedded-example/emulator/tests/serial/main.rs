//! The self-test on pseudo-terminals, and restarts during scripts.
#![cfg(unix)]

mod emulated;
mod process;
mod refusals;
