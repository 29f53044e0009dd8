//! [`RefusalLog`]: rate-limited logging of refused connections.

use std::collections::HashMap;
use std::fmt::Display;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use tracing::{debug, warn};

use super::Refusal;
use crate::util::text::one_line;

/// The refusals that were logged in the last minute. Clones share the history.
///
/// A refused peer or client retries many times a second, so each reason is logged once a minute for each IP address.
#[derive(Debug, Clone, Default)]
pub(crate) struct RefusalLog(Arc<Mutex<HashMap<(IpAddr, String), Instant>>>);

impl RefusalLog {
    const WINDOW: Duration = Duration::from_secs(60);
    /// The most log lines in one window.
    const MAX_LINES: usize = 30;
    /// The length at which a reason is truncated, because it can quote the other end.
    const MAX_CHARS: usize = 400;

    /// Logs the refusal of a handshake. Peers that have yet to learn of a membership change are not at fault, and the peer itself
    /// reports it if its address is wrong or it was removed.
    pub(crate) fn log_handshake(&self, from: IpAddr, refusal: &Refusal) {
        match refusal {
            Refusal::OtherNode { .. } | Refusal::Removed(_) => {
                debug!(%from, reason = %refusal, "a connection is refused");
            }
            _ => self.log(from, refusal),
        }
    }

    pub(crate) fn log(&self, from: IpAddr, reason: &impl Display) {
        // A panic cannot leave the map inconsistent.
        let mut logged = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        logged.retain(|_, at| at.elapsed() < Self::WINDOW);
        let line = (
            from,
            one_line(reason).chars().take(Self::MAX_CHARS).collect(),
        );
        if logged.len() < Self::MAX_LINES && !logged.contains_key(&line) {
            warn!(%from, reason = %line.1, "a connection is refused");
            logged.insert(line, Instant::now());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_limited_in_number_and_length() {
        let refusals = RefusalLog::default();
        for number in 0..100 {
            refusals.log([127, 0, 0, 1].into(), &format!("{number:<5000}"));
        }
        let logged = refusals.0.lock().unwrap();
        assert_eq!(logged.len(), RefusalLog::MAX_LINES);
        assert!(logged.keys().all(|it| it.1.len() == RefusalLog::MAX_CHARS));
    }
}
