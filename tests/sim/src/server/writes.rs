//! The writes of a server with asynchronous storage (thesis §10.2.1): they wait in a queue, complete in order, and are
//! reported. The caller decides when each of these happens.

use alloc::boxed::Box;
use alloc::collections::VecDeque;

use raftbare::{LogEntries, LogEntry, LogPosition, Node};

use super::{Payload, Server};
use crate::disk::{Commands, Snapshot};
use crate::integration::Effect;
use crate::write::{Report, Write};

/// A bug in asynchronous storage or in its reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum AsyncStorageFlaw {
    /// A write of the log is reported when it begins.
    LogReportedEarly,
    /// Term and vote are reported when their write begins.
    HardStateReportedEarly,
    /// The newest pending write completes first.
    WritesOutOfOrder,
    /// A write is tracked only by its last index, so the report names whichever entry is at that index by then.
    ReportedByIndex,
}

impl AsyncStorageFlaw {
    /// All of them.
    pub const ALL: &[Self] = &[
        Self::LogReportedEarly,
        Self::HardStateReportedEarly,
        Self::WritesOutOfOrder,
        Self::ReportedByIndex,
    ];
}

/// The pending and the completed writes.
#[derive(Debug, Default, Clone, PartialEq, Eq, Hash)]
pub(super) struct Writes {
    /// Oldest first.
    pub(super) queue: VecDeque<Write>,
    /// The end of the newest write of the log since the last restart.
    log_end: Option<LogPosition>,
    flaw: Option<AsyncStorageFlaw>,
}

impl Writes {
    /// Drops the pending writes.
    pub(super) fn crash(&mut self) {
        self.queue.clear();
        self.log_end = None;
    }
}

impl Server {
    /// Returns the same server with this bug.
    #[must_use]
    pub fn with_async_storage_flaw(mut self, flaw: Option<AsyncStorageFlaw>) -> Self {
        self.writes.flaw = flaw;
        self
    }

    /// Returns whether the node waits for reports of its writes.
    #[must_use]
    pub fn has_async_storage(&self) -> bool {
        let node = self.node.as_ref();
        node.is_some_and(|node| node.options().asynchronous_storage)
    }

    /// The pending writes, oldest first.
    pub fn waiting_writes(&self) -> impl ExactSizeIterator<Item = &Write> {
        self.writes.queue.iter()
    }

    /// Whether the node knows of writes that are not stored yet, or not reported.
    #[must_use]
    pub fn has_unreported_writes(&self) -> bool {
        let is_stored = |node: &Node| node.durable_index() == node.log().last_position().index;
        self.has_async_storage()
            && !(self.writes.queue.is_empty() && self.node.as_ref().is_some_and(is_stored))
    }

    /// Reports of the newest writes, to be sent again.
    pub fn newest_reports(&self) -> impl Iterator<Item = Report> + use<> {
        let hard_state = Report::HardState(self.disk.current_term, self.disk.voted_for);
        let log_end = self.writes.log_end;
        let log = log_end.unwrap_or(self.disk.entries.last_position());
        [hard_state, Report::Log(log)].into_iter()
    }

    /// Starts to write the current term and vote together.
    pub(super) fn begin_hard_state(&mut self) -> Effect<Box<Payload>> {
        let node = self.node.as_ref();
        let write = node.map(|node| Write::HardState(node.current_term(), node.voted_for()));
        if let Some(write) = write.filter(|write| self.writes.queue.back() != Some(write)) {
            self.begin(write);
        }
        Effect::Done
    }

    pub(super) fn begin_append(&mut self, entries: LogEntries) -> Effect<Box<Payload>> {
        let mut commands = Commands::default();
        for (position, entry) in entries.iter_with_positions() {
            if let (LogEntry::Command, Some(command)) = (entry, self.commands.get(position)) {
                commands.insert(position, command);
            }
        }
        self.begin(Write::Append(entries.clone(), commands));
        Effect::Append(entries)
    }

    /// Starts to write a snapshot, if the node would accept it and no newer one is being written.
    pub(super) fn begin_snapshot(&mut self, snapshot: Snapshot) {
        let is_newest = |write: &Write| match write {
            Write::Snapshot(other) => other.position.index < snapshot.position.index,
            _ => true,
        };
        let position = snapshot.position;
        let config = snapshot.config.clone();
        if position.index <= self.disk.snapshot.position.index
            || !self.writes.queue.iter().all(is_newest)
        {
            return;
        }
        // A dry run on a copy: the node must not learn of the snapshot before it is durable.
        let copy = self.node.clone();
        if copy.is_some_and(|mut node| node.handle_snapshot_installed(position, config)) {
            self.begin(Write::Snapshot(snapshot));
        }
    }

