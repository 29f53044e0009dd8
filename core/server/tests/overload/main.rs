//! A node under more load than it can take: cancelled requests, bursts, watches that could spin, and a lack of file descriptors.

mod bursts;
#[cfg(unix)]
mod files;
mod machines;
mod queries;
mod stalled;
mod watches;
#[cfg(unix)]
mod writes;

/// The budget of tokio's cooperative scheduling: the number of operations after which a task must yield.
const TASK_BUDGET: usize = 128;
/// The length of a large command, which is just below the default limit.
const LARGE_COMMAND_BYTES: usize = 1_000_000;
