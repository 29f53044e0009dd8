//! [`ReleaseWait`]: lets a start wait for the lock and the ports of its predecessor.
//!
//! A node that is dropped, or whose start is cancelled, closes them on its own threads a moment later. The wait only delays an
//! error: the operating system still decides who has a lock or a port.

use std::error::Error as _;
use std::io::{self, ErrorKind};
use std::thread;
use std::time::{Duration, Instant};

use tokio::sync::oneshot;

use super::{Stop, StopKind};

const LIMIT: Duration = Duration::from_secs(2);
const INTERVAL: Duration = Duration::from_millis(50);

/// The retries for one lock or port. Their time limit begins at the first failure.
#[derive(Default)]
pub(crate) struct ReleaseWait {
    since: Option<Instant>,
}

impl ReleaseWait {
    /// Pauses before a retry if `stop` is about a lock. Returns `stop` if it is not, or if the time is up.
    pub(crate) async fn for_lock(&mut self, stop: Stop) -> Result<(), Stop> {
        match stop.kind() {
            StopKind::Locked => self.pause(stop).await,
            _ => Err(stop),
        }
    }

    async fn pause(&mut self, stop: Stop) -> Result<(), Stop> {
        if self.since.get_or_insert_with(Instant::now).elapsed() >= LIMIT {
            return Err(stop);
        }
        // The caller of `start` may have no tokio timer, or a paused one.
        let (wake, woken) = oneshot::channel();
        let _ = thread::Builder::new().spawn(move || {
            thread::sleep(INTERVAL);
            wake.send(())
        });
        woken.await.map_err(|_| stop)
    }
}

/// Repeats `bind` while its port is in use, up to the time limit.
pub(crate) async fn bind_when_free<T, F: Future<Output = Result<T, Stop>>>(
    bind: impl Fn() -> F,
) -> Result<T, Stop> {
    let mut wait = ReleaseWait::default();
    loop {
        match bind().await {
            Err(stop) if is_port_in_use(&stop) => wait.pause(stop).await?,
            result => return result,
        }
    }
}

fn is_port_in_use(stop: &Stop) -> bool {
    let error = stop.source().and_then(|it| it.downcast_ref::<io::Error>());
    error.is_some_and(|it| it.kind() == ErrorKind::AddrInUse)
}
