//! The test kit for real clusters, on sockets of 127.0.0.1 and in temporary directories.
//!
//! Its functions panic where a library would return an error, because their callers are tests.

pub mod bootstrap;
pub mod checker;
mod cluster;
pub mod http;
#[cfg(feature = "kv")]
pub mod kv;
pub mod log;
pub mod process;
pub mod proxy;
pub mod wait;

use std::io::{Write as _, stderr};

pub use cluster::Cluster;
pub use process::{Process, Processes};
pub use proxy::{Link, Proxy};
pub use raftbare_ports as ports;

/// Says that the calling test cannot run on this machine, and why. Under `cargo xtask test --strict`, that fails the test.
#[track_caller]
pub fn skip(reason: &str) {
    assert!(std::env::var_os("XTASK_STRICT").is_none(), "{reason}");
    // The test harness would hide the output of `eprintln!`.
    let _ = writeln!(stderr(), "skipped: {reason}");
}

/// The start of the names of temporary files and directories. An interrupted test leaves them behind.
const TEMP_PREFIX: &str = "raftbare-test-";
