//! Decides when a running node stores its metadata: for a new identity, and for the [commit mark](super::commit_mark).

use core::mem::take;

use raftbare_service::StateMachine;

use super::event_loop::EventLoop;
use super::images;
use crate::board::Board;
use crate::link::Network;
use crate::store::Metadata;

impl<M: StateMachine, N: Network, B: Board> EventLoop<'_, M, N, B> {
    /// Returns the metadata to store now, if any.
    pub(super) fn due_metadata(&mut self, now_ms: u64) -> Option<Metadata> {
        let replica = self.engine.replica();
        let has_leader = replica.node().leader_id().is_some();
        let has_sum = self.has_sum();
        // Unlike the node's commit index, these cover only entries that are in this flash: the driver's storage is
        // asynchronous, so a snapshot counts only once it is stored.
        let index = match has_sum {
            true => self.engine.applied(),
            false => replica.delivered_index().get(),
        };
        let unsaved = self.gate.unsaved();
        let mark = &mut self.commit_mark;
        let is_raised = unsaved.is_none()
            && (mark.take_turn(index, has_leader, now_ms)
                || (has_sum && mark.has_old_sum(index, images::snapshot_index(replica))));
        if !(take(&mut mark.is_outdated) || is_raised || unsaved.is_some()) {
            return None;
        }
        mark.metadata.identity = unsaved.unwrap_or(self.gate.identity());
        if is_raised {
            mark.metadata.commit_index = index;
            if self.io.board.image_id().is_some() {
                let state = has_sum.then(|| self.engine.replicated());
                images::renew_sum::<M, B>(&mut mark.metadata, state);
            }
        }
        Some(mark.metadata)
    }
}
