//! [`Greetings`]: the connections that have not said yet who is there.
//!
//! Before its greeting, a member looks like a stranger. So when all places are taken, stalled connections give way to new
//! ones. Once one has stalled, the others get little time for a while, so that the listen queue drains quickly.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::{JoinHandle, yield_now};
use tokio::time::{Instant, timeout};
use tracing::{debug, warn};

use crate::net::stream::PATIENCE;
use crate::util::tasks::Task;

const PERMITS: usize = 64;
/// Time after which a greeting counts as stalled.
const STALLED: Duration = Duration::from_millis(500);
/// Duration of the hurry after a stalled greeting. The hurry does not renew itself, so distant clients get their turn.
const HURRY: Duration = Duration::from_secs(1);
/// Time for the first byte, in a hurry.
const FIRST_BYTE: Duration = Duration::from_millis(5);
/// Time for the whole greeting, in a hurry.
const GREETING: Duration = Duration::from_millis(100);
/// Time between two warnings.
const QUIET: Duration = Duration::from_secs(60);

/// The place of a connection. It is free again when this is dropped.
#[derive(Debug)]
pub struct ConnectionPermit(pub(super) Arc<OwnedSemaphorePermit>);

/// Serves a connection until it ends.
pub(super) type Serve =
    Arc<dyn Fn(TcpStream, ConnectionPermit) -> Task<io::Result<()>> + Send + Sync>;

pub(super) struct Greetings {
    free: Arc<Semaphore>,
    pending: Vec<Pending>,
    hurry_until: Instant,
    quiet_until: Instant,
}

struct Pending {
    since: Instant,
    has_spoken: Arc<AtomicBool>,
    place: Weak<OwnedSemaphorePermit>,
    task: JoinHandle<()>,
}

impl Greetings {
    pub(super) fn new() -> Self {
        Self {
            free: Arc::new(Semaphore::new(PERMITS)),
            pending: Vec::new(),
            hurry_until: Instant::now(),
            quiet_until: Instant::now(),
        }
    }

    /// Finds a place for a connection, and starts its task.
    pub(super) async fn begin(&mut self, stream: TcpStream, serve: Serve) {
        let taken = ConnectionPermit(Arc::new(self.take().await));
        let place = Arc::downgrade(&taken.0);
        let has_spoken = Arc::new(AtomicBool::new(false));
        let speaks = has_spoken.clone();
        let connection = async move {
            timeout(PATIENCE, stream.peek(&mut [0])).await??;
            speaks.store(true, Ordering::Relaxed);
            serve(stream, taken).await
        };
        let task = tokio::spawn(async move {
            if let Err(error) = connection.await {
                debug!(%error, "a connection has ended");
            }
        });
        self.pending.retain(|it| it.place.strong_count() > 0);
        self.pending.push(Pending {
            since: Instant::now(),
            has_spoken,
            place,
            task,
        });
    }

    async fn take(&mut self) -> OwnedSemaphorePermit {
        loop {
            if self.free.available_permits() == 0 {
                // If this thread was held up, the connections must first see the bytes that have arrived meanwhile.
                let now = Instant::now();
                yield_now().await;
                self.close_stalled(now);
            }
            if let Ok(permit) = timeout(FIRST_BYTE, self.free.clone().acquire_owned()).await {
                return permit.expect("the semaphore is never closed");
            }
        }
    }

    /// Closes the connection that is most overdue, if there is one.
    fn close_stalled(&mut self, now: Instant) {
        let is_hurry = now < self.hurry_until;
        let deadline = |it: &Pending| match (is_hurry, it.has_spoken.load(Ordering::Relaxed)) {
            (false, _) => it.since + STALLED,
            (true, false) => it.since + FIRST_BYTE,
            (true, true) => it.since + GREETING,
        };
        let pending = self.pending.iter().filter(|it| it.place.strong_count() > 0);
        let overdue = pending.filter(|it| deadline(it) <= now);
        let Some(stalled) = overdue.min_by_key(|it| deadline(it)) else {
            return;
        };
        stalled.task.abort();
        if !is_hurry {
            self.hurry_until = now + HURRY;
        }
        if now >= self.quiet_until {
            self.quiet_until = now + QUIET;
            warn!(
                "many connections send no greeting, and are closed: let a firewall keep strangers from this port"
            );
        }
    }
}
