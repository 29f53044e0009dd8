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

pub use cluster::Cluster;
pub use process::{Process, Processes};
pub use proxy::{Link, Proxy};
pub use raftbare_ports as ports;

/// The start of the names of temporary files and directories. An interrupted test leaves them behind.
const TEMP_PREFIX: &str = "raftbare-test-";
