//! [`Retention`]: after a snapshot, a leader keeps the log entries that a lagging member needs. That member would otherwise
//! need a copy of the whole state, and fall behind again during the copy.

use std::collections::BTreeMap;

use raftbare::replica::Replica;
use raftbare::{LogIndex, NodeId};

use crate::Problem;
use crate::cluster::problem_table::OUTRUN;
use crate::storage::log::Payload;
use crate::util::free_space;

#[derive(Debug)]
pub(super) struct Retention {
    /// The bytes that are kept even if no member needs them.
    min_bytes: usize,
    /// Whether entries are kept for a member that does not answer.
    includes_silent: bool,
    /// The members that answer, and have lost entries at the limit. Each has the index from which it can go on.
    outrun: BTreeMap<NodeId, LogIndex>,
}

/// Returns the limit for entries in memory: `max_bytes`, unless less memory is free. The entries themselves use up that
/// memory, so they take at most half of it.
pub(super) fn memory_limit(max_bytes: u64) -> usize {
    usize::try_from(max_bytes.min(free_space::memory())).unwrap_or(usize::MAX)
}

/// Returns whether this node leads, and the log of a member ends before the entries that this node still has.
pub(super) fn needs_snapshot(replica: &Replica<Payload>, id: NodeId) -> bool {
    let node = replica.node();
    node.match_index(id)
        .is_some_and(|it| it < node.log_start().index)
}

pub(super) fn is_silent(replica: &Replica<Payload>, id: NodeId) -> bool {
    replica.problems().any(|it| it == Problem::MemberSilent(id))
}

impl Retention {
    pub(super) fn new(replica: &Replica<Payload>, includes_silent: bool) -> Self {
        Self {
            min_bytes: replica.options().keep_bytes,
            includes_silent,
            outrun: BTreeMap::new(),
        }
    }

    /// Decides how many entries outlive the snapshot that begins now. A member that needs more than `max_bytes` gets none.
    pub(super) fn before_snapshot(&mut self, replica: &mut Replica<Payload>, max_bytes: u64) {
        let node = replica.node();
        let mut keep_bytes = self.min_bytes;
        for id in replica.servers() {
            let is_silent = is_silent(replica, id);
            let needs_after = match node.match_index(id) {
                None => continue,
                Some(_) if is_silent && !self.includes_silent => continue,
                Some(index) if !needs_snapshot(replica, id) => index,
                // A new leader does not know where the log of a silent member ends.
                Some(_) if is_silent => node.log_start().index,
                Some(_) => node.log().snapshot_position().index,
            };
            let bytes = replica.log_bytes_after(needs_after);
            // The new snapshot replaces the one that this member has begun to receive.
            let must_start_over = replica.snapshot_progress(id).is_some_and(|it| it > 0);
            if !must_start_over && (bytes <= keep_bytes || bytes <= memory_limit(max_bytes)) {
                keep_bytes = keep_bytes.max(bytes);
            } else if !is_silent {
                self.outrun.insert(id, replica.delivered_index());
            }
        }
        replica.set_keep_bytes(keep_bytes);
    }

    /// Forgets the members that have caught up or gone. Call this in each turn.
    pub(super) fn step(&mut self, replica: &Replica<Payload>) {
        let node = replica.node();
        self.outrun.retain(|&id, needed| {
            node.match_index(id)
                .is_some_and(|matched| matched < *needed)
                && !is_silent(replica, id)
        });
    }

    pub(super) fn add_problems(&self, problems: &mut Vec<Problem>) {
        let trouble = OUTRUN;
        for &node in self.outrun.keys() {
            let problem = Problem::Troubled { node, trouble };
            // The replica can have noticed it too.
            if !problems.contains(&problem) {
                problems.push(problem);
            }
        }
    }
}
