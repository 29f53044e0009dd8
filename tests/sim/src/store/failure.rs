//! [`StoreFailure`], and the [`History`] of writes that it shows.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;

use raftbare::NodeId;
use raftbare::replica::{Batch, SEAL};

/// Says what a store has lost, and lists the writes and restarts that came before.
///
/// `Debug` prints the same text as `Display`, so that `unwrap` and `?` in a test are readable.
#[derive(Clone, PartialEq, Eq)]
pub struct StoreFailure {
    pub(super) what: String,
    pub(super) store_name: String,
    pub(super) history: History,
}

impl StoreFailure {
    pub(super) fn writes(&self) -> usize {
        self.history.writes
    }
}

impl fmt::Display for StoreFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}\nThe last calls of the store {:?}:",
            self.what, self.store_name
        )?;
        let lines = &self.history.lines;
        let mut last_lines = lines.iter().skip(lines.len().saturating_sub(16));
        last_lines.try_for_each(|line| write!(f, "\n  {line}"))
    }
}

impl fmt::Debug for StoreFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl core::error::Error for StoreFailure {}

/// The writes and restarts of one store, a line for each.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct History {
    lines: Vec<String>,
    writes: usize,
}

impl History {
    pub(super) fn writes(&self) -> usize {
        self.writes
    }

    pub(super) fn record_open(&mut self) {
        self.lines.push("open, load".to_string());
    }

    pub(super) fn record_write(&mut self, line: String) {
        self.lines.push(line);
        self.writes += 1;
    }
}

/// Lists the parts of a batch that is not empty. `truncates` is whether the log has entries for the batch to remove.
pub(super) fn describe_batch<P>(batch: &Batch<P>, truncates: bool) -> String {
    let mut parts = Vec::new();
    if let Some(chunk) = batch.chunk() {
        let position = chunk.snapshot().position();
        let offset = chunk.offset();
        parts.push(format!("chunk of snapshot {position} at offset {offset}"));
    }
    if let Some((term, vote)) = batch.hard_state() {
        parts.push(format!("term {term} with {}", describe_vote(vote)));
    }
    if let Some(snapshot) = batch.snapshot() {
        let kind = if snapshot.is_marker() {
            "marker"
        } else {
            "snapshot"
        };
        parts.push(format!("{kind} {} is current", snapshot.position()));
    }
    if let Some(from) = batch.truncate_from().filter(|_| truncates) {
        parts.push(format!("remove the entries from {from} on"));
    }
    if let Some((first, last)) = batch.records().next().zip(batch.records().last()) {
        parts.push(format!("entries {} to {}", first.index(), last.index()));
    }
    format!("save: {}", parts.join(", "))
}

pub(super) fn describe_vote(vote: Option<NodeId>) -> String {
    match vote {
        Some(SEAL) => "the 64-bit vote `SEAL`".to_string(),
        Some(id) => format!("a vote for node {id}"),
        None => "no vote".to_string(),
    }
}
