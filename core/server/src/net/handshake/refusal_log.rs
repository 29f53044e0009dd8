//! [`RefusalLog`]: logs why connections are refused.

use std::collections::HashMap;
use std::fmt::Display;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use tracing::warn;

/// The refusals that were logged in the last minute. A clone stands for the same ones.
///
/// A program that is refused tries again many times a second, so each reason is logged once a minute for its machine.
#[derive(Debug, Clone, Default)]
pub(crate) struct RefusalLog(Arc<Mutex<HashMap<(IpAddr, String), Instant>>>);

impl RefusalLog {
    const PAUSE: Duration = Duration::from_secs(60);
    /// Most lines in a minute.
    const LINES: usize = 30;
    /// Most characters of a reason, which can quote the other end.
    const CHARS: usize = 400;

    pub(crate) fn log(&self, from: IpAddr, reason: &impl Display) {
        // The values are whole at every moment, even if a thread has panicked.
        let mut logged = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        logged.retain(|_, at| at.elapsed() < Self::PAUSE);
        let line = (from, reason.to_string().chars().take(Self::CHARS).collect());
        if logged.len() < Self::LINES && !logged.contains_key(&line) {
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
        assert_eq!(logged.len(), RefusalLog::LINES);
        assert!(logged.keys().all(|it| it.1.len() == RefusalLog::CHARS));
    }
}
