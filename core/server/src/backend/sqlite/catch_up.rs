//! [`CatchUp`]: takes a member from a copy of a database to the leader's snapshot, however long that copy has taken.
//!
//! The leader's snapshot has no data: it is only a *marker* with a log position. The member gets the data by copying the
//! database of another member, the *donor*. During the copy and its check, the leader takes newer snapshots, so the copy alone
//! could always be too old. Therefore the donor also sends each entry that it applies from the beginning of the copy on. These
//! entries wait in a [`Backlog`] on the member's disk. Once the copy is installed, the member applies them until it has reached
//! the newest marker. Raft supplies the rest.
//!
//! # Why no acknowledged write depends on a join
//!
//! Accepting a marker drops the log, and acknowledges the marker's position. A leader counts that towards commits, and promotes a
//! learner on it. So a member accepts a marker only when its database **durably** has all entries up to the marker:
//!
//! - The copy is synced and checked before it replaces the database. Entries from the backlog are synced before the next marker.
//! - Until then, Raft sees nothing of the copy or the backlog. The member keeps its log and its vote, and acknowledges only what
//!   it had before. If it crashes, or the donor does, it is merely a member that lags.
//! - The backlog has only entries that the donor has applied. They are committed, so no leader can contradict them.
//!
//! Raft's own argument therefore holds unchanged: for voters as for learners, and under a leader of any release.
//!
//! # What a copy needs
//!
//! | During a copy | Needs | Limit |
//! |---|---|---|
//! | the sender's disk | the WAL grows until the file is sent, by a page for each page that a transaction changes | half of the free space |
//! | the sender's memory | the commands that wait for the link, usually a few | as for a member that lags, and less if memory is short |
//! | the member's disk | the copy beside its own file, and the commands until it has caught up. A `resync` also keeps a backup of that file | the free space; half of the rest |
//! | the member's memory | a few MiB. But a member that still has its log, as in a `resync`, keeps the commands in memory | none |
//!
//! At a limit, the copy fails with `no_room_for_copy` or `cannot_catch_up` in the member's status, and is retried. Both nodes
//! keep running.

use std::sync::Arc;
use std::time::{Duration, Instant};

use raftbare::NodeId;
use raftbare_service::engine::Ahead;
use tracing::info;

use super::database::Database;
use super::open::{OpenDatabase, SqliteEngine};
use crate::storage::database::backlog::{Backlog, Limit};
use crate::storage::database::error::Result;

/// How long one turn applies entries, so that the node keeps answering its leader.
const TIME_PER_TURN: Duration = Duration::from_millis(10);
const PROGRESS_MS: u64 = 5_000;

#[derive(Debug, Default)]
pub(super) struct CatchUp {
    /// The newest marker that was held back.
    marker: Option<Marker>,
    /// The entries after the installed copy, while they can still be needed.
    source: Option<Source>,
    /// Whether the database has entries that are neither synced nor in the log.
    is_unsynced: bool,
}

#[derive(Debug)]
struct Marker {
    from: NodeId,
    index: u64,
    frame: Vec<u8>,
}

/// Reads a backlog. Dropping it ends the transfer.
#[derive(Debug)]
struct Source {
    donor: NodeId,
    backlog: Arc<Backlog>,
    /// The number of bytes that were read from the backlog.
    read: u64,
    /// The last bytes that were read. Those from `start` on are not applied.
    buffer: Vec<u8>,
    start: usize,
    next_progress_ms: u64,
}

/// The result of a turn's work on the backlog.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Progress {
    /// Nothing is left to do for now.
    Idle,
    /// The next turn should follow at once.
    HasMore,
    /// The backlog cannot take this node to the marker, so the node needs another copy.
    Exhausted { donor: NodeId, limit: Option<Limit> },
}

impl CatchUp {
    /// Returns whether the engine may get this packet now. Otherwise the packet is a marker, and is held back.
    pub(super) fn accepts<D: Database>(&mut self, engine: &SqliteEngine<D>, frame: &[u8]) -> bool {
        let Some((from, snapshot)) = engine.replica().snapshot_in(frame) else {
            return true;
        };
        let index = snapshot.position().index.get();
        // Other entries that were applied since the last sync are in the log, and then the replica needs no snapshot.
        let has_it = index <= engine.applied() && !self.is_unsynced;
        if !has_it {
            let frame = frame.to_vec();
            self.marker = Some(Marker { from, index, frame });
        }
        has_it
    }

    /// Returns the index of the marker that is held back, or 0.
    pub(super) fn needed_index(&self) -> u64 {
        self.marker.as_ref().map_or(0, |it| it.index)
    }