    /// The newest snapshot that is stored or being written.
    #[must_use]
    pub fn newest_snapshot(&self) -> &Snapshot {
        let waiting = self.writes.queue.iter().rev();
        let mut snapshots = waiting.filter_map(|write| match write {
            Write::Snapshot(snapshot) => Some(snapshot),
            _ => None,
        });
        snapshots.next().unwrap_or(&self.disk.snapshot)
    }

    fn begin(&mut self, write: Write) {
        let early = write.report();
        let flaw = self.writes.flaw;
        self.writes.queue.push_back(write);
        match (early, flaw) {
            (Some(report @ Report::Log(_)), Some(AsyncStorageFlaw::LogReportedEarly))
            | (
                Some(report @ Report::HardState(..)),
                Some(AsyncStorageFlaw::HardStateReportedEarly),
            ) => {
                self.report(report);
            }
            _ => {}
        }
    }

    /// Completes the oldest pending write, without reporting it.
    ///
    /// # Errors
    ///
    /// If the write does not match the stored data.
    pub fn write_next(&mut self) -> Result<Option<Write>, &'static str> {
        let next = match self.writes.flaw {
            Some(AsyncStorageFlaw::WritesOutOfOrder) => self.writes.queue.pop_back(),
            _ => self.writes.queue.pop_front(),
        };
        let Some(write) = next else {
            return Ok(None);
        };
        if let Write::Snapshot(snapshot) = &write {
            self.install(snapshot.clone());
            // Meanwhile a newer snapshot can have overtaken this one, or the node can have won an election.
            let is_outdated = self.disk.snapshot.position.index > snapshot.position.index;
            let leads = (self.node.as_ref()).is_some_and(|node| node.role().is_leader());
            if self.disk.snapshot.position != snapshot.position && !is_outdated && !leads {
                return Err("the node refuses a snapshot that it has wanted");
            }
            return Ok(Some(write));
        }
        if !self.continues_replaced_log(&write) {
            write.clone().make(&mut self.disk)?;
        }
        if let Some(Report::Log(end)) = write.report() {
            self.writes.log_end = Some(end);
        }
        Ok(Some(write))
    }

    /// Returns whether this is an append to a log that a snapshot has replaced since, on the disk and in the node. A
    /// restart would drop its entries, because they do not continue the snapshot.
    fn continues_replaced_log(&self, write: &Write) -> bool {
        let (Write::Append(entries, _), Some(node)) = (write, &self.node) else {
            return false;
        };
        let prev = entries.prev_position();
        let snapshot = self.disk.snapshot.position;
        let is_replaced = snapshot != LogPosition::ZERO && self.disk.entries.is_empty();
        is_replaced
            && prev.index >= snapshot.index
            && !node.log().entries().contains(prev)
            && prev != snapshot
    }

    /// The disk makes `count` of the pending writes, and reports the newest of each kind, which covers all earlier
    /// ones.
    ///
    /// # Errors
    ///
    /// If a write does not fit the stored data.
    pub fn write_and_report(&mut self, count: usize) -> Result<(), &'static str> {
        let mut hard_state = None;
        let mut log = None;
        for _ in 0..count {
            match self.write_next()?.and_then(|write| write.report()) {
                Some(report @ Report::HardState(..)) => hard_state = Some(report),
                Some(report @ Report::Log(_)) => log = Some(report),
                None => {}
            }
        }
        let reports = [hard_state, log].into_iter().flatten();
        reports.for_each(|report| self.report(report));
        Ok(())
    }

    /// Gives a report to the node.
    pub fn report(&mut self, report: Report) {
        let Some(node) = &mut self.node else {
            return;
        };
        match report {
            Report::HardState(term, vote) => node.handle_hard_state_persisted(term, vote),
            Report::Log(position) => {
                let by_index = self.writes.flaw == Some(AsyncStorageFlaw::ReportedByIndex);
                let found = by_index.then(|| entry_at(node, position)).flatten();
                node.handle_log_persisted(found.unwrap_or(position));
            }
        }
    }
}

/// The entry of this node at the index of `position`, whatever its term.
fn entry_at(node: &Node, position: LogPosition) -> Option<LogPosition> {
    let index = position.index;
    let term = node.log().entries().get_term(index)?;
    Some(LogPosition { term, index })
}
