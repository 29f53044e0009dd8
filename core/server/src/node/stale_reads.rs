//! [`StaleReads`]: holds stale reads back while the node replays its log, at a start or to rebuild its state.
//!
//! A node starts with the `Default` state, and cannot replay its log until a leader tells it what is committed. A read of that
//! state would mislead: an empty list of permissions, for example, is worse than an error. So stale reads wait for the replay.
//! They do not wait at a start that has loaded data from a snapshot or a database.

use std::collections::VecDeque;
use std::io::ErrorKind;

use raftbare::replica::Replica;
use raftbare::{LogIndex, LogPosition};
use raftbare_service::engine::{Engine, Error, command_in};
use raftbare_service::{RawMachine as _, StateMachine, encode};

use crate::protocol::encoding::{self, Sink};
use crate::storage::disk::Payload;

/// The stale reads that have no result yet.
pub(super) struct StaleReads<T> {
    /// Each read with its deadline, oldest first.
    waiting: VecDeque<(T, u64)>,
    timeout_ms: u64,
    /// The index up to which the first replay must get, or `None` once the state has data.
    replay_end: Option<u64>,
}

impl<T> StaleReads<T> {
    pub(super) fn new<M: StateMachine>(engine: &Engine<M, Payload>, timeout_ms: u64) -> Self {
        Self {
            waiting: VecDeque::new(),
            timeout_ms,
            replay_end: Some(end_of_data(engine.replica())),
        }
    }

    pub(super) fn push(&mut self, read: T, now_ms: u64) {
        self.waiting
            .push_back((read, now_ms.saturating_add(self.timeout_ms)));
    }

    /// Returns whether a shutdown must wait for a read. The first replay may need a quorum, so it does not wait for that.
    pub(super) fn delays_shutdown(&self) -> bool {
        !self.waiting.is_empty() && self.replay_end.is_none()
    }

    /// Returns the reads that can be served, or have failed. Call this after each turn.
    pub(super) fn take_due<M: StateMachine>(
        &mut self,
        engine: &Engine<M, Payload>,
        now_ms: u64,
    ) -> (Vec<T>, Result<(), Error>) {
        // A state that is being rebuilt is older than what this node has already served.
        let must_wait = self.awaits_replay(engine) || engine.is_rebuilding();
        let (count, result) = match engine.check_version() {
            Ok(()) if must_wait => (
                self.waiting.partition_point(|it| it.1 <= now_ms),
                Err(Error::TimedOut),
            ),
            result => (self.waiting.len(), result),
        };
        (self.waiting.drain(..count).map(|it| it.0).collect(), result)
    }

    fn awaits_replay<M: StateMachine>(&mut self, engine: &Engine<M, Payload>) -> bool {
        let Some(end) = &mut self.replay_end else {
            return false;
        };
        let log = engine.replica().node().log();
        let applied = engine.applied();
        if applied == 0 {
            // An empty node has yet to receive its data.
            *end = end_of_data(engine.replica());
            return *end > 0;
        }
        // A leader can have truncated the log. A halted node has all that it can get.
        let is_replayed =
            applied >= log.last_position().index.get().min(*end) || engine.stall().is_some();
        if is_replayed || has_loaded_data(engine) {
            self.replay_end = None;
        }
        self.replay_end.is_some()
    }
}

/// Returns whether the state has data from a snapshot or a database.
fn has_loaded_data<M: StateMachine>(engine: &Engine<M, Payload>) -> bool {
    let (replica, applied) = (engine.replica(), engine.applied());
    let has_snapshot =
        (1..=applied).contains(&replica.node().log().snapshot_position().index.get());
    match M::is_external_raw() {
        true => has_snapshot || applied > replica.delivered_index().get(),
        // A new cluster takes a snapshot of the `Default` state when it finalizes its first version.
        false => has_snapshot && !is_default(engine.machine()),
    }
}

/// Returns the index of the last write in the log, or else that of the snapshot.
fn end_of_data(replica: &Replica<Payload>) -> u64 {
    let log = replica.node().log();
    let start = log.snapshot_position().index.get();
    let write_at = |index| {
        let term = log.entries().get_term(index)?;
        command_in(replica.payload(LogPosition { term, index })?.as_ref())
    };
    let mut indexes = start + 1..=log.last_position().index.get();
    indexes
        .rfind(|&it| write_at(LogIndex::new(it)).is_some())
        .unwrap_or(start)
}

/// Compares the encodings up to their first difference, so that a large state does not block the node's thread.
fn is_default<M: StateMachine>(machine: &M) -> bool {
    let default = encode(&M::default()).unwrap_or_default();
    let mut rest = &default[..];
    let compare = |part: &[u8]| {
        rest = rest.strip_prefix(part).ok_or(ErrorKind::Other)?;
        Ok(())
    };
    encoding::write(machine, &mut Sink(compare)).is_ok() && rest.is_empty()
}
