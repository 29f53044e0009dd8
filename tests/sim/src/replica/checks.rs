//! Checks of an idle replica, and of its log after every step.

use alloc::collections::BTreeMap;
use alloc::format;

use raftbare::replica::{Problem, Replica, Snapshot};
use raftbare::{LogEntry, LogIndex, LogPosition, Term};

use super::clients::RawViolation;
use super::disk::ReplicaDisk;
use super::{Command, ReplicaServer};

/// A check of the whole log after every step would take quadratic time. So only one in this many checks is complete.
const FULL_CHECK_INTERVAL: u64 = 64;
/// The number of entries at the end of the log that the other checks cover.
const CHECKED_TAIL: u64 = 4;

impl<P: Command> ReplicaServer<P> {
    /// Without a pending batch, all answers were returned, no snapshot is received needlessly, and all payloads belong
    /// to the log.
    pub(super) fn check_idle(&mut self) {
        let Some(replica) = &self.replica else { return };
        let applied = replica.delivered_index();
        let answered = self.clients.check_idle(applied);
        let incoming = replica.incoming_snapshot();
        let obsolete = incoming.filter(|(snapshot, _)| snapshot.position().index <= applied);
        let obsolete =
            obsolete.map(|(snapshot, _)| format!("{snapshot:?}, and {applied} is applied"));
        if let Some(detail) = obsolete {
            self.fail(("A snapshot that is of no use is given up", detail));
        }
        if let Err(violation) = answered {
            self.fail(violation);
        }
    }

    /// Checks the payloads at the end of the log. Checks all payloads after some were dropped, and periodically.
    pub(super) fn check_log(&mut self) {
        self.monitor.log_checks += 1;
        let Some(replica) = &self.replica else { return };
        let log = replica.node().log();
        let start = replica.node().log_start();
        let starts = Some([start, log.snapshot_position()]);
        let is_compacted = self.monitor.starts != starts;
        self.monitor.starts = starts;
        let first = if is_compacted || self.monitor.log_checks.is_multiple_of(FULL_CHECK_INTERVAL) {
            0
        } else {
            log.last_position().index.get().saturating_sub(CHECKED_TAIL)
        };
        let mut checked = check_payloads(replica, &self.disk, first);
        checked = checked.and_then(|()| check_index_order(replica));
        checked = checked.and_then(|()| check_no_lost_data(replica));
        if first == 0 {
            self.monitor.applied.retain(|&position, _| position > start);
            checked = checked.and_then(|()| check_retained_entries(replica, &self.monitor.applied));
        }
        if let Err(violation) = checked {
            self.fail(violation);
        }
    }

    /// Checks the log of a leader that could begin a snapshot and does not: the log must be short, or little of it
    /// applied. A follower that is being sent the last snapshot must not delay the next one until the log is full.
    pub(super) fn check_log_is_compacted(&self) -> Result<(), RawViolation> {
        let Some(replica) = self
            .replica
            .as_ref()
            .filter(|_| self.leader_term().is_some())
        else {
            return Ok(());
        };
        let log = replica.node().log();
        let options = replica.options();
        let snapshot = log.snapshot_position();
        let stored = replica.snapshot();
        let is_stored = stored.map_or(LogPosition::ZERO, Snapshot::position) == snapshot;
        // A finished copy can have the position of the marker that it is about to replace.
        let has_copy = stored.is_some_and(Snapshot::is_marker) && self.disk.local.is_some();
        let can_begin = is_stored && !has_copy && replica.incoming_snapshot().is_none();
        let snapshot = snapshot.index;
        let applied = replica.delivered_index().get() - snapshot.get();
        let len = log.last_position().index.get() - snapshot.get();
        let is_due = applied >= options.snapshot_after || (applied > 0 && len >= options.max_log);
        let is_full = len >= options.max_log.saturating_sub(options.max_uncommitted);
        let is_long = || {
            let payloads = log.entries().iter_with_positions();
            let payloads = payloads.filter_map(|(position, _)| replica.payload(position));
            let bytes: usize = payloads.map(|it| it.as_ref().len()).sum();
            let cost = bytes + len as usize * size_of::<(Term, Option<P>)>();
            let max = options.catch_up_bytes.max(2 * options.keep_bytes);
            len >= options.snapshot_after.saturating_mul(2) && cost > max
        };
        if can_begin && is_due && (is_full || is_long()) {
            Err((
                "A due snapshot does not wait for long",
                format!("{applied} of {len} entries are applied: {}", replica.node()),
            ))
        } else {
            Ok(())
        }
    }
}

