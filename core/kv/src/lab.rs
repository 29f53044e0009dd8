//! Tools that run a cluster on one machine, to watch, break, check and measure it. No production node needs them.
//!
//! | Module | Purpose |
//! |---|---|
//! | `ports`, `processes` | the addresses of the nodes, and the nodes as child processes |
//! | `probe` | reads the status and the metrics of a node over HTTP |
//! | `cluster`, `table` | `cluster`: three nodes and a live status table |
//! | `status` | `status` without arguments: the nodes of `cluster` |
//! | `directory` | the default data directory of `cluster` |
//! | `watch` | the web server behind `cluster --watch` |
//! | `watched` | `watch`: the same page for any other service |
//! | `check` | `check`: verifies recordings against the rules of the Raft paper |
//! | `bench`, `growth` | `bench`: throughput and latency, and how they change as the data grow |
//!
//! May import `v1`, `pairs` and `util`. It starts servers as processes, and never imports `server`.

pub(crate) mod bench;
pub(crate) mod check;
pub(crate) mod cluster;
pub(crate) mod directory;
pub(crate) mod growth;
pub(crate) mod ports;
mod probe;
mod processes;
pub(crate) mod status;
mod table;
pub(crate) mod watch;
pub(crate) mod watched;
