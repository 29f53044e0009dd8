//! [`Service::run_as_leader`]: runs a task on one node at a time, under a lease.

use std::future::poll_fn;
use std::ops::RangeInclusive;
use std::pin::pin;
use std::task::Poll;
use std::time::{Duration, Instant};

use raftbare_service::StateMachine;
use tokio::sync::watch;
use tokio::time::timeout_at;
use tracing::info;

use super::Service;
use crate::Error;
use crate::cluster::quorum::Leadership;

/// The shortest lease still covers several renewals.
const LEASES: RangeInclusive<Duration> = Duration::from_millis(500)..=Duration::from_secs(3_600);

impl<M: StateMachine + Send> Service<M> {
    /// Runs a task on one node at a time: on the leader, while it holds a lease. Call this on every node, **with the same
    /// `lease`**.
    ///
    /// Whenever this node gains the lease, this calls `task` with the term, and polls the future. The future is dropped when
    /// the node stops leading, and at the latest `lease` after the start of the last linearizable read that a quorum has
    /// confirmed. The node starts up to ten such reads per second. A new leader waits for 9/8 of `lease` after its first
    /// commit, also after a leadership transfer.
    ///
    /// Returns the output of the first future that completes on this node. That does not end the calls on other nodes. Fails
    /// with [`Error::Stopped`] when the node stops, and with [`Error::Invalid`] unless `lease` is between 500 ms and an hour.
    ///
    /// # Limits
    ///
    /// - The rates of the nodes' clocks must differ by less than 12.5 %.
    /// - Tasks can overlap if a process or machine is paused, or if the future blocks its thread. Tasks that the future has
    ///   spawned, and requests that it has sent, are not cancelled.
    /// - Only fencing is safe then: pass the term to the resource, which must refuse terms below the highest that it has seen.
    /// - Terms can repeat or decrease after [`restore`](crate::restore) and [`recover`](crate::recover).
    #[doc(alias("leader_election", "lease", "singleton", "fencing_token"))]
    pub async fn run_as_leader<F: Future>(
        &self,
        lease: Duration,
        mut task: impl FnMut(u64) -> F,
    ) -> Result<F::Output, Error> {
        if !LEASES.contains(&lease) {
            return Err(Error::Invalid(format!(
                "a lease of {lease:?} is out of range: choose one between 500 ms and an hour"
            )));
        }
        let mut lease = Lease {
            length: lease,
            leadership: self.handle.quorum.leadership.subscribe(),
        };
        let run = async {
            loop {
                let term = lease.acquire().await;
                info!(term, "starting the leader's task");
                if let Some(output) = lease.run(term, task(term)).await {
                    return output;
                }
                info!(term, "cancelled the leader's task: its lease has ended");
            }
        };
        tokio::select! {
            biased;
            stop = self.stopped() => Err(Error::Stopped(stop)),
            output = run => Ok(output),
        }
    }
}

/// The sender of `leadership` must outlive the lease.
#[derive(Clone)]
struct Lease {
    length: Duration,
    leadership: watch::Receiver<Option<Leadership>>,
}

impl Lease {
    /// Returns the term and the expiry, if this node holds the lease at `now`.
    fn held_at(&self, now: Instant) -> Option<(u64, Instant)> {
        let leadership = (*self.leadership.borrow())?;
        // The leases of earlier leaders have expired by then, even on a slower clock.
        let start = leadership.since + self.length * 9 / 8;
        let expiry = leadership.confirmed + self.length;
        (start..expiry)
            .contains(&now)
            .then_some((leadership.term, expiry))
    }

    /// Returns the expiry, if this node still holds the lease of `term`.
    fn expiry(&self, term: u64) -> Option<Instant> {
        let (held, expiry) = self.held_at(Instant::now())?;
        (held == term).then_some(expiry)
    }

    /// Waits until this node holds the lease, and returns the term. Each renewal wakes this, so it needs no timer.
    async fn acquire(&mut self) -> u64 {
        loop {
            if let Some((term, _)) = self.held_at(Instant::now()) {
                return term;
            }
            let _ = self.leadership.changed().await;
        }
    }

    async fn until_lost(mut self, term: u64) {
        while let Some(expiry) = self.expiry(term) {
            let _ = timeout_at(expiry.into(), self.leadership.changed()).await;
        }
    }

    /// Polls `task` until it completes, or the lease of `term` ends.
    async fn run<F: Future>(&self, term: u64, task: F) -> Option<F::Output> {
        let (mut task, mut lost) = (pin!(task), pin!(self.clone().until_lost(term)));
        poll_fn(|context| {
            // A timer fires late on a busy runtime, so each poll also reads the clock.
            if lost.as_mut().poll(context).is_ready() || self.expiry(term).is_none() {
                return Poll::Ready(None);
            }
            task.as_mut().poll(context).map(Some)
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;
    use std::task::{Context, Waker};

    use raftbare_kit::wait::TIMEOUT;
    use tokio::time::timeout;

    use super::*;

    /// Returns a lease of term 7 that was confirmed just now, two lengths after the term began.
    fn confirmed_now(length_ms: u64) -> (watch::Sender<Option<Leadership>>, Lease) {
        let (length, confirmed) = (Duration::from_millis(length_ms), Instant::now());
        let (sender, leadership) = watch::channel(Some(Leadership {
            term: 7,
            since: confirmed.checked_sub(2 * length).unwrap(),
            confirmed,
        }));
        (sender, Lease { length, leadership })
    }

    #[test]
    fn a_lease_begins_after_the_margin_and_ends_one_length_after_its_confirmation() {
        let (sender, lease) = confirmed_now(800);
        let since = sender.borrow().unwrap().since;
        let is_held = |ms| lease.held_at(since + Duration::from_millis(ms)).is_some();
        assert_eq!(
            [899, 900, 2_399, 2_400].map(is_held),
            [false, true, true, false]
        );
        assert_eq!(lease.expiry(6), None);
    }

    #[tokio::test]
    async fn a_lease_expires_although_the_node_hangs() {
        let (_sender, lease) = confirmed_now(50);
        let run = tokio::spawn(async move { lease.run(7, pending::<()>()).await });
        assert_eq!(timeout(TIMEOUT, run).await.unwrap().unwrap(), None);
    }

    #[tokio::test]
    async fn a_task_ends_at_the_expiry_although_no_timer_has_fired() {
        let (_sender, lease) = confirmed_now(50);
        let mut run = pin!(lease.run(7, pending::<()>()));
        let mut poll = || run.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        if poll().is_pending() {
            std::thread::sleep(lease.length);
            assert_eq!(poll(), Poll::Ready(None));
        }
    }
}