    /// Returns the sender of the marker that is held back, if only a new copy can take this node there.
    pub(super) fn needs_copy_from(&self) -> Option<NodeId> {
        let marker = self.marker.as_ref().filter(|_| self.source.is_none());
        marker.map(|it| it.from)
    }

    /// Returns the donor of the installed copy with its backlog, while this node follows that backlog.
    pub(super) fn source(&self) -> Option<(NodeId, &Backlog)> {
        self.source.as_ref().map(|it| (it.donor, &*it.backlog))
    }

    /// Returns the number of bytes that have arrived for the installed copy, and are not applied.
    pub(super) fn unapplied_bytes(&self) -> u64 {
        self.source.as_ref().map_or(0, Source::unapplied_bytes)
    }

    /// Call this when a copy from `donor` has replaced the database.
    pub(super) fn follow(&mut self, donor: NodeId, backlog: Arc<Backlog>) {
        self.source = Some(Source {
            donor,
            backlog,
            read: 0,
            buffer: Vec::new(),
            start: 0,
            next_progress_ms: 0,
        });
    }

    /// Applies some entries of the backlog, if a marker needs them. A command that fails poisons the state.
    pub(super) fn apply<D: Database>(
        &mut self,
        engine: &mut SqliteEngine<D>,
        now_ms: u64,
    ) -> Result<Progress> {
        let (before, needed) = (engine.applied(), self.needed_index());
        let Some(source) = &mut self.source else {
            return Ok(Progress::Idle);
        };
        if self.marker.is_none() {
            // A marker can be on its way, unless the log has taken over, or the cluster has written nothing newer.
            let log_end = engine.replica().node().log().last_position().index.get();
            self.source
                .take_if(|it| log_end > before || it.unapplied_bytes() == 0);
            return Ok(Progress::Idle);
        }
        let progress = source.apply(engine, needed)?;
        self.is_unsynced |= engine.applied() != before;
        if progress == Progress::HasMore && now_ms >= source.next_progress_ms {
            source.next_progress_ms = now_ms + PROGRESS_MS;
            let megabytes_left = source.unapplied_bytes() / 1_000_000;
            info!(megabytes_left, "applying the commands since the copy");
        }
        if let Progress::Exhausted { .. } = progress {
            self.source = None;
        }
        Ok(progress)
    }

    /// Passes the marker to the engine, once the database durably has its index.
    pub(super) fn release_marker<D: Database>(
        &mut self,
        engine: &mut SqliteEngine<D>,
        open: &mut OpenDatabase<D>,
        now_ms: u64,
    ) -> Result<()> {
        let Some(marker) = self.marker.take_if(|it| it.index <= engine.applied()) else {
            return Ok(());
        };
        if self.is_unsynced {
            // The node stops after this turn if the database has failed.
            if open.commit(engine).is_none() {
                return Ok(());
            }
            open.wal.sync()?;
            self.is_unsynced = false;
        }
        engine.receive(marker.from, &marker.frame, now_ms);
        Ok(())
    }
}

impl Source {
    fn unapplied_bytes(&self) -> u64 {
        self.backlog.len() - self.read + (self.buffer.len() - self.start) as u64
    }

    /// Applies entries until the state has the index `needed`.
    fn apply<D: Database>(
        &mut self,
        engine: &mut SqliteEngine<D>,
        needed: u64,
    ) -> Result<Progress> {
        let begun = Instant::now();
        while begun.elapsed() < TIME_PER_TURN {
            if engine.applied() >= needed {
                return Ok(Progress::Idle);
            }
            match engine.apply_ahead(&self.buffer[self.start..]) {
                Ahead::Applied(len) => self.start += len,
                // The end of a pause wakes the node.
                Ahead::Later => return Ok(Progress::Idle),
                Ahead::Failed => return Ok(self.exhausted()),
                Ahead::NeedsBytes => {
                    let has_ended = self.backlog.has_ended();
                    let bytes = self.backlog.read(self.read)?;
                    match (bytes.is_empty(), has_ended) {
                        (true, true) => return Ok(self.exhausted()),
                        (true, false) => return Ok(Progress::Idle),
                        (false, _) => self.refill(&bytes),
                    }
                }
            }
        }
        Ok(Progress::HasMore)
    }

    fn exhausted(&self) -> Progress {
        Progress::Exhausted {
            donor: self.donor,
            limit: self.backlog.limit(),
        }
    }

    fn refill(&mut self, bytes: &[u8]) {
        self.buffer.drain(..self.start);
        self.start = 0;
        self.buffer.extend_from_slice(bytes);
        self.read += bytes.len() as u64;
    }
}
