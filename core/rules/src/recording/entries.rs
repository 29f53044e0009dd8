//! [`Entries`]: the entry at each position, in all logs and calls.

use alloc::collections::BTreeMap;
use core::fmt;

use raftbare::{LogEntry, LogIndex, LogPosition, Term};

use super::findings::Findings;
use super::outline::Run;
use super::step::Step;
use crate::rule::Rule;
use crate::rules::log_matching;

/// An entry, with the term of the entry before it. Recordings do not contain the bytes of commands.
#[derive(PartialEq)]
struct Content(LogEntry, Term);

impl fmt::Debug for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} after an entry of term {}", self.0, self.1)
    }
}

/// Equal entries in a row.
#[derive(Debug)]
struct Known<'a> {
    first: LogIndex,
    content: Content,
    step: &'a Step<'a>,
}

/// Runs of entries that do not overlap, by their last position.
#[derive(Debug, Default)]
pub(super) struct Entries<'a>(BTreeMap<LogPosition, Known<'a>>);

impl<'a> Entries<'a> {
    pub(super) fn take(&mut self, step: &'a Step<'a>, runs: &[Run], findings: &mut Findings<'a>) {
        for run in runs {
            self.take_run(step, run, findings);
        }
    }

    /// Compares a run with the known runs that it overlaps, and joins them.
    fn take_run(&mut self, step: &'a Step<'a>, run: &Run, findings: &mut Findings<'a>) {
        let (term, mut last) = (run.last.term, run.last);
        let start = LogPosition {
            term,
            index: run.prev.index + LogIndex::new(1),
        };
        let content = Content(run.entry.clone(), run.prev.term);
        let mut new = Known {
            first: start.index,
            content,
            step,
        };
        while let Some((&end, known)) = self.0.range(start..).next()
            && end.term == term
            && known.first <= last.index
        {
            let position = LogPosition {
                term,
                index: known.first.max(start.index),
            };
            let verdict = log_matching(position, &known.content, &new.content);
            let is_done = verdict.is_err() || known.first <= new.first && last <= end;
            findings.note(Rule::LogMatching, step, known.step, verdict);
            if is_done {
                return;
            }
            (new.first, last) = (new.first.min(known.first), last.max(end));
            self.0.remove(&end);
        }
        self.0.insert(last, new);
    }
}
