//! [`Donor`]: what a node does for the members that copy its database.

use std::time::{Duration, Instant};

use raftbare::replica::Replica;

use super::database::Database;
use super::open::SqliteEngine;
use crate::Problem;
use crate::backend::retention;
use crate::cluster::problem_table::{DONOR_LACKS_ROOM, NEEDS_COPY};
use crate::storage::database::log_queue::LogQueue;
use crate::storage::database::wal::Wal;
use crate::storage::log::Payload;

/// The bounds of the log that waits in memory for a member. Between them, that log may grow to the size of the database.
const LOG_BYTES: (u64, u64) = (64 << 20, 256 << 20);
/// How long the status shows that a copy was aborted. That outlasts the longest pause before the member's next attempt.
const LACK_OF_ROOM_SHOWN: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(super) struct Donor {
    feeds: Vec<Feed>,
    lacks_room_until: Option<Instant>,
}

/// Passes the applied entries to one transfer, without a gap.
#[derive(Debug)]
struct Feed {
    queue: LogQueue,
    /// The index of the last entry that was queued.
    queued: u64,
}

/// Returns the most log that waits in memory for a member, however much memory is free.
pub(super) fn max_log_bytes(wal: &Wal) -> u64 {
    wal.database_len().clamp(LOG_BYTES.0, LOG_BYTES.1)
}

impl Donor {
    /// Returns a queue that gets all entries after `index`.
    pub(super) fn follow(&mut self, index: u64, wal: &Wal) -> LogQueue {
        // The queue's buffer can be twice as large as its content.
        let max_len = retention::memory_limit(2 * max_log_bytes(wal)) / 2;
        let [queue, other_end] = LogQueue::pair(max_len);
        self.feeds.push(Feed {
            queue,
            queued: index,
        });
        other_end
    }

    /// Queues the entries that were applied since the last call. Call this before a snapshot drops them.
    pub(super) fn feed<D: Database>(&mut self, engine: &SqliteEngine<D>) {
        let snapshot_index = engine.replica().node().log().snapshot_position().index;
        self.feeds.retain_mut(|feed| {
            if let Some(replay) = engine.replay(feed.queued) {
                let mut bytes = Vec::new();
                if replay.encode(&mut bytes).is_err() {
                    return false;
                }
                feed.queue.push(&bytes);
                feed.queued = replay.end();
            }
            feed.queue.is_connected() && feed.queued >= snapshot_index.get()
        });
    }

    /// Ends the feeds. Call this when the database is replaced: the new state can be ahead of the log.
    pub(super) fn end_feeds(&mut self) {
        self.feeds.clear();
    }

    /// Returns whether a snapshot that is due must wait for a member that copies the database without the log, or whose transfer
    /// has ended. That member can accept only a snapshot that is not newer than its copy.
    pub(super) fn postpones_snapshot(&self, replica: &Replica<Payload>, wal: &Wal) -> bool {
        let is_waiting =
            |id| retention::needs_snapshot(replica, id) && !retention::is_silent(replica, id);
        if replica.servers().filter(|id| is_waiting(*id)).count() <= self.feeds.len() {
            return false;
        }
        let start = replica.node().log().snapshot_position().index;
        // This log is on the disk, too.
        let max_bytes = max_log_bytes(wal).min(wal.free_disk_space());
        replica.delivered_index().get() - start.get() < replica.options().snapshot_after
            && replica.log_bytes_after(start) < retention::memory_limit(max_bytes)
    }

    /// Call this when the copies were aborted, because the disk lacks room for the WAL.
    pub(super) fn record_lack_of_room(&mut self) {
        self.lacks_room_until = Some(Instant::now() + LACK_OF_ROOM_SHOWN);
    }

    /// Adds this node's lack of room, and explains the members that take no entries because they need a copy.
    pub(super) fn add_problems(
        &self,
        replica: &Replica<Payload>,
        wal: &Wal,
        problems: &mut Vec<Problem>,
    ) {
        let is_sending = wal.has_copy() || !self.feeds.is_empty();
        problems.retain_mut(|problem| match *problem {
            Problem::MemberTakesNothing(node) if retention::needs_snapshot(replica, node) => {
                let trouble = NEEDS_COPY;
                *problem = Problem::Troubled { node, trouble };
                !is_sending
            }
            _ => true,
        });
        if self.lacks_room_until.is_some_and(|it| Instant::now() < it) {
            let (node, trouble) = (replica.node().id(), DONOR_LACKS_ROOM);
            problems.push(Problem::Troubled { node, trouble });
        }
    }
}
