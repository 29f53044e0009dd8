//! [`Outline`]: entries whose cost does not depend on the number of commands. Each state of a node repeats its whole log.

use alloc::string::String;
use alloc::vec::Vec;

use raftbare::{ClusterConfig, LogEntries, LogEntry, LogIndex, LogPosition, Term};

use crate::notation::Parser;
use crate::positions::Positions;

/// One entry that is not a command, or several commands in a row.
#[derive(Debug, PartialEq)]
pub(super) struct Run {
    /// The position before the run.
    pub(super) prev: LogPosition,
    pub(super) last: LogPosition,
    pub(super) entry: LogEntry,
}

/// A log, or the entries of a call.
#[derive(Debug)]
pub(super) struct Outline {
    first: LogPosition,
    /// The configuration of the snapshot. In a call, it is empty.
    config: ClusterConfig,
    pub(super) runs: Vec<Run>,
}

impl Outline {
    fn new(config: ClusterConfig, first: LogPosition) -> Self {
        let runs = Vec::new();
        Self {
            first,
            config,
            runs,
        }
    }

    /// Takes `snapshot {1,2} log 3/16[cmd*2]`.
    pub(super) fn parse(parser: &mut Parser<'_>) -> Result<Self, String> {
        parser.expect("snapshot ")?;
        let config = parser.config()?;
        parser.expect(" log ")?;
        let mut outline = Self::new(config, parser.position()?);
        parser.items(|entry, count| outline.push(entry, count))?;
        outline.runs.shrink_to_fit();
        Ok(outline)
    }

    pub(super) fn of(entries: &LogEntries) -> Self {
        let mut outline = Self::new(ClusterConfig::new(), entries.prev_position());
        entries.iter().for_each(|entry| outline.push(entry, 1));
        outline
    }

    /// Like [`LogEntries::push`], it drops entries for which no index is left.
    fn push(&mut self, entry: LogEntry, count: u64) {
        let prev = self.last();
        let Some(index) = prev.index.get().checked_add(count).map(LogIndex::new) else {
            return;
        };
        let term = match entry {
            LogEntry::Term(term) => term,
            _ => prev.term,
        };
        let last = LogPosition { term, index };
        match self.runs.last_mut() {
            Some(run) if run.entry == LogEntry::Command && run.entry == entry => run.last = last,
            _ => self.runs.push(Run { prev, last, entry }),
        }
    }

    /// Returns this log's runs without the prefix that it shares with `earlier`. Only runs that end at or before `index`
    /// count as shared.
    pub(super) fn runs_beyond(&self, earlier: &Self, index: LogIndex) -> &[Run] {
        let pairs = self.runs.iter().zip(&earlier.runs);
        let common = pairs.take_while(|(own, other)| own == other && own.last.index <= index);
        &self.runs[common.count()..]
    }

    pub(super) fn term_at(&self, index: LogIndex) -> Option<Term> {
        if index <= self.first.index {
            return (index == self.first.index).then_some(self.first.term);
        }
        let place = self.runs.partition_point(|run| run.last.index < index);
        self.runs.get(place).map(|run| run.last.term)
    }

    /// The configurations from the snapshot on, each with its position.
    pub(super) fn configs(&self) -> impl Iterator<Item = (LogPosition, &ClusterConfig)> {
        let entries = self.runs.iter().filter_map(|run| match &run.entry {
            LogEntry::ClusterConfig(config) => Some((run.last, config)),
            _ => None,
        });
        [(self.first, &self.config)].into_iter().chain(entries)
    }
}

impl Positions for Outline {
    fn first(&self) -> LogPosition {
        self.first
    }

    fn last(&self) -> LogPosition {
        self.runs.last().map_or(self.first, |run| run.last)
    }

    fn contains(&self, position: LogPosition) -> bool {
        self.term_at(position.index) == Some(position.term)
    }
}
