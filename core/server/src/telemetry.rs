//! Probes, Prometheus metrics, the log format, and recordings for the visualizer.
//!
//! May import `inbox` and the modules before it in `lib.rs`.

pub(crate) mod gauges;
#[cfg(feature = "http")]
pub(crate) mod http;
#[cfg(feature = "log")]
pub(crate) mod log;
pub(crate) mod metrics;
pub(crate) mod monitor;
pub(crate) mod recorder;
pub(crate) mod watch_feed;
pub(crate) mod watchdog;
