//! [`Throttle`]: lets the witness stand in for one new entry per two entries that the lagging server stores. So the server
//! has caught up after storing twice its lag.

use alloc::collections::VecDeque;

use raftbare::LogIndex;
use raftbare::replica::{Payload, Replica};

use crate::driver::command_at;

/// The resolution with which the age of entries is known.
const SAMPLE_MS: u64 = 50;
/// Beyond this many uncommitted entries or bytes, more writes can be waiting outside the log, whose age is unknown.
const MAX_ENTRIES: u64 = 512;
const MAX_BYTES: usize = 32 << 20;

#[derive(Debug, Default)]
pub(super) struct Throttle {
    limit: u64,
    /// The index that the servers had stored at the last step.
    stored: Option<u64>,
    /// The uncommitted entries in groups, oldest first: when the first entry was appended, and the index of the last entry.
    ages: VecDeque<(u64, u64)>,
    /// When to measure the backlog next.
    measure_at_ms: u64,
}

impl Throttle {
    /// Returns the last entry for which the witness may stand in. There is no limit unless the servers make progress, and
    /// have `stored` the log up to an index.
    pub(super) fn limit<P: Payload>(
        &mut self,
        replica: &Replica<P>,
        stored: Option<u64>,
        max_delay_ms: u64,
        now_ms: u64,
    ) -> Option<LogIndex> {
        let node = replica.node();
        let (committed, last) = (
            node.commit_index().get(),
            node.log().last_position().index.get(),
        );
        let before = core::mem::replace(&mut self.stored, stored);
        self.limit = match stored.zip(before) {
            // The end of a grant commits entries beyond the limit. Following that commit would begin the next grant.
            Some((now, before)) => self
                .limit
                .saturating_add((now / 2).saturating_sub(before / 2))
                .min(last),
            None => committed,
        };
        self.record_age(last, now_ms);
        while let Some(&(appended_ms, index)) = self.ages.front()
            && (index <= committed || now_ms.saturating_sub(appended_ms) >= max_delay_ms)
        {
            if index > committed {
                self.limit = self.limit.max(index);
            }
            self.ages.pop_front();
        }
        if now_ms >= self.measure_at_ms {
            self.measure_at_ms = now_ms.saturating_add(SAMPLE_MS);
            if is_backlog_full(replica, committed, last) {
                self.limit = last;
            }
        }
        stored.map(|_| LogIndex::new(self.limit))
    }

    fn record_age(&mut self, last: u64, now_ms: u64) {
        match self.ages.back_mut() {
            Some((ms, index)) if *index == last || now_ms.saturating_sub(*ms) < SAMPLE_MS => {
                *index = last;
            }
            _ => self.ages.push_back((now_ms, last)),
        }
    }
}

fn is_backlog_full<P: Payload>(replica: &Replica<P>, committed: u64, last: u64) -> bool {
    let commands = (committed..=last)
        .skip(1)
        .filter_map(|index| command_at(replica, index));
    last.saturating_sub(committed) >= MAX_ENTRIES
        || commands.map(|it| it.1.as_ref().len()).sum::<usize>() >= MAX_BYTES
}
