//! [`WatchPace`]: lets a watch run at once in a quiet service, and coalesces changes under load.

use std::time::Duration;

use tokio::time::{Instant, sleep_until};

/// A token bucket for the evaluations of one watch.
#[derive(Debug)]
pub(crate) struct WatchPace {
    /// When the bucket is full again.
    full_at: Instant,
}

impl WatchPace {
    /// Under load, a watch runs this often.
    const INTERVAL: Duration = Duration::from_millis(10);
    /// After a quiet period, a watch runs this many times without a delay.
    const BURST: u32 = 8;

    pub(crate) fn new() -> Self {
        Self {
            full_at: Instant::now(),
        }
    }

    /// Waits until the watch may run again.
    pub(crate) async fn ready(&self) {
        if let Some(at) = self.next_at(Instant::now()) {
            sleep_until(at).await;
        }
    }

    /// Records a run.
    pub(crate) fn spend(&mut self, now: impl Into<Instant>) {
        self.full_at = self.full_at.max(now.into()) + Self::INTERVAL;
    }

    fn next_at(&self, now: Instant) -> Option<Instant> {
        let at = self.full_at.checked_sub(Self::INTERVAL * (Self::BURST - 1));
        at.filter(|it| *it > now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_burst_is_delayed() {
        let (mut pace, mut now) = (WatchPace::new(), Instant::now());
        let mut delay_after = |pause_ms| {
            let changed = now + Duration::from_millis(pause_ms);
            now = pace.next_at(changed).unwrap_or(changed);
            pace.spend(now);
            (now - changed).as_millis()
        };
        assert_eq!([10; 20].map(&mut delay_after), [0; 20]);
        let burst = [1_000, 0, 0, 0, 0, 0, 0, 0, 0, 0, 4, 10].map(delay_after);
        assert_eq!(burst, [0, 0, 0, 0, 0, 0, 0, 0, 10, 10, 6, 0]);
    }
}
