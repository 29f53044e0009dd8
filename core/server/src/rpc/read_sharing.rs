//! [`ReadSharing`]: the cache and the throttles that all reading clients share, so that reads cost the writes little.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use crate::protocol::Response;
use crate::protocol::format::Format;
use crate::rpc::recent_results::RecentResults;
use crate::util::lock::lock;

#[derive(Debug)]
pub(crate) struct ReadSharing {
    /// The budget for queries. It is separate, so that reads of a large state cannot use it up.
    pub(crate) queries: Budget,
    /// The budget for reads of the whole state.
    pub(crate) states: Budget,
    pub(super) results: RecentResults,
    /// The most recently encoded state, for each [`Format`].
    encoded: [Mutex<Option<Encoded>>; 2],
}

#[derive(Debug)]
struct Encoded {
    index: u64,
    at: Instant,
    bytes: Result<Arc<Vec<u8>>, String>,
}

impl ReadSharing {
    /// How long a failure to encode the state, such as an excessive size, stays cached.
    const FAILURE_TTL: Duration = Duration::from_secs(2);

    pub(crate) fn new(percent: u32) -> Self {
        Self {
            queries: Budget::new(percent, 2_000.0),
            // This threshold is lower, because unthrottled reads of a large state would keep the write rate from reaching a
            // higher one.
            states: Budget::new(percent, 100.0),
            results: RecentResults::default(),
            encoded: Default::default(),
        }
    }

    /// Returns the cached response, if its state has at least this index or it is a recent failure.
    pub(crate) fn cached(&self, format: Format, at_least: u64) -> Option<Response> {
        let encoded = lock(&self.encoded[format as usize]);
        let is_usable = |cached: &&Encoded| {
            cached.index >= at_least
                || (cached.bytes.is_err() && cached.at.elapsed() < Self::FAILURE_TTL)
        };
        encoded.as_ref().filter(is_usable).map(Encoded::response)
    }

    /// Encodes the state at this index with `encode`, and caches the response for other clients.
    pub(crate) fn encode(
        &self,
        format: Format,
        index: u64,
        encode: impl FnOnce() -> Result<Vec<u8>, String>,
    ) -> Response {
        let slot = &self.encoded[format as usize];
        let (old, begun) = (lock(slot).take(), Instant::now());
        drop(old);
        let bytes = encode();
        self.states.spend(begun.elapsed());
        let encoded = Encoded {
            index,
            at: Instant::now(),
            bytes: bytes.map(Arc::new),
        };
        lock(slot).insert(encoded).response()
    }
}

impl Encoded {
    fn response(&self) -> Response {
        let index = self.index;
        self.bytes
            .clone()
            .map_or_else(Response::Invalid, |bytes| Response::State { index, bytes })
    }
}

/// Throttles a kind of work to a share of the time, while the write rate is high.
#[derive(Debug)]
pub(crate) struct Budget {
    percent: u32,
    /// The writes per second above which the throttle applies.
    busy_rate: f64,
    account: Mutex<Account>,
}

#[derive(Debug)]
struct Account {
    /// The time that must still pass to pay for the work so far, as of `at`.
    debt: Duration,
    at: Instant,
    /// A recent instant and the applied index at that instant, to measure the write rate.
    sample: (Instant, u64),
    busy_until: Instant,
}

impl Budget {
    const MAX_DEBT: Duration = Duration::from_secs(15);
    /// How long the throttle stays on after the write rate has dropped, so that it outlasts a disk stall.
    const HOLD: Duration = Duration::from_secs(3);
    const SAMPLE: Duration = Duration::from_millis(500);

    fn new(percent: u32, busy_rate: f64) -> Self {
        let at = Instant::now();
        let account = Account {
            debt: Duration::ZERO,
            at,
            sample: (at, u64::MAX),
            busy_until: at,
        };
        Self {
            percent: percent.max(1),
            busy_rate,
            account: Mutex::new(account),
        }
    }

    pub(crate) fn spend(&self, time: Duration) {
        let mut account = lock(&self.account);
        account.debt = (account.debt + time * 100 / self.percent).min(Self::MAX_DEBT);
    }

    /// Returns the time until the work so far is paid for. `applied` is the node's applied index.
    pub(crate) fn debt(&self, applied: u64, now: Instant) -> Duration {
        let mut account = lock(&self.account);
        let (since, before) = account.sample;
        if now - since >= Self::SAMPLE || applied < before {
            if applied.saturating_sub(before) as f64 > self.busy_rate * (now - since).as_secs_f64()
            {
                account.busy_until = now + Self::HOLD;
            }
            account.sample = (now, applied);
        }
        account.debt = account.debt.saturating_sub(now - account.at);
        account.at = now;
        if now >= account.busy_until || self.percent >= 100 {
            account.debt = Duration::ZERO;
        }
        account.debt
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the percentage of 100 simulated seconds that a greedy reader gets.
    fn share(percent: u32, writes_per_second: u64) -> u128 {
        let (budget, start) = (Budget::new(percent, 500.0), Instant::now());
        let (mut time, mut worked, step) =
            (Duration::ZERO, Duration::ZERO, Duration::from_millis(5));
        while time.as_secs() < 100 {
            time += budget.debt(
                time.as_millis() as u64 * writes_per_second / 1_000,
                start + time,
            ) + step;
            budget.spend(step);
            worked += step;
        }
        worked.as_millis() / 1_000
    }

    #[test]
    fn readers_are_limited_only_beside_many_writes() {
        assert_eq!(
            [share(4, 5_000), share(4, 100), share(100, 5_000)],
            [4, 100, 100]
        );
    }

    #[test]
    fn clients_share_a_state_that_is_new_enough() {
        let readers = ReadSharing::new(1);
        let first = readers.encode(Format::Postcard, 7, || Ok(vec![1]));
        let second = readers.cached(Format::Postcard, 7).unwrap();
        assert!(std::ptr::eq(first.content(), second.content()));
        assert!(readers.cached(Format::Postcard, 8).is_none());
    }
}
