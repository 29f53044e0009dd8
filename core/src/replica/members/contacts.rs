//! [`Contacts`]: how long ago the other members answered their leader, and made progress.

use alloc::vec::Vec;

use crate::{LogIndex, MessageSeqNo, Node, NodeId};

/// The other members as their leader sees them. Time is counted in timeouts of the leader.
#[derive(Debug, Clone, Default)]
pub(crate) struct Contacts {
    /// Ids rising.
    rows: Vec<Contact>,
}

#[derive(Debug, Clone, Copy)]
struct Contact {
    id: NodeId,
    /// The newest call that it had answered at the last timeout.
    answered: Option<MessageSeqNo>,
    /// Whether it has given another sign of life since the last timeout.
    is_alive: bool,
    /// Number of timeouts since the last answer or other sign of life.
    silent_timeouts: u32,
    progress: Progress,
    /// Number of timeouts before which it has answered, without any progress since.
    idle_timeouts: u32,
}

/// How much a follower has.
#[derive(Debug, Clone, Copy)]
struct Progress {
    match_index: LogIndex,
    /// Bytes of the snapshot that it is being sent.
    snapshot: u64,
}

impl Contacts {
    /// Notes a timeout of this node. `has_sent` is whether anything has left since the one before: if not, nobody
    /// could answer.
    pub(crate) fn note_timeout(
        &mut self,
        node: &Node,
        has_sent: bool,
        snapshot_progress: impl Fn(NodeId) -> Option<u64>,
    ) {
        // Forgets all rows if this node does not lead.
        self.rows.retain(|row| node.match_index(row.id).is_some());
        if !node.role().is_leader() {
            return;
        }
        let last_index = node.log().last_position().index;
        for id in node.peers() {
            let place = self.rows.binary_search_by_key(&id, |row| row.id);
            let place = place.unwrap_or_else(|place| {
                self.rows.insert(place, Contact::new(id));
                place
            });
            if let Some(row) = self.rows.get_mut(place) {
                let progress = Progress {
                    match_index: node.match_index(id).unwrap_or(LogIndex::ZERO),
                    snapshot: snapshot_progress(id).unwrap_or_default(),
                };
                row.note_timeout(node.last_answer(id), progress, last_index, has_sent);
            }
        }
    }

    /// Notes a sign of life other than an answer.
    pub(crate) fn note_alive(&mut self, id: NodeId) {
        if let Some(row) = self.rows.iter_mut().find(|row| row.id == id) {
            row.is_alive = true;
        }
    }

    /// Returns whether this member has answered during the last `timeouts` timeouts.
    pub(crate) fn has_answered(&self, node: &Node, id: NodeId, timeouts: u32) -> bool {
        let answered = node.last_answer(id);
        let is_recent = |row: &Contact| row.answered != answered || row.silent_timeouts < timeouts;
        answered.is_some() && self.row(id).is_none_or(is_recent)
    }

    /// Returns the number of timeouts since this member has answered, or since it became a member.
    pub(crate) fn silent_timeouts(&self, id: NodeId) -> u32 {
        self.row(id).map_or(0, |row| row.silent_timeouts)
    }

    /// Returns the number of timeouts for which this member has answered, but has taken none of the entries that it
    /// lacks.
    pub(crate) fn idle_timeouts(&self, id: NodeId) -> u32 {
        self.row(id).map_or(0, |row| row.idle_timeouts)
    }

    fn row(&self, id: NodeId) -> Option<&Contact> {
        let place = self.rows.binary_search_by_key(&id, |row| row.id).ok()?;
        self.rows.get(place)
    }
}

impl Contact {
    fn new(id: NodeId) -> Self {
        Self {
            id,
            answered: None,
            is_alive: false,
            silent_timeouts: 0,
            progress: Progress {
                match_index: LogIndex::ZERO,
                snapshot: 0,
            },
            idle_timeouts: 0,
        }
    }

    fn note_timeout(
        &mut self,
        answered: Option<MessageSeqNo>,
        progress: Progress,
        last_index: LogIndex,
        has_sent: bool,
    ) {
        let has_answered = answered != self.answered;
        if core::mem::take(&mut self.is_alive) || has_answered {
            self.silent_timeouts = 0;
        } else if has_sent {
            self.silent_timeouts = self.silent_timeouts.saturating_add(1);
        }
        let has_more = progress.match_index > self.progress.match_index
            || progress.snapshot > self.progress.snapshot;
        if has_more || progress.match_index == last_index {
            self.idle_timeouts = 0;
        } else if has_answered {
            self.idle_timeouts = self.idle_timeouts.saturating_add(1);
        }
        self.answered = answered;
        self.progress = progress;
    }
}
