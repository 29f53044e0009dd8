//! Checks of an idle replica, and of its log after every step.

use alloc::collections::BTreeMap;
use alloc::format;

use raftbare::replica::{Replica, Snapshot};
use raftbare::{LogEntry, LogIndex, LogPosition, Term};

use super::clients::RawViolation;
use super::disk::ReplicaDisk;
use super::{Command, ReplicaServer};

impl<P: Command> ReplicaServer<P> {
    /// Without a pending batch, all answers were returned, no snapshot is received needlessly, and all payloads belong
    /// to the log.
    pub(super) fn check_idle(&mut self) {
        let Some(replica) = &self.replica else { return };
        let applied = replica.applied();
        let told = self.clients.check_idle(applied);
        let incoming = replica.incoming_snapshot();
        let useless = incoming.filter(|it| it.0.position().index <= applied);
        let useless = useless.map(|it| format!("{:?}, and {applied} is applied", it.0));
        if let Some(detail) = useless {
            self.fail(("A snapshot that is of no use is given up", detail));
        }
        if let Err(wrong) = told {
            self.fail(wrong);
        }
    }

    /// Checks the payloads at the end of the log. Checks all payloads after some were dropped, and periodically.
    pub(super) fn check_log(&mut self) {
        self.watch.occasions += 1;
        let Some(replica) = &self.replica else { return };
        let log = replica.node().log();
        let start = replica.node().log_start();
        let starts = Some([start, log.snapshot_position()]);
        let is_cut = core::mem::replace(&mut self.watch.starts, starts) != starts;
        let first = match is_cut || self.watch.occasions.is_multiple_of(64) {
            true => 0,
            false => log.last_position().index.get().saturating_sub(4),
        };
        let mut checked = payloads_are_right(replica, &self.disk, first);
        checked = checked.and_then(|()| indexes_are_in_order(replica));
        if first == 0 {
            self.watch.applied.retain(|&position, _| position > start);
            checked = checked.and_then(|()| kept_is_right(replica, &self.watch.applied));
        }
        if let Err(wrong) = checked {
            self.fail(wrong);
        }
    }

    /// Checks the log of a leader that could begin a snapshot and does not: the log must be short, or little of it
    /// applied. A follower that is being sent the last snapshot must not delay the next one until the log is full.
    pub(super) fn check_log_is_compacted(&self) -> Result<(), RawViolation> {
        let Some(replica) = self.replica.as_ref().filter(|_| self.leads().is_some()) else {
            return Ok(());
        };
        let (log, options) = (replica.node().log(), replica.options());
        let (snapshot, stored) = (log.snapshot_position(), replica.snapshot());
        let is_stored = stored.map_or(LogPosition::ZERO, Snapshot::position) == snapshot;
        // A finished copy can have the position of the marker that it is about to replace.
        let has_copy = stored.is_some_and(Snapshot::is_marker) && self.disk.own.is_some();
        let is_free = is_stored && !has_copy && replica.incoming_snapshot().is_none();
        let snapshot = snapshot.index;
        let applied = replica.applied().get() - snapshot.get();
        let len = log.last_position().index.get() - snapshot.get();
        let is_due = applied >= options.snapshot_after || applied > 0 && len >= options.max_log;
        let is_full = len >= options.max_log.saturating_sub(options.max_uncommitted);
        let is_long = || {
            let payloads = log.entries().iter_with_positions();
            let payloads = payloads.filter_map(|(position, _)| replica.payload(position));
            let bytes: usize = payloads.map(|it| it.as_ref().len()).sum();
            let cost = bytes + len as usize * size_of::<(Term, Option<P>)>();
            let most = options.catch_up_bytes.max(2 * options.keep_bytes);
            len >= options.snapshot_after.saturating_mul(2) && cost > most
        };
        match is_free && is_due && (is_full || is_long()) {
            true => Err((
                "A due snapshot does not wait for long",
                format!("{applied} of {len} entries are applied: {}", replica.node()),
            )),
            false => Ok(()),
        }
    }
}

/// Checks that log start <= snapshot index <= applied index <= commit index.
fn indexes_are_in_order<P: Command>(replica: &Replica<P>) -> Result<(), RawViolation> {
    let node = replica.node();
    let indexes = [
        node.log_start().index,
        node.log().snapshot_position().index,
        replica.applied(),
        node.commit_index(),
    ];
    match indexes.is_sorted() {
        true => Ok(()),
        false => Err((
            "Start, snapshot, applied and committed index rise",
            format!("{indexes:?} of {node}"),
        )),
    }
}

/// Checks that each `applied` command that is kept before the snapshot has its payload, and that their total size is within
/// the limit.
fn kept_is_right<P: Command>(
    replica: &Replica<P>,
    applied: &BTreeMap<LogPosition, u64>,
) -> Result<(), RawViolation> {
    let node = replica.node();
    let (start, snapshot) = (node.log_start(), node.log().snapshot_position());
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
    let most = options.keep_bytes.max(options.catch_up_bytes);
    match cost <= most {
        true => Ok(()),
        false => Err((
            "Kept entries cost no more than they may",
            format!("{cost} of {most} bytes"),
        )),
    }
}

/// Checks that after `first`, each command in the log after the snapshot has the stored payload, and that no other entry
/// has a payload.
fn payloads_are_right<P: Command>(
    replica: &Replica<P>,
    disk: &ReplicaDisk,
    first: u64,
) -> Result<(), RawViolation> {
    let log = replica.node().log();
    let (base, last) = (log.snapshot_position(), log.last_position());
    let start = replica.node().log_start();
    let command_at = |position| {
        let payload = replica.payload(position).map(AsRef::as_ref);
        payload.map(P::read)
    };
    let wrong = |at: LogPosition| {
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
        let is_right = match command {
            None => !is_command,
            Some(None) => false,
            Some(command) => is_command && (stored.is_none() || stored == command),
        };
        // The same index with another term is a different entry.
        let other = LogPosition {
            term: term + Term::new(1),
            index,
        };
        if !is_right || command_at(other).is_some() {
            return wrong(position);
        }
    }
    let after = last.index + LogIndex::new(1);
    for term in [last.term, replica.node().current_term()] {
        let behind = LogPosition { term, index: after };
        if command_at(behind).is_some() || command_at(start).is_some() {
            return wrong(behind);
        }
    }
    Ok(())
}
