//! [`RecentResults`]: keeps a watch from spinning if each evaluation of its query gives other bytes.
//!
//! That happens if the result has a `HashMap`, or the time. A request names only the digest that its client has, so the
//! node remembers from which state each digest came. While that state is current, the watch gets another result at most
//! once per [`INTERVAL`].

use std::collections::HashMap;
use std::hash::BuildHasher as _;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use crate::util::lock::lock;

/// Short, because it also delays a result that has changed with the clock. Nodes in Node.js have the same interval.
const INTERVAL: Duration = Duration::from_secs(2);

/// The number of results at which the node forgets them all. That can cost a watch one needless response.
const MAX_RESULTS: usize = 1 << 14;

/// For the hash of a query and a digest: the index of the state that has given this result, and when the node has sent it.
#[derive(Debug, Default)]
pub(crate) struct RecentResults(Mutex<HashMap<u64, (u64, Instant)>>);

impl RecentResults {
    /// Records that the node sends the result with this digest, from the state at `index`.
    pub(crate) fn record(&self, query: &[u8], digest: u64, index: u64, now: Instant) {
        let mut results = lock(&self.0);
        if results.len() >= MAX_RESULTS {
            results.clear();
        }
        let key = results.hasher().hash_one((query, digest));
        results.insert(key, (index, now));
    }

    /// Returns how long another result from the state at `index` must wait, if the client has the result with this digest.
    pub(crate) fn delay_after(
        &self,
        query: &[u8],
        digest: u64,
        index: u64,
        now: Instant,
    ) -> Option<Duration> {
        let results = lock(&self.0);
        let key = results.hasher().hash_one((query, digest));
        let &(source, sent) = results.get(&key)?;
        let end = sent + INTERVAL;
        (source >= index && now < end).then(|| end - now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_result_waits_until_the_state_changes_or_the_interval_has_passed() {
        let results = RecentResults::default();
        let sent = Instant::now();
        let end = sent + INTERVAL;
        results.record(b"query", 1, 7, sent);
        assert_eq!(results.delay_after(b"query", 1, 7, sent), Some(INTERVAL));
        assert_eq!(results.delay_after(b"query", 1, 7, end), None);
        assert_eq!(results.delay_after(b"query", 1, 8, sent), None);
        assert_eq!(results.delay_after(b"query", 2, 7, sent), None);
        assert_eq!(results.delay_after(b"other", 1, 7, sent), None);
    }
}
