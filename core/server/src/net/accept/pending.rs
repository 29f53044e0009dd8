//! [`PendingHandshakes`]: limits the connections whose handshake is not complete.
//!
//! Before the handshake, a member cannot be told from a stranger. So at the limit, a stalled connection is evicted in favor
//! of a new one. An eviction starts an overload period with short timeouts, so that the listen backlog drains quickly.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::{JoinHandle, yield_now};
use tokio::time::{Instant, timeout};
use tracing::{debug, warn};

use crate::util::tasks::Task;

const MAX_PENDING: usize = 64;
/// The time after which a handshake counts as stalled.
pub(super) const STALL_TIMEOUT: Duration = Duration::from_millis(500);
/// The length of an overload period. Evictions do not extend the period, so clients with high latency get their turn.
const OVERLOAD_PERIOD: Duration = Duration::from_secs(1);
/// The timeout for the first byte during overload.
const OVERLOAD_FIRST_BYTE_TIMEOUT: Duration = Duration::from_millis(5);
/// The timeout for the whole handshake during overload.
const OVERLOAD_HANDSHAKE_TIMEOUT: Duration = Duration::from_millis(100);
/// The shortest time between two warnings.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// Counts a connection against a limit until the permit is dropped.
#[derive(Debug)]
pub struct ConnectionPermit(pub(super) Arc<OwnedSemaphorePermit>);

/// Serves a connection until it ends.
pub(crate) type Serve =
    Arc<dyn Fn(TcpStream, ConnectionPermit) -> Task<io::Result<()>> + Send + Sync>;

/// The connections of one listener that are still in their handshake.
pub(super) struct PendingHandshakes {
    free: Arc<Semaphore>,
    pending: Vec<Pending>,
    /// Without this timeout, a connection is served at once, as if it had sent a byte.
    first_byte_timeout: Option<Duration>,
    overloaded_until: Instant,
    /// No warning is logged before this time.
    quiet_until: Instant,
}

struct Pending {
    since: Instant,
    has_first_byte: Arc<AtomicBool>,
    /// Dangles once the handshake is complete or the connection is closed.
    permit: Weak<OwnedSemaphorePermit>,
    task: JoinHandle<()>,
}

impl PendingHandshakes {
    pub(super) fn new(first_byte_timeout: Option<Duration>) -> Self {
        Self {
            free: Arc::new(Semaphore::new(MAX_PENDING)),
            pending: Vec::new(),
            first_byte_timeout,
            overloaded_until: Instant::now(),
            quiet_until: Instant::now(),
        }
    }

    /// Waits for a permit, then spawns the task that serves the connection.
    pub(super) async fn spawn(&mut self, stream: TcpStream, serve: Serve) {
        let acquired = ConnectionPermit(Arc::new(self.acquire().await));
        let permit = Arc::downgrade(&acquired.0);
        let has_first_byte = Arc::new(AtomicBool::new(false));
        let first_byte_flag = has_first_byte.clone();
        let first_byte_timeout = self.first_byte_timeout;
        let connection = async move {
            if let Some(limit) = first_byte_timeout {
                timeout(limit, stream.peek(&mut [0])).await??;
            }
            first_byte_flag.store(true, Ordering::Relaxed);
            serve(stream, acquired).await
        };
        let task = tokio::spawn(async move {
            if let Err(error) = connection.await {
                debug!(%error, "a connection has ended");
            }
        });
        self.pending.retain(|it| it.permit.strong_count() > 0);
        self.pending.push(Pending {
            since: Instant::now(),
            has_first_byte,
            permit,
            task,
        });
    }

    async fn acquire(&mut self) -> OwnedSemaphorePermit {
        loop {
            if self.free.available_permits() == 0 {
                // If this thread was delayed, the connections must first see the bytes that have arrived meanwhile.
                let now = Instant::now();
                yield_now().await;
                self.evict_stalled(now);
            }
            if let Ok(permit) = timeout(
                OVERLOAD_FIRST_BYTE_TIMEOUT,
                self.free.clone().acquire_owned(),
            )
            .await
            {
                return permit.expect("the semaphore is never closed");
            }
        }
    }

    /// Closes the connection that is furthest past its deadline, if any is.
    fn evict_stalled(&mut self, now: Instant) {
        let is_overloaded = now < self.overloaded_until;
        let deadline = |pending: &Pending| match (
            is_overloaded,
            pending.has_first_byte.load(Ordering::Relaxed),
        ) {
            (false, _) => pending.since + STALL_TIMEOUT,
            (true, false) => pending.since + OVERLOAD_FIRST_BYTE_TIMEOUT,
            (true, true) => pending.since + OVERLOAD_HANDSHAKE_TIMEOUT,
        };
        let pending = self
            .pending
            .iter()
            .filter(|it| it.permit.strong_count() > 0);
        let overdue = pending.filter(|it| deadline(it) <= now);
        let Some(stalled) = overdue.min_by_key(|it| deadline(it)) else {
            return;
        };
        stalled.task.abort();
        if !is_overloaded {
            self.overloaded_until = now + OVERLOAD_PERIOD;
        }
        if now >= self.quiet_until {
            self.quiet_until = now + WARNING_INTERVAL;
            warn!(
                "closing many connections that do not complete the handshake: restrict this port with a firewall"
            );
        }
    }
}
