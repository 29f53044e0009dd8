//! [`ClientLimit`], and the process's limit on open files from which it derives.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use tokio::sync::{Notify, Semaphore};
use tracing::warn;

use super::ConnectionPermit;
use super::loans::{Loan, Loans};
use super::pending::STALL_TIMEOUT;
use crate::util::lock::lock;

/// File descriptors that clients may not use. They are kept for the store, peers and pending handshakes.
const RESERVED_FILES: u64 = 250;
/// The number of clients that are allowed however low the limit on open files is.
const FEWEST_CLIENTS: u64 = 16;
/// The usual soft limit on Linux. A library must not go higher on its own, because other code in the process may use
/// `select`, which cannot handle more descriptors.
const USUAL_FILES: u64 = 1024;
/// `OPEN_MAX` of macOS, whose hard limit is unlimited, but which can refuse a soft limit above this value.
const MACOS_FILES: u64 = 10_240;
/// The limit that is assumed where the operating system has none.
const UNLIMITED_FILES: u64 = 10_000;
/// How long a refusal is reported, so that a scrape of the metrics finds it.
const REFUSAL_MEMORY: Duration = Duration::from_secs(60);

/// Limits the number of client connections. Clones share the limit.
#[derive(Debug, Clone)]
pub(crate) struct ClientLimit {
    free: Arc<Semaphore>,
    loans: Loans,
    last_refusal: Arc<Mutex<Option<Instant>>>,
}

impl ClientLimit {
    /// Derives the limit from the process's soft limit on open files, which it first raises to 1,024 if it is lower, as on
    /// macOS. At least 16 clients are allowed.
    #[must_use]
    pub(crate) fn new() -> Self {
        let files = file_limit();
        let clients = files.saturating_sub(RESERVED_FILES).max(FEWEST_CLIENTS);
        if files < USUAL_FILES {
            warn!(
                "the hard limit of {files} open files allows only {clients} client connections: raise it with \
                 `ulimit -n`, or with LimitNOFILE in a systemd unit"
            );
        }
        let clients = usize::try_from(clients).unwrap_or(usize::MAX);
        let free = Arc::new(Semaphore::new(clients.min(Semaphore::MAX_PERMITS)));
        Self {
            free,
            loans: Loans::default(),
            last_refusal: Arc::default(),
        }
    }

    /// Returns a permit for one more client, or `None` at the limit.
    #[must_use]
    pub(crate) fn take(&self) -> Option<ConnectionPermit> {
        self.take_or_recall(Duration::ZERO)
    }

    /// Like [`take`](Self::take), but spares a connection that has just opened. In a burst of HTTP clients, its request is on its
    /// way, and would get a reset in place of a refusal.
    #[cfg_attr(
        not(feature = "http"),
        allow(dead_code, reason = "other clients begin with a handshake")
    )]
    pub(crate) fn take_for_http(&self) -> Option<ConnectionPermit> {
        self.take_or_recall(STALL_TIMEOUT)
    }

    fn take_or_recall(&self, min_age: Duration) -> Option<ConnectionPermit> {
        let permit = self
            .take_free()
            .or_else(|| self.loans.recall_oldest(min_age));
        if permit.is_none() {
            *lock(&self.last_refusal) = Some(Instant::now());
        }
        permit
    }

    /// Lends a free permit to a connection that may never send a request. That connection must close when it is `recalled`.
    #[cfg_attr(
        not(feature = "http"),
        allow(dead_code, reason = "other clients begin with a handshake")
    )]
    pub(crate) fn lend(&self, recalled: Arc<Notify>) -> Option<Loan> {
        Some(self.loans.lend(self.take_free()?, recalled))
    }

    fn take_free(&self) -> Option<ConnectionPermit> {
        let permit = self.free.clone().try_acquire_owned().ok()?;
        Some(ConnectionPermit(Arc::new(permit)))
    }

    /// Returns whether a client was turned away in the minute before `now`.
    pub(crate) fn has_refused(&self, now: Instant) -> bool {
        lock(&self.last_refusal).is_some_and(|at| now < at + REFUSAL_MEMORY)
    }
}

impl Default for ClientLimit {
    fn default() -> Self {
        Self::new()
    }
}

/// Returns the process's soft limit on open files, after raising it to 1,024 if it is lower.
pub(crate) fn file_limit() -> u64 {
    raise_soft_limit(USUAL_FILES).unwrap_or(UNLIMITED_FILES)
}

/// Raises the soft limit on open files to the hard limit, which is often much higher. Only a `main` should do that.
pub fn raise_file_limit() {
    raise_soft_limit(MACOS_FILES);
    raise_soft_limit(u64::MAX);
}

/// Raises the soft limit on open files to `wanted`, or as far as the hard limit allows. Returns the soft limit, if there
/// is one.
#[cfg(unix)]
fn raise_soft_limit(wanted: u64) -> Option<u64> {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let wanted = wanted.min(maximum.unwrap_or(u64::MAX));
    let raised = Rlimit {
        current: Some(wanted),
        maximum,
    };
    if current? < wanted && setrlimit(Resource::Nofile, raised).is_ok() {
        return Some(wanted);
    }
    current
}

#[cfg(not(unix))]
fn raise_soft_limit(_wanted: u64) -> Option<u64> {
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_is_reported_for_a_minute() {
        let free = Arc::new(Semaphore::new(1));
        let limit = ClientLimit {
            free,
            loans: Loans::default(),
            last_refusal: Arc::default(),
        };
        let start = Instant::now();
        let _permit = limit.take().unwrap();
        assert!(!limit.has_refused(start));
        assert!(limit.take().is_none());
        assert!(limit.has_refused(start + REFUSAL_MEMORY / 2));
        assert!(!limit.has_refused(Instant::now() + REFUSAL_MEMORY));
    }
}
