//! Prometheus metrics, and recordings for the visualizer.
//!
//! May import `inbox` and the modules before it in `lib.rs`.

pub(crate) mod gauges;
pub(crate) mod metrics;
pub(crate) mod recorder;
pub(crate) mod watch_feed;
