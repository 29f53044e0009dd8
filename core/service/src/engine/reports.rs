//! [`Reports`]: what nodes know about each other's programs and states.
//!
//! A node asks for reports only while it needs them. Versions before 0.1.4 do not answer. So an entry that they cannot read
//! enters the log only when all members have reported.

use alloc::vec::Vec;

use raftbare::{Node, NodeId};
use serde::{Deserialize, Serialize};

use crate::driver::Stall;

/// The program and the state of a node.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Report {
    /// The version of its program, and the agreed one in its state.
    pub(crate) version: u32,
    pub(crate) agreed: u32,
    pub(crate) applied: u64,
    pub(crate) stall: Option<Stall>,
    /// The index of a command that an operator wants skipped, or 0.
    pub(crate) skip_request: u64,
    pub(crate) checksum: Checksum,
    /// The index of a command at which the node has panicked and which it has never applied, or 0. It has a frame of its
    /// own, because version 0.1.4 drops a report with more bytes.
    #[serde(skip)]
    pub(crate) never_applied: u64,
}

/// The checksum of the state at an index. Before the first one, the index is 0.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checksum {
    pub index: u64,
    pub value: u32,
}

/// The recent reports of the other members.
#[derive(Debug, Default)]
pub(crate) struct Reports {
    /// Each with the time at which it expires.
    received: Vec<(NodeId, u64, Report)>,
    /// How often this node has asked in a row, and when it may do so again.
    rounds: u8,
    next_poll_ms: u64,
    /// This node needs reports for another reason than its version or its stall.
    pub(crate) is_wanted: bool,
    /// Parts of its own report.
    pub(crate) skip_request: u64,
    pub(crate) checksum: Checksum,
    pub(crate) never_applied: u64,
}

impl Reports {
    const POLL_MS: u64 = 400;
    /// A member that has not answered this many questions counts as silent.
    const ROUNDS: u8 = 4;

    pub(crate) fn insert(&mut self, from: NodeId, report: Report, now_ms: u64) {
        let expires_ms = now_ms.saturating_add(Self::POLL_MS * Self::ROUNDS as u64);
        match self.received.iter_mut().find(|it| it.0 == from) {
            Some(row) => *row = (from, expires_ms, report),
            None => self.received.push((from, expires_ms, report)),
        }
    }

    /// Completes the last report of a member.
    pub(crate) fn set_never_applied(&mut self, from: NodeId, index: u64) {
        if let Some(row) = self.received.iter_mut().find(|it| it.0 == from) {
            row.2.never_applied = index;
        }
    }

    /// Drops old reports. Returns whether to ask for new ones now.
    pub(crate) fn must_poll(&mut self, node: &Node, is_needed: bool, now_ms: u64) -> bool {
        self.received
            .retain(|it| now_ms < it.1 && node.config().contains(it.0));
        if !(is_needed || self.is_wanted) {
            (self.rounds, self.next_poll_ms) = (0, 0);
            return false;
        }
        let is_due = now_ms >= self.next_poll_ms && node.leader_id().is_some();
        if is_due {
            self.rounds = self.rounds.saturating_add(1);
            self.next_poll_ms = now_ms.saturating_add(Self::POLL_MS);
        }
        is_due
    }

    /// Returns whether each member had the time to answer.
    pub(crate) fn has_waited(&self) -> bool {
        self.rounds > Self::ROUNDS
    }

    pub(crate) fn of(&self, id: NodeId) -> Option<&Report> {
        self.iter().find(|it| it.0 == id).map(|it| it.1)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (NodeId, &Report)> {
        self.received.iter().map(|it| (it.0, &it.2))
    }

    /// Returns the members whose states are past this index.
    pub(crate) fn past(&self, index: u64) -> impl Iterator<Item = (NodeId, &Report)> {
        self.iter()
            .filter(move |it| it.1.applied >= index && it.1.stall.is_none())
    }
}
