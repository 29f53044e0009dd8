//! [`Reports`]: what members tell each other about their versions and states.
//!
//! A node polls for reports only while it needs them.

use alloc::vec::Vec;

use raftbare::{Node, NodeId};
use serde::{Deserialize, Serialize};

use crate::driver::Stall;

/// The version and the apply progress of a node. The order of the serialized fields is a wire format, and no field can be
/// added, because a receiver drops a longer report.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Report {
    /// The version of the node's binary.
    pub(crate) version: u32,
    /// The finalized version in the node's state.
    pub(crate) finalized: u32,
    /// The last applied index.
    pub(crate) applied: u64,
    /// Where and why apply is halted.
    pub(crate) stall: Option<Stall>,
    /// The index of a command that an operator has asked to skip, or 0. On the wire, see [`pack`](Self::pack).
    pub(crate) skip_request: u64,
    /// The newest periodic checksum that the node has published.
    pub(crate) checksum: Checksum,
    /// The index of a command that has panicked on the node, and that the node has never applied, or 0. This field
    /// travels in a separate frame after the report. If that frame is lost, the 0 only delays a skip.
    #[serde(skip)]
    pub(crate) never_applied: u64,
    /// See [`pack`](Self::pack).
    #[serde(skip)]
    pub(super) flags: Flags,
}

/// The upgrade status of a node. The bits are a wire format.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Flags(u8);

impl Flags {
    /// The cluster must not finalize an upgrade.
    pub(super) const HOLDS_UPGRADE: u8 = 1;
    /// An operator has asked the node to finalize its version.
    pub(super) const REQUESTS_FINALIZATION: u8 = 2;
    /// The node can send its state in the finalized version.
    pub(super) const CAN_DOWNGRADE: u8 = 4;
    /// The node holds the upgrade because it rejects a migration step.
    pub(super) const REJECTS_STEP: u8 = 8;
    /// The node leads, and a finalization request waits while the node checks the migration steps.
    pub(super) const CHECKS_STEPS: u8 = 16;

    pub(super) fn has(self, flag: u8) -> bool {
        self.0 & flag != 0
    }

    pub(super) fn set(&mut self, flag: u8, is_set: bool) {
        self.0 = if is_set {
            self.0 | flag
        } else {
            self.0 & !flag
        };
    }
}

impl Report {
    /// No log index has this bit.
    const NO_INDEX: u64 = 1 << 63;

    /// Returns the version that a binary needs to read the state that the node sends.
    pub(crate) fn exported_version(&self) -> u32 {
        if self.flags.has(Flags::CAN_DOWNGRADE) {
            self.finalized
        } else {
            self.version
        }
    }

    /// Prepares the report for sending. A receiver drops a longer report, and a separate frame with a hold could be lost.
    /// So the flags and the version travel in `skip_request`, which only a halted node needs:
    ///
    /// | Bits | Content |
    /// |---|---|
    /// | 63 | set, which no log index has |
    /// | 32 to 39 | the flags |
    /// | 0 to 31 | the version of the binary |
    ///
    /// A halted node sends no flags. It needs no hold, because a leader treats a halt like a hold.
    pub(super) fn pack(&mut self) {
        if self.flags.0 != 0 && self.stall.is_none() {
            self.skip_request =
                Self::NO_INDEX | u64::from(self.flags.0) << 32 | u64::from(self.version);
        }
    }

    /// Reverses [`pack`](Self::pack).
    pub(super) fn unpack(&mut self) {
        if self.skip_request >= Self::NO_INDEX {
            let [version @ .., flags, _, _, _] = self.skip_request.to_le_bytes();
            self.skip_request = 0;
            self.version = u32::from_le_bytes(version);
            self.flags = Flags(flags);
        }
    }
}

/// The checksum of the state at a log index.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct Checksum {
    /// The last applied index of the state, or 0 if there is no checksum yet.
    pub index: u64,
    /// The checksum.
    pub value: u32,
}

/// The last report of a member.
#[derive(Debug)]
struct Received {
    sender: NodeId,
    /// The time of arrival plus [`Reports::VALID_MS`].
    expires_ms: u64,
    report: Report,
}

