//! [`Resumable`]: keeps a request running when its caller is cancelled, as by `select!` with a tick.

use std::pin::Pin;
use std::sync::Mutex;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::time::Instant;

use super::lock::lock;

/// After a longer pause, the pause itself may have caused a timeout of the request.
const MAX_PAUSE: Duration = Duration::from_secs(1);

/// The request borrows nothing. Otherwise, an unused watch would borrow its service until the end of its scope.
type Request<T, E> = Pin<Box<dyn Future<Output = Result<T, E>> + Send>>;

/// The request of a cancelled call, with the time of the cancellation. The mutex makes this type `Sync`.
pub(crate) struct Resumable<T, E>(Mutex<Option<(Request<T, E>, Instant)>>);

impl<T, E> Resumable<T, E> {
    pub(crate) fn new() -> Self {
        Self(Mutex::new(None))
    }

    pub(crate) fn is_pending(&self) -> bool {
        lock(&self.0).is_some()
    }

    /// Continues the pending request. Starts a new one if there is none, or if it fails after a long pause.
    pub(crate) async fn run<F>(&mut self, start: impl FnOnce() -> F) -> Result<T, E>
    where
        F: Future<Output = Result<T, E>> + Send + 'static,
    {
        let pending = lock(&self.0).take();
        if let Some((request, cancelled)) = pending {
            let was_paused = cancelled.elapsed() > MAX_PAUSE;
            let result = Running(self, Some(request)).await;
            if result.is_ok() || !was_paused {
                return result;
            }
        }
        Running(self, Some(Box::pin(start()))).await
    }
}

/// Hands an unfinished request back when it is dropped.
struct Running<'a, T, E>(&'a Resumable<T, E>, Option<Request<T, E>>);

impl<T, E> Future for Running<'_, T, E> {
    type Output = Result<T, E>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        // Taken out, so that a request that panics is not resumed.
        let mut request = self.1.take().expect("the request has not finished");
        let poll = request.as_mut().poll(context);
        self.1 = poll.is_pending().then_some(request);
        poll
    }
}

impl<T, E> Drop for Running<'_, T, E> {
    fn drop(&mut self) {
        *lock(&self.0.0) = self.1.take().map(|it| (it, Instant::now()));
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use tokio::task::yield_now;

    use super::*;

    #[tokio::test]
    async fn a_cancelled_request_continues_but_its_old_failure_is_not_reported() {
        let slow = |result: Result<u8, ()>| yield_now().map(move |()| result);
        let (old, recent) = (
            Instant::now() - MAX_PAUSE * 2,
            Instant::now() + MAX_PAUSE * 1_000,
        );
        for (first, cancelled, expected) in [
            (Ok(1), recent, Ok(1)),
            (Ok(1), old, Ok(1)),
            (Err(()), recent, Err(())),
            (Err(()), old, Ok(2)),
        ] {
            let mut resumable = Resumable::new();
            assert_eq!(resumable.run(|| slow(first)).now_or_never(), None);
            lock(&resumable.0).as_mut().unwrap().1 = cancelled;
            assert_eq!(resumable.run(|| slow(Ok(2))).await, expected);
            assert!(!resumable.is_pending());
        }
    }
}
