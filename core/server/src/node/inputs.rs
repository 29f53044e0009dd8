//! Passes each [`Input`] to the part of the node that it concerns. Its effects leave the node in the next turn.

use std::time::Duration;

use raftbare::NodeId;
use raftbare_service::StateMachine;
use raftbare_service::engine::Change;
use tracing::info;

use super::Node;
use crate::Stop;
use crate::inbox::{Input, VisitContext};
use crate::net::handshake::PeerInfo;
use crate::storage::open::failure;
use crate::util::tasks::discard;

impl<M: StateMachine + Send> Node<M> {
    /// Returns an error if the node must stop at once.
    pub(super) fn handle_input(&mut self, input: Input, now_ms: u64) -> Result<(), Stop> {
        if !input.is_routine() {
            self.last_rebuild.expire();
        }
        match input {
            // The visualizer can cut the links of a node that it watches.
            Input::Frame(..) | Input::FrameProgress(_) if self.recording.is_partitioned() => {}
            Input::Frame(from, bytes, permit) => {
                self.on_frame(from, &bytes, now_ms);
                drop(permit);
            }
            Input::FrameProgress(from) => {
                self.control
                    .on_partial_frame(&mut self.engine, from, now_ms);
            }
            Input::Call(call, then) if !self.drain.has_begun() => {
                self.submit_call(call, then, now_ms);
            }
            Input::Calls(calls) if !self.control.is_shutting_down() => {
                for (call, then) in calls {
                    self.submit_call(call, then, now_ms);
                }
            }
            // The node is shutting down. Callers get the reason once it has stopped.
            Input::Call(..) | Input::Calls(_) => {}
            Input::DiskDone(done) => {
                let done = (*done).map_err(failure)?;
                discard(self.engine.finish(done.into()));
            }
            Input::Discovered(report) => {
                if let Some(initial_cluster) = report.initial_cluster {
                    self.bootstrap_cluster(initial_cluster, now_ms);
                }
                self.discovery_problems = report.problems;
                self.last_rebuild.expire_addresses();
            }
            Input::WitnessReport(id, report) => self.witness_links.set_report(id, report),
            Input::CancelChange(change) => self.engine.cancel_change(&change),
            Input::Refused(refusal) => return Err(refusal.to_stop()),
            Input::Claimed(member) => {
                let node = self.engine.replica().node();
                self.bootstrap.on_claim(node, member)?;
            }
            Input::Export(export) => self.exports.push(export),
            Input::ExportResults(to) => self.backend.export_results(&self.engine, to),
            Input::SnapshotEncoded(encoded) => self.save(*encoded)?,
            Input::Checksum(checksum, time) => {
                self.record_checksum_time(time);
                self.control
                    .consistency_check_mut()
                    .record(&mut self.engine, checksum);
            }
            Input::IdleChecksum(checksum, time) => {
                self.record_checksum_time(time);
                self.control
                    .consistency_check_mut()
                    .record_idle(&self.engine, checksum);
            }
            Input::UnstableChecksums => {
                info!(
                    "equal states have different digests, as when a HashMap is serialized as a Vec, so this node never counts as diverged"
                );
                self.control.consistency_check_mut().set_unstable();
            }
            Input::Resync(from, reply) => self.begin_resync(from, reply, now_ms),
            // The backend looks for its events before each turn.
            Input::WakeBackend => {}
            Input::Failed(stop) => return Err(stop),
            Input::Inquiry(inquiry) => self.on_inquiry(inquiry, now_ms),
            Input::Visit(visit) => visit(VisitContext {
                engine: &mut self.engine,
                now_ms,
                #[cfg(test)]
                busy: self.work.turns,
                disk: &self.disk,
            }),
            Input::ShutDown => self.begin_shutdown(now_ms),
            Input::Abort => return Err(Stop::shut_down()),
        }
        Ok(())
    }

    fn on_frame(&mut self, from: NodeId, bytes: &[u8], now_ms: u64) {
        let backend = &mut *self.backend;
        let is_received = self
            .control
            .on_frame(&mut self.engine, backend, from, bytes, now_ms);
        if is_received {
            let node = self.engine.replica().node();
            self.recording.record(|it| it.record_receive(node, bytes));
        }
    }

    /// The time counts in the metrics, and paces the checksums of an idle node.
    fn record_checksum_time(&mut self, time: Duration) {
        self.work.checksums += time;
        self.divergence.checksum_time = time;
    }

    /// Bootstraps a cluster of these nodes, unless this node already has one.
    fn bootstrap_cluster(&mut self, nodes: Vec<PeerInfo>, now_ms: u64) {
        let voters: Vec<_> = nodes.iter().map(|it| NodeId::new(it.id)).collect();
        if !self.engine.bootstrap(&voters) {
            return;
        }
        info!(?voters, "bootstrapping a cluster");
        // Each node also registers itself. But if a node lost its data before that, nobody would know its original store ID.
        let own = self.engine.replica().node().id().get();
        for peer in nodes.into_iter().filter(|peer| peer.id != own) {
            let add = Change::Add {
                id: peer.id,
                address: peer.address,
                store: peer.store,
            };
            let _ = self.engine.change_members(add, now_ms);
        }
    }
}
