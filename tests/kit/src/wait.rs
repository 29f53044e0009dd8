//! Waits for conditions. A test that sleeps for a fixed time is too slow on one machine, and fails on another.

use std::thread;
use std::time::{Duration, Instant};

/// The time after which a condition is taken never to hold. A passing test does not wait that long, so it is generous.
pub const TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Waits until `holds` returns true. `what` completes "timed out waiting until".
pub async fn until(what: &str, mut holds: impl FnMut() -> bool) {
    until_some(what, async || holds().then_some(())).await;
}

/// Waits until `poll` returns a value, and returns that value.
pub async fn until_some<T>(what: &str, mut poll: impl AsyncFnMut() -> Option<T>) -> T {
    let start = Instant::now();
    loop {
        if let Some(value) = poll().await {
            return value;
        }
        assert!(start.elapsed() < TIMEOUT, "timed out waiting until {what}");
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// As [`until_some`], but a timeout shows the last error, which describes the state that `poll` found.
pub async fn until_ok<T>(what: &str, mut poll: impl AsyncFnMut() -> Result<T, String>) -> T {
    let start = Instant::now();
    loop {
        match poll().await {
            Ok(value) => return value,
            Err(found) => assert!(
                start.elapsed() < TIMEOUT,
                "timed out waiting until {what}: {found}"
            ),
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// As [`until_some`], for tests without an async runtime.
#[track_caller]
pub fn blocking<T>(what: &str, mut poll: impl FnMut() -> Option<T>) -> T {
    let start = Instant::now();
    loop {
        if let Some(value) = poll() {
            return value;
        }
        assert!(start.elapsed() < TIMEOUT, "timed out waiting until {what}");
        thread::sleep(POLL_INTERVAL);
    }
}
