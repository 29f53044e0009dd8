//! The node's part in a graceful shutdown: it finishes the pending calls, and warns if the cluster depends on it.

use raftbare_service::StateMachine;
use raftbare_service::control_plane::Departure;
use tracing::warn;

use super::Node;
use crate::Stop;

const NO_HANDOVER: &str = "no other server has taken over the leadership, so the service may be down until this node is \
                           back. Keep its data directory, which can hold the only copy of recent writes";

impl<M: StateMachine + Send> Node<M> {
    /// Begins a graceful shutdown, unless one is in progress.
    pub(super) fn begin_shutdown(&mut self, now_ms: u64) {
        self.drain.begin();
        self.hand_over_if_drained(now_ms);
    }

    /// From the handover on, the node accepts no new calls. So it waits for the HTTP requests that have yet to make their calls.
    fn hand_over_if_drained(&mut self, now_ms: u64) {
        if self.control.is_shutting_down() || !self.drain.has_ended() {
            return;
        }
        // This is a copy, because a log that blocks must not hold the lock of the status.
        let status = self.status.borrow().clone();
        let id = status.id;
        let tolerance = &status.fault_tolerance;
        let is_critical = tolerance.critical_members.iter().any(|it| it.contains(&id));
        if is_critical && !status.is_only_server() {
            warn!(id, "this node shuts down although {tolerance}");
        }
        self.control.begin_shutdown(&self.engine, now_ms);
    }

    /// Advances a graceful shutdown. Returns the reason to stop, once the leadership is handed over and no call is pending.
    pub(super) fn poll_shutdown(&mut self, now_ms: u64) -> Option<Stop> {
        self.hand_over_if_drained(now_ms);
        let departure = self.control.poll_shutdown(&mut self.engine, now_ms)?;
        if !self.pending_calls.is_empty()
            || !self.due_reads.is_empty()
            || self.stale_reads.delays_shutdown()
        {
            return None;
        }
        if departure == Departure::Clean {
            return Some(Stop::shut_down());
        }
        let id = self.engine.replica().node().id().get();
        warn!(id, "{NO_HANDOVER}");
        Some(Stop::shut_down().map_text(|it| format!("{it}, but {NO_HANDOVER}")))
    }
}
