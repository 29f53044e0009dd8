//! [`Sending`]: the snapshots that a leader sends, chunk by chunk (§7).
//!
//! Safety does not depend on this module. The follower verifies the checksum, and no reply to a chunk raises a match index.

use alloc::vec::Vec;

use super::envelope::ChunkReply;
use super::options::ReplicaOptions;
use super::snapshot::Snapshot;
use super::window::Window;
use crate::{Node, NodeId};

/// §7: returns whether the node still leads the term in which its transfers began. A follower must know the term of each chunk.
///
/// The role does not tell: a sole voter can step down and win again between two batches. Its new term is then not in a batch yet.
pub(super) fn may_continue_transfers(node: &Node) -> bool {
    node.role().is_leader() && !node.actions().save_current_term
}

/// The transfers of the stored snapshot: one for each follower that needs it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Sending(Vec<Transfer>);

/// One snapshot transfer: go-back-N with cumulative acknowledgements. Each reply has the offset that the follower needs next.
///
/// | Event | Effect |
/// |---|---|
/// | the offset is above `acknowledged` | the window advances; at `len`, the transfer ends |
/// | the offset repeats, with more than one chunk in flight | fast retransmit: rewind to that offset, once |
/// | the offset is lower, and a timeout has passed without progress | the follower has started over: rewind to that offset |
/// | the [`ResendTimer`] expires | rewind to `acknowledged` |
/// | the leader stores another snapshot | the transfer restarts at zero |
/// | the follower answers no chunk for too long, or can continue with entries | the transfer ends |
///
/// Invariants: `acknowledged <= next`, and the bytes between them are in flight. If there are none, one chunk may be sent
/// whatever the window.
#[derive(Debug, Clone)]
struct Transfer {
    to: NodeId,
    /// Length of the snapshot.
    len: u64,
    /// Number of bytes that the follower has acknowledged.
    acknowledged: u64,
    /// The next byte to send.
    next: u64,
    /// Bytes before this one may have been sent twice.
    resent_to: u64,
    /// Whether the bytes from `acknowledged` on were sent again because of a duplicate acknowledgement.
    has_fast_retransmitted: bool,
    /// Whether the follower has reported a wrong checksum.
    was_damaged: bool,
    window: Window,
    timer: ResendTimer,
}

/// The retransmission timer of a transfer, in timeouts of the leader. It adapts to a slow link or store.
///
/// | From | To | When |
/// |---|---|---|
/// | waiting | overtaken | the follower answers a heartbeat, and `resend_after` is at most one timeout away |
/// | overtaken | waiting, with a backoff | the follower answers another heartbeat: the timer expires |
/// | any | waiting, for the base timeout | the follower acknowledges new bytes |
#[derive(Debug, Clone, Copy)]
struct ResendTimer {
    /// Timeouts since the last reply to a chunk.
    since_reply: u32,
    /// Timeouts since the follower last acknowledged new bytes.
    since_progress: u32,
    /// The longest wait for progress that was not due to a lost chunk.
    longest_pause: u32,
    /// Timeouts without progress after which bytes are sent again.
    resend_after: u32,
    /// Whether the follower has answered a call although its chunks are overdue.
    is_overtaken: bool,
}

impl Sending {
    /// Returns whether no snapshot is being sent.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Begins to send a snapshot of this length to a follower, unless a transfer to it is in progress.
    pub(crate) fn begin(&mut self, to: NodeId, len: u64) {
        if self.0.iter().all(|transfer| transfer.to != to) {
            self.0.push(Transfer::new(to, len));
        }
    }

    /// Restarts all transfers with another snapshot.
    pub(crate) fn restart(&mut self, len: u64) {
        for transfer in &mut self.0 {
            *transfer = Transfer::new(transfer.to, len);
        }
    }

    /// Keeps only the transfers to followers for which `is_kept` returns `true`.
    pub(crate) fn retain(&mut self, is_kept: impl Fn(NodeId) -> bool) {
        self.0.retain(|transfer| is_kept(transfer.to));
    }