/// These disks lose no stored data, so no leader lacks committed entries.
fn check_no_lost_data<P: Command>(replica: &Replica<P>) -> Result<(), RawViolation> {
    let mut problems = replica.problems();
    match problems.find(|problem| *problem == Problem::LeaderLacksCommits) {
        Some(problem) => Err(("Stored stays", format!("{problem}: {}", replica.node()))),
        None => Ok(()),
    }
}

/// Checks that log start <= snapshot index <= applied index <= commit index.
fn check_index_order<P: Command>(replica: &Replica<P>) -> Result<(), RawViolation> {
    let node = replica.node();
    let indexes = [
        node.log_start().index,
        node.log().snapshot_position().index,
        replica.delivered_index(),
        node.commit_index(),
    ];
    if indexes.is_sorted() {
        Ok(())
    } else {
        Err((
            "Start, snapshot, applied and committed index rise",
            format!("{indexes:?} of {node}"),
        ))
    }
}

/// Checks that each `applied` command that is kept before the snapshot has its payload, and that their total size is within
/// the limit.
fn check_retained_entries<P: Command>(
    replica: &Replica<P>,
    applied: &BTreeMap<LogPosition, u64>,
) -> Result<(), RawViolation> {
    let node = replica.node();
    let start = node.log_start();
    let snapshot = node.log().snapshot_position();
    let entries = snapshot.index.get() - start.index.get();
    let mut cost = entries as usize * size_of::<(Term, Option<P>)>();
    for (&position, &command) in applied.range(..=snapshot) {
        let payload = replica.payload(position).map(AsRef::as_ref);
        if payload.and_then(P::read) != Some(command) {
            let detail = format!("at {position} of {node}");
            return Err(("Each kept command has its payload", detail));
        }
        cost += payload.map_or(0, <[u8]>::len);
    }
    let options = replica.options();
    let max = options.keep_bytes.max(options.catch_up_bytes);
    if cost <= max {
        Ok(())
    } else {
        Err((
            "Kept entries cost no more than they may",
            format!("{cost} of {max} bytes"),
        ))
    }
}

/// Checks that after `first`, each command in the log after the snapshot has the stored payload, and that no other entry
/// has a payload.
fn check_payloads<P: Command>(
    replica: &Replica<P>,
    disk: &ReplicaDisk,
    first: u64,
) -> Result<(), RawViolation> {
    let log = replica.node().log();
    let base = log.snapshot_position();
    let last = log.last_position();
    let start = replica.node().log_start();
    let command_at = |position| {
        let payload = replica.payload(position).map(AsRef::as_ref);
        payload.map(P::read)
    };
    let violation = |at: LogPosition| {
        let detail = format!("at {at} of {}", replica.node());
        Err(("Each command in the log has its payload", detail))
    };
    for index in first.max(base.index.get())..last.index.get() {
        let index = LogIndex::new(index + 1);
        let Some(term) = log.entries().get_term(index) else {
            continue;
        };
        let position = LogPosition { term, index };
        let is_command = log.entries().get_entry(index) == Some(LogEntry::Command);
        let command = command_at(position);
        let stored = disk.command(position);
        let is_valid = match command {
            None => !is_command,
            Some(None) => false,
            Some(command) => is_command && (stored.is_none() || stored == command),
        };
        // The same index with another term is a different entry.
        let other = LogPosition {
            term: term + Term::new(1),
            index,
        };
        if !is_valid || command_at(other).is_some() {
            return violation(position);
        }
    }
    let after = last.index + LogIndex::new(1);
    for term in [last.term, replica.node().current_term()] {
        let past_end = LogPosition { term, index: after };
        if command_at(past_end).is_some() || command_at(start).is_some() {
            return violation(past_end);
        }
    }
    Ok(())
}
