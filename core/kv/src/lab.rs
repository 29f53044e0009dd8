//! Tools that run a cluster on one machine, to watch, break, check and measure it. No production node needs them.
//!
//! | Module | Purpose |
//! |---|---|
//! | `processes`, `wires` | the nodes as child processes, and proxies that can partition them |
//! | `cluster`, `table` | `cluster`: three nodes and a live status table |
//! | `directory` | the default data directory of `cluster` |
//! | `watch` | the web server behind `cluster --watch` |
//! | `watched` | `watch`: the same page for any other service |
//! | `check` | `check`: verifies recordings against the rules of the Raft paper |
//! | `bench`, `growth` | `bench`: throughput and latency, and how they change as the data grow |
//!
//! May import `v1`, `client`, `protocol`, `pairs` and `util`. It starts servers as processes, and never imports `server`.

pub(crate) mod bench;
pub(crate) mod check;
pub(crate) mod cluster;
pub(crate) mod directory;
pub(crate) mod growth;
pub(crate) mod processes;
mod table;
pub(crate) mod watch;
pub(crate) mod watched;
pub(crate) mod wires;
