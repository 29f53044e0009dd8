//! [`StaleReads`]: holds stale reads back while the node replays its log, at a start or to rebuild its state.
//!
//! A node starts with its snapshot, and cannot replay its log until a leader tells it what is committed. A read of that
//! state would mislead: an old list of permissions, for example, is worse than an error. So stale reads wait for the replay.

use std::collections::VecDeque;

use raftbare::replica::Replica;
use raftbare::{LogIndex, LogPosition};
use raftbare_service::StateMachine;
use raftbare_service::engine::{Engine, Error, command_in};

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
        if is_replayed {
            self.replay_end = None;
        }
        self.replay_end.is_some()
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
