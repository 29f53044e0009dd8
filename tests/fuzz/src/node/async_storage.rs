//! Pending writes and reports of an asynchronous disk (thesis §10.2.1).

use std::collections::VecDeque;

use raftbare::{Action, LogEntries, LogPosition, Node, NodeId, Term};
use raftbare_tests::disk::Disk;

/// Data from the actions, to be written.
#[derive(Debug, Clone)]
enum Write {
    HardState(Term, Option<NodeId>),
    Append(LogEntries),
}

/// The report of a finished write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Report {
    /// This term and this vote are stored.
    HardState(Term, Option<NodeId>),
    /// The log is stored up to here.
    Log(LogPosition),
}

impl Report {
    /// Delivers this report to the node.
    pub fn arrive(self, node: &mut Node) {
        match self {
            Self::HardState(term, vote) => node.handle_hard_state_persisted(term, vote),
            Self::Log(position) => node.handle_log_persisted(position),
        }
    }
}

/// Two queues in the order of the actions: pending writes, and finished writes that are not reported yet.
#[derive(Debug, Default)]
pub(super) struct AsyncDisk {
    writes: VecDeque<Write>,
    reports: VecDeque<Report>,
    /// The newest delivered report of the term and the vote.
    hard_state: Option<Report>,
    /// The newest delivered report of the log.
    log: Option<Report>,
}

impl AsyncDisk {
    /// Queues the write that this action asks for, if any. One write stores both the term and the vote.
    pub(super) fn begin(&mut self, node: &mut Node, action: &Action) {
        match action {
            Action::SaveCurrentTerm | Action::SaveVotedFor => {
                node.actions_mut().save_voted_for = false;
                let (term, vote) = (node.current_term(), node.voted_for());
                self.writes.push_back(Write::HardState(term, vote));
            }
            Action::AppendLogEntries(entries) => {
                self.writes.push_back(Write::Append(entries.clone()));
            }
            _ => {}
        }
    }

    /// Stores the oldest `count` pending writes on the disk, and queues their reports.
    pub(super) fn write(&mut self, count: usize, disk: &mut Disk) {
        for write in self.writes.drain(..count.min(self.writes.len())) {
            self.reports.push_back(match write {
                Write::HardState(term, vote) => {
                    disk.save_hard_state(term, vote);
                    Report::HardState(term, vote)
                }
                Write::Append(entries) => {
                    disk.append(&entries);
                    Report::Log(entries.last_position())
                }
            });
        }
    }

    /// Takes the oldest `count` reports for delivery. With `only_newest`, returns just the newest of each kind among them,
    /// which covers the earlier ones.
    pub(super) fn report(&mut self, count: usize, only_newest: bool) -> Vec<Report> {
        let reports = self.reports.drain(..count.min(self.reports.len()));
        let mut reports = Vec::from_iter(reports);
        let newest = |is_of_kind: fn(&Report) -> bool| reports.iter().copied().rfind(is_of_kind);
        let hard_state = newest(|report| matches!(report, Report::HardState(..)));
        let log = newest(|report| matches!(report, Report::Log(_)));
        self.hard_state = hard_state.or(self.hard_state);
        self.log = log.or(self.log);
        if only_newest {
            reports = log.into_iter().chain(hard_state).collect();
        }
        reports
    }

    /// Returns the newest delivered reports, to deliver them as duplicates.
    pub(super) fn report_again(&self) -> impl Iterator<Item = Report> {
        self.hard_state.into_iter().chain(self.log)
    }

    /// Returns whether everything is written and reported.
    pub(super) fn is_done(&self) -> bool {
        self.writes.is_empty() && self.reports.is_empty()
    }
}
