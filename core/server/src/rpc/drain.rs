//! [`Drain`]: the first phase of a graceful shutdown, in which the node serves only its open HTTP connections.
//!
//! Other clients have sessions, and retry at another node by themselves.

#![cfg_attr(
    not(feature = "http"),
    allow(dead_code, reason = "only the JSON API takes guards")
)]

use tokio::sync::watch;
use tokio::time::Instant;

/// The time at which the drain has begun, if it has. Clones refer to the same drain.
#[derive(Debug, Clone, Default)]
pub(crate) struct Drain {
    begun_at: watch::Sender<Option<Instant>>,
}

/// Delays the shutdown until it is dropped, as does each clone. Its holder must limit that delay.
#[derive(Debug, Clone)]
pub(crate) struct DrainGuard {
    begun_at: watch::Receiver<Option<Instant>>,
}

impl Drain {
    pub(crate) fn guard(&self) -> DrainGuard {
        DrainGuard {
            begun_at: self.begun_at.subscribe(),
        }
    }

    pub(crate) fn begin(&self) {
        self.begun_at
            .send_modify(|begun| _ = begun.get_or_insert_with(Instant::now));
    }

    pub(crate) fn has_begun(&self) -> bool {
        self.begun_at.borrow().is_some()
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.begun_at.is_closed() && self.has_begun()
    }
}

impl DrainGuard {
    /// Waits until the drain has begun, and returns when that was.
    pub(crate) async fn begun(mut self) -> Instant {
        let begun = self.begun_at.wait_for(Option::is_some).await;
        begun
            .ok()
            .and_then(|begun| *begun)
            .unwrap_or_else(Instant::now)
    }
}