    /// Records a timeout of the leader. Ends transfers whose followers have answered no chunk for too long. `has_answered`
    /// returns whether a follower has answered a call since the last timeout.
    pub(crate) fn on_timeout(
        &mut self,
        options: &ReplicaOptions,
        has_answered: impl Fn(NodeId) -> bool,
    ) {
        for transfer in &mut self.0 {
            transfer.window.on_timeout();
            let has_answered = has_answered(transfer.to);
            // With a budget, an outage only pauses the transfer. `Replica::end_silent_transfers` ends it.
            let is_paused = !has_answered && options.catch_up_bytes > 0;
            if !is_paused && transfer.timer.on_timeout(has_answered) {
                transfer.rewind(transfer.acknowledged);
            }
        }
        self.0
            .retain(|transfer| transfer.timer.since_reply <= options.transfer_timeouts);
    }

    /// Records how much a follower has stored. Returns whether that is the whole snapshot.
    pub(crate) fn record_reply(
        &mut self,
        reply: ChunkReply,
        snapshot: &Snapshot,
        options: &ReplicaOptions,
    ) -> bool {
        if reply.position != snapshot.position() || reply.checksum != snapshot.checksum() {
            return false;
        }
        self.0
            .retain(|transfer| transfer.to != reply.from || reply.next_offset < transfer.len);
        if let Some(transfer) = self.0.iter_mut().find(|transfer| transfer.to == reply.from) {
            transfer.record_reply(reply.next_offset, bytes(options.chunk_bytes));
        }
        reply.next_offset >= snapshot.len()
    }

    /// Records that the snapshot has arrived at this follower with a wrong checksum.
    pub(crate) fn record_wrong_checksum(&mut self, to: NodeId) {
        if let Some(transfer) = self.0.iter_mut().find(|transfer| transfer.to == to) {
            transfer.was_damaged = true;
            transfer.timer.since_reply = 0;
        }
    }

    /// Returns whether the snapshot has arrived at this follower with a wrong checksum.
    pub(crate) fn was_damaged(&self, to: NodeId) -> bool {
        self.0
            .iter()
            .any(|transfer| transfer.to == to && transfer.was_damaged)
    }

    /// Returns whether a chunk can be sent now.
    pub(crate) fn is_due(&self, options: &ReplicaOptions) -> bool {
        self.due(options).is_some()
    }

    /// Returns the follower that gets the next chunk, and the first byte of the chunk.
    pub(crate) fn due(&self, options: &ReplicaOptions) -> Option<(NodeId, u64)> {
        let transfer = self.0.iter().find(|transfer| transfer.is_due(options))?;
        Some((transfer.to, transfer.next))
    }

    /// Records a chunk that is sent, up to the byte before `end`.
    pub(crate) fn record_sent(&mut self, to: NodeId, end: u64) {
        if let Some(transfer) = self.0.iter_mut().find(|transfer| transfer.to == to) {
            // A snapshot without bytes is sent as one chunk, too.
            transfer.next = end.max(1);
        }
    }

    /// Returns whether a follower has acknowledged something lately.
    pub(crate) fn makes_progress(&self) -> bool {
        self.0.iter().any(|transfer| transfer.timer.is_steady())
    }

    /// Like [`makes_progress`](Self::makes_progress), but a follower that has a part of the snapshot may pause.
    pub(crate) fn is_under_way(&self) -> bool {
        self.0
            .iter()
            .any(|transfer| transfer.acknowledged > 0 || transfer.timer.is_steady())
    }

    /// Returns whether a transfer can still succeed, as far as the leader knows.
    pub(crate) fn has_undamaged(&self) -> bool {
        self.0.iter().any(|transfer| !transfer.was_damaged)
    }

    /// Returns the number of bytes that this follower has acknowledged.
    pub(crate) fn progress(&self, to: NodeId) -> Option<u64> {
        let transfer = self.0.iter().find(|transfer| transfer.to == to)?;
        Some(transfer.acknowledged)
    }
}

impl Transfer {
    fn new(to: NodeId, len: u64) -> Self {
        Self {
            to,
            len,
            acknowledged: 0,
            next: 0,
            resent_to: 0,
            has_fast_retransmitted: false,
            was_damaged: false,
            window: Window::default(),
            timer: ResendTimer::NEW,
        }
    }

