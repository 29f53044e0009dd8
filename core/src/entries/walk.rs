//! [`Walk`]: an iterator over log entries that can skip runs of commands.

use super::entry::EntryRef;
use crate::{ClusterConfig, LogIndex, LogPosition, Term};

/// Iterates over the entries, advancing through the lists of terms and configurations in step.
pub(crate) struct Walk<'a> {
    pub(super) position: LogPosition,
    pub(super) last_index: LogIndex,
    pub(super) terms: core::slice::Iter<'a, (LogIndex, Term)>,
    pub(super) configs: core::slice::Iter<'a, (LogIndex, ClusterConfig)>,
}

impl Walk<'_> {
    /// Moves to the next entry that is not a command, or to the end. Returns the number of skipped commands.
    pub(crate) fn skip_commands(&mut self) -> u64 {
        let term = self.terms.as_slice().first().map(|&(index, _)| index);
        let config = self.configs.as_slice().first().map(|&(index, _)| index);
        let next = term.into_iter().chain(config).min();
        let last_command = next.map_or(self.last_index, LogIndex::prev);
        let skipped = last_command.distance_from(self.position.index);
        self.position.index = last_command;
        skipped
    }

    /// The position of the next command.
    #[inline]
    pub(crate) fn next_command(&mut self) -> Option<LogPosition> {
        loop {
            if let (position, EntryRef::Command) = self.next()? {
                return Some(position);
            }
        }
    }
}

impl<'a> Iterator for Walk<'a> {
    type Item = (LogPosition, EntryRef<'a>);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        if self.position.index == self.last_index {
            return None;
        }
        let index = self.position.index.checked_next()?;
        self.position.index = index;
        let term = self.terms.as_slice().first();
        if let Some(&(_, term)) = term.filter(|&&(at, _)| at == index) {
            self.terms.next();
            self.position.term = term;
            return Some((self.position, EntryRef::Term(term)));
        }
        let config = self.configs.as_slice().first();
        if let Some((_, config)) = config.filter(|&&(at, _)| at == index) {
            self.configs.next();
            return Some((self.position, EntryRef::ClusterConfig(config)));
        }
        Some((self.position, EntryRef::Command))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        let rest = self.last_index.distance_from(self.position.index);
        usize::try_from(rest).map_or((usize::MAX, None), |rest| (rest, Some(rest)))
    }
}
