//! Answers the inquiries of a [`Monitor`](crate::Monitor) on the node's thread.

use raftbare_service::StateMachine;

use super::Node;
use crate::inbox::Inquiry;
use crate::telemetry::metrics::{render, render_tls};

impl<M: StateMachine + Send> Node<M> {
    pub(super) fn on_inquiry(&mut self, inquiry: Inquiry, now_ms: u64) {
        match inquiry {
            Inquiry::Metrics(sender) => {
                let metrics = render(
                    &self.engine,
                    &self.requests,
                    self.disk.times(),
                    &self.work,
                    &self.status.borrow(),
                    self.control.diagnostics(),
                    self.backend.wal_bytes(),
                );
                let _ = sender.send(metrics + &render_tls(&self.tls_watch.inspection()));
            }
            Inquiry::Read(_) if self.control.is_shutting_down() => {}
            Inquiry::Read(probe) if self.control.consistency_check().is_quarantined() => {
                let _ = probe.sender.send(false);
            }
            Inquiry::Read(probe) => match self.engine.read(now_ms) {
                Ok(id) => drop(self.read_probes.insert(id, probe)),
                Err(_) => drop(probe.sender.send(false)),
            },
        }
    }
}