    fn is_due(&self, options: &ReplicaOptions) -> bool {
        let in_flight = self.next.saturating_sub(self.acknowledged);
        let with_next = in_flight.saturating_add(bytes(options.chunk_bytes));
        let has_room = in_flight <= self.window.size()
            && with_next <= bytes(options.max_snapshot_bytes_in_flight);
        self.next < self.len.max(1) && (in_flight == 0 || has_room)
    }

    fn record_reply(&mut self, offset: u64, chunk_bytes: u64) {
        self.timer.since_reply = 0;
        if offset > self.acknowledged {
            let end = self.next.min(offset);
            self.window
                .record_acknowledged(end.saturating_sub(self.acknowledged));
            self.timer.record_progress(offset > self.next);
            self.acknowledged = offset;
            self.next = self.next.max(offset);
            self.has_fast_retransmitted = false;
        } else if offset < self.acknowledged {
            // The follower has restarted, or found the bytes damaged, unless this is a late reply.
            if self.timer.since_progress > 0 {
                self.rewind(offset);
            }
        } else if self.next.saturating_sub(offset) > chunk_bytes
            && !self.has_fast_retransmitted
            && offset != self.resent_to
        {
            // A duplicate acknowledgement means that the chunk at `offset` is lost. The exception is a spurious
            // retransmission, which the follower acknowledges with `resent_to`.
            self.rewind(offset);
            self.has_fast_retransmitted = true;
        }
    }

    /// Retransmits from this offset on, beginning with one chunk.
    fn rewind(&mut self, offset: u64) {
        self.resent_to = self.resent_to.max(self.next);
        self.acknowledged = offset;
        self.next = offset;
        self.window.record_loss();
    }
}

fn bytes(len: usize) -> u64 {
    u64::try_from(len).unwrap_or(u64::MAX)
}

impl ResendTimer {
    /// Timeouts without progress before the first retransmission.
    const FIRST_RESEND: u32 = 8;
    /// Maximum number of timeouts between retransmissions, unless the base timeout is longer.
    const MAX_BACKOFF: u32 = 64;

    const NEW: Self = Self {
        since_reply: 0,
        since_progress: 0,
        longest_pause: 0,
        resend_after: Self::FIRST_RESEND,
        is_overtaken: false,
    };

    /// The timeout before any backoff. Shorter pauses are normal for this follower.
    fn base_timeout(&self) -> u32 {
        let twice = self.longest_pause.saturating_mul(2);
        twice.max(Self::FIRST_RESEND)
    }

    fn is_steady(&self) -> bool {
        self.since_progress < self.base_timeout()
    }

    /// Records progress. The preceding pause is attributed to a slow follower, not to loss, if nothing was
    /// retransmitted or the reply acknowledges more than the retransmitted bytes.
    fn record_progress(&mut self, is_beyond_resent: bool) {
        let has_resent = self.resend_after > self.base_timeout();
        if is_beyond_resent || !has_resent {
            self.longest_pause = self.longest_pause.max(self.since_progress);
        }
        self.since_progress = 0;
        self.is_overtaken = false;
        self.resend_after = self.base_timeout();
    }

    /// Records a timeout. Returns whether to send bytes again.
    ///
    /// Chunks count as lost only if the follower answers the heartbeats behind them. Otherwise they are still in flight, or
    /// the follower is down. One reply is not enough: it can overtake the reply to a chunk that is being stored.
    fn on_timeout(&mut self, has_answered: bool) -> bool {
        self.since_reply = self.since_reply.saturating_add(1);
        self.since_progress = self.since_progress.saturating_add(1);
        let resends = has_answered && self.is_overtaken;
        if resends {
            let base_timeout = self.base_timeout();
            let backoff = self.resend_after.saturating_add(base_timeout);
            let backoff = backoff.min(Self::MAX_BACKOFF).max(base_timeout);
            self.resend_after = self.since_progress.saturating_add(backoff);
        }
        let is_due_next = self.since_progress.saturating_add(1) >= self.resend_after;
        self.is_overtaken = is_due_next && (self.is_overtaken || has_answered);
        resends
    }
}