/// The recent reports of the other members, and the polling for them.
///
/// | State | `polls` | A missing report means |
/// |---|---|---|
/// | idle | 0 | nothing |
/// | polling | 1 to [`MAX_MISSED_POLLS`](Self::MAX_MISSED_POLLS) | that the member may still respond |
/// | [has waited](Self::has_waited) | more, and polls continue | that the member is unreachable, or its release is too old |
///
/// Each poll advances the state, and polls happen only while a leader is known. The state returns to idle as soon as no
/// reports are needed. Reports are accepted in every state.
///
/// These invariants hold after each [`must_poll`](Self::must_poll), which runs in every turn:
///
/// - There is at most one report for each sender. The sender is in the configuration, and the report has not expired.
/// - `next_poll_ms` is 0 exactly in the idle state, so that the first poll is not delayed.
#[derive(Debug, Default)]
pub(crate) struct Reports {
    received: Vec<Received>,
    /// The number of consecutive polls.
    polls: u8,
    next_poll_ms: u64,
    /// Whether session expiry needs reports.
    pub(crate) is_wanted: bool,
    /// The number of callers that wait for `skip_request`.
    pub(crate) skip_callers: u8,
    /// This field and the next three are the stored parts of this node's own [`Report`].
    pub(crate) skip_request: u64,
    pub(crate) checksum: Checksum,
    pub(crate) never_applied: u64,
    pub(super) flags: Flags,
}

impl Reports {
    const POLL_MS: u64 = 400;
    /// A member that has not responded to this many polls counts as unreachable.
    const MAX_MISSED_POLLS: u8 = 4;
    /// How long a report counts. Its sender can have restarted with another binary, so old reports prove nothing.
    const VALID_MS: u64 = Self::POLL_MS * Self::MAX_MISSED_POLLS as u64;

    /// Replaces the last report of a member.
    pub(crate) fn insert(&mut self, from: NodeId, report: Report, now_ms: u64) {
        let received = Received {
            sender: from,
            expires_ms: now_ms.saturating_add(Self::VALID_MS),
            report,
        };
        match self.received.iter_mut().find(|last| last.sender == from) {
            Some(last) => *last = received,
            None => self.received.push(received),
        }
        debug_assert!(self.iter().filter(|(id, _)| *id == from).count() == 1);
    }

    /// Completes the last report of a member.
    pub(crate) fn set_never_applied(&mut self, from: NodeId, index: u64) {
        if let Some(last) = self.received.iter_mut().find(|last| last.sender == from) {
            last.report.never_applied = index;
        }
    }

    /// Drops the reports that have expired or are not from members. Returns whether to poll now, and counts that poll.
    #[inline]
    pub(crate) fn must_poll(&mut self, node: &Node, is_needed: bool, now_ms: u64) -> bool {
        debug_assert!((self.polls == 0) == (self.next_poll_ms == 0));
        if !self.received.is_empty() {
            self.received
                .retain(|last| now_ms < last.expires_ms && node.config().contains(last.sender));
        }
        if !(is_needed || self.is_wanted) {
            self.restart_polling();
            return false;
        }
        // Without a leader, this node may be the one that is cut off, so the silence of others must not count.
        let is_due = now_ms >= self.next_poll_ms && node.leader_id().is_some();
        if is_due {
            self.polls = self.polls.saturating_add(1);
            self.next_poll_ms = now_ms.saturating_add(Self::POLL_MS);
        }
        is_due
    }

    /// Returns to the idle state, so that the silence of a member counts only after new polls.
    pub(crate) fn restart_polling(&mut self) {
        self.polls = 0;
        self.next_poll_ms = 0;
    }

    /// Returns whether each member has had time to respond.
    pub(crate) fn has_waited(&self) -> bool {
        self.polls > Self::MAX_MISSED_POLLS
    }

    /// Returns the report of a member.
    pub(crate) fn of(&self, id: NodeId) -> Option<&Report> {
        let last = self.received.iter().find(|last| last.sender == id)?;
        Some(&last.report)
    }

    /// Returns the report of a member, if it has arrived at this time or later.
    pub(super) fn since(&self, id: NodeId, time_ms: u64) -> Option<&Report> {
        let last = self.received.iter().find(|last| last.sender == id)?;
        (last.expires_ms >= time_ms.saturating_add(Self::VALID_MS)).then_some(&last.report)
    }

    /// Returns each report with its sender.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (NodeId, &Report)> {
        self.received.iter().map(|last| (last.sender, &last.report))
    }

    /// Returns the members that have applied this index, and whose apply is not halted.
    pub(crate) fn past(&self, index: u64) -> impl Iterator<Item = (NodeId, &Report)> {
        self.iter()
            .filter(move |(_, report)| report.applied >= index && report.stall.is_none())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::format::decode;

    #[test]
    fn the_flag_of_a_rehearsal_has_the_bit_of_release_0_1_7() {
        let mut report: Report = decode(&[3, 2, 9, 0, 0, 8, 7]).unwrap();
        report.skip_request = 0x8000_0010_0000_0003;
        report.unpack();
        assert_eq!(report.flags, Flags(Flags::CHECKS_STEPS));
    }
}
