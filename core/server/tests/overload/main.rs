//! A node under more load than it can take: callers who leave, bursts, watches that could spin, and a lack of file descriptors.

mod bursts;
#[cfg(unix)]
mod files;
mod machines;
mod queries;
mod stalled;
mod watches;
#[cfg(unix)]
mod writes;
