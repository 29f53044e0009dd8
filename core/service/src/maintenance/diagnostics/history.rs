//! [`History`]: the recent leader changes, with the causes that are known so far.

use alloc::collections::{BTreeMap, VecDeque};

use super::leader_change::{Cause, LeaderChange, TermEnd};

/// The recent leader changes. Nodes exchange and merge their histories.
#[derive(Debug, Default)]
pub struct History {
    /// The changes, sorted by term. At most [`Self::LEN`].
    rows: VecDeque<Row>,
    /// Changes up to this term are older than this process, so they are neither announced nor counted.
    first_term: u64,
    counts: BTreeMap<Cause, u64>,
}

#[derive(Debug)]
struct Row {
    change: LeaderChange,
    /// When the change is announced even without a cause.
    due_ms: u64,
    /// The change as it was last announced.
    announced: Option<LeaderChange>,
}

impl History {
    const LEN: usize = 8;
    /// A cause that arrives within this time is part of the first announcement.
    const WAIT_FOR_CAUSE_MS: u64 = 500;

    pub(super) fn after(first_term: u64) -> Self {
        Self {
            first_term,
            ..Self::default()
        }
    }

    /// Returns the last eight changes, oldest first.
    pub fn changes(&self) -> impl Iterator<Item = LeaderChange> {
        self.rows.iter().map(|it| it.change)
    }

    /// Returns the number of changes with this cause since the process started. The count never decreases.
    #[must_use]
    pub fn count(&self, cause: Cause) -> u64 {
        self.counts.get(&cause).copied().unwrap_or(0)
    }

    /// Adds a change, or its cause. A cause is never replaced.
    pub(super) fn merge(&mut self, change: LeaderChange, now_ms: u64) {
        let position = self.rows.partition_point(|it| it.change.term < change.term);
        let is_full = self.rows.len() >= Self::LEN;
        match self.rows.get_mut(position) {
            Some(row) if row.change.term == change.term => {
                if row.change.cause.is_none() {
                    row.change = change;
                }
            }
            _ if is_full && position == 0 => {}
            _ => {
                let row = Row {
                    change,
                    due_ms: now_ms.saturating_add(Self::WAIT_FOR_CAUSE_MS),
                    announced: None,
                };
                self.rows.insert(position, row);
                if is_full {
                    self.drop_oldest();
                }
            }
        }
    }

    fn drop_oldest(&mut self) {
        let is_counted = |row: &Row| row.announced.is_some_and(|change| change.cause.is_some());
        if let Some(row) = self.rows.pop_front()
            && row.change.term > self.first_term
            && !is_counted(&row)
        {
            self.add(row.change.cause.unwrap_or(Cause::Unknown));
        }
    }

    /// Completes the change that is waiting for this report of its former leader.
    pub(super) fn complete(&mut self, node: u64, term_end: TermEnd) {
        for row in &mut self.rows {
            row.change.complete(node, term_end);
        }
    }

    /// Returns a change that is new or has just received its cause, and counts that cause.
    pub(super) fn announce(&mut self, now_ms: u64) -> Option<LeaderChange> {
        let row = self.rows.iter_mut().find(|row| {
            let is_due = row.change.cause.is_some() || now_ms >= row.due_ms;
            is_due && row.change.term > self.first_term && row.announced != Some(row.change)
        })?;
        let change = *row.announced.insert(row.change);
        change.cause.into_iter().for_each(|it| self.add(it));
        Some(change)
    }

    fn add(&mut self, cause: Cause) {
        let count = self.counts.entry(cause).or_default();
        *count = count.saturating_add(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn change(term: u64, cause: Option<Cause>) -> LeaderChange {
        LeaderChange {
            leader: 2,
            term,
            former: Some(1),
            former_term: term - 1,
            silence_ms: Some(612),
            cause,
            duration_ms: 0,
        }
    }

    #[test]
    fn a_change_is_announced_again_with_its_cause_and_counted_once() {
        let mut history = History::after(1);
        history.merge(change(2, None), 0);
        assert_eq!(history.announce(499), None);
        assert_eq!(history.announce(500), Some(change(2, None)));
        for cause in [Some(Cause::Pause), None, Some(Cause::Crash)] {
            history.merge(change(2, cause), 600);
        }
        assert_eq!(history.announce(600), Some(change(2, Some(Cause::Pause))));
        assert_eq!(history.announce(9_000), None);
        let counts = [Cause::Pause, Cause::Crash, Cause::Unknown].map(|it| history.count(it));
        assert_eq!(counts, [1, 0, 0]);
    }

    #[test]
    fn a_change_that_is_never_explained_counts_as_unknown_unless_it_is_older_than_the_process() {
        let mut history = History::after(2);
        for term in (2..=11).chain(2..=11) {
            history.merge(change(term, None), 0);
        }
        assert!(history.changes().map(|it| it.term).eq(4..=11));
        assert_eq!(history.count(Cause::Unknown), 1);
    }
}
