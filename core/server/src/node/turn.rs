//! One turn of a node: the [`ControlPlane`](raftbare_service::control_plane::ControlPlane)'s turn, and the I/O around it.

use raftbare::NodeId;
use raftbare_service::StateMachine;
use raftbare_service::control_plane::{LocalHealth, TurnInputs};
use raftbare_service::engine::{Error, Output, RequestId};
use tracing::{info, warn};

use super::Node;
use crate::Stop;
use crate::cluster::problems;
use crate::net::frames::Frame;
use crate::telemetry::recorder::EventKind;
use crate::util::tasks::discard;

/// The engine's answers to calls, in one turn.
type Answers = Vec<(RequestId, Result<Vec<u8>, Error>)>;

impl<M: StateMachine + Send> Node<M> {
    /// Fires timers, sends messages, starts I/O jobs and completes calls.
    ///
    /// A step that needs no I/O belongs in the control plane, where the simulator runs it too.
    pub(super) fn turn(&mut self, now_ms: u64) -> Result<(), Stop> {
        // The results of other threads come first, so that this turn acts on them. They can replace the state.
        let check = self.control.consistency_check_mut();
        self.backend.before_turn(&mut self.engine, check, now_ms)?;
        self.step_resync(now_ms);
        self.connectivity
            .collect(self.control.witness_policy_mut(), now_ms);
        self.poison_log.step(&self.engine);

        let answers = self.run_control_plane(now_ms)?;

        // The disk thread works in order, so the marker of a copied state is durable before the batch that installs the copy.
        self.mark_copy();
        self.start_jobs();
        self.start_exports();
        self.start_connectivity_check(now_ms);
        self.backend.after_turn(&self.engine, now_ms)?;
        self.step_consistency_check(now_ms);

        // The status precedes all results, so that a caller who gets a result finds its effects in the status.
        self.publish(now_ms);
        self.finish_resync();
        self.backend.resume_reads(&self.engine);
        self.quorum
            .publish(self.control.quorum_contact(), self.started);
        self.complete_calls(answers, now_ms);
        Ok(())
    }

    /// Runs the turn of the control plane, sends its frames, and logs its events.
    fn run_control_plane(&mut self, now_ms: u64) -> Result<Answers, Stop> {
        let inputs = TurnInputs {
            now_ms,
            times: self.gauges.read(now_ms, &self.watchdog),
            subscribers: self.quorum.subscribers(),
        };
        let own_id = self.engine.replica().node().id();
        let local_health = || {
            // One borrow: a second would wait behind the watchdog's write, which waits for the first.
            let status = self.status.borrow();
            LocalHealth {
                can_serve: problems::exclusion(&status).is_none(),
                admission: problems::admission(&status),
                lacks_store: self.store_watch.problem(own_id).is_some(),
                witnesses: self.witness_links.answering().collect(),
            }
        };
        let send = |to: NodeId, frame: Frame| {
            if !self.witness_links.send(to.get(), frame.content()) {
                self.network.links.send(to.get(), frame);
            }
        };
        let mut answers = Answers::new();
        let mut unrecorded = Vec::new();
        let emit = |output: Output<'_, _>| match output {
            Output::Send(to, packet) => {
                let frame = Frame::new(|bytes| {
                    packet.encode(bytes).expect("a Vec has room");
                });
                // A frame waits until it is recorded, so that no recording shows it arriving before it was sent.
                if self.recording.recorders.is_empty() {
                    send(to, frame);
                } else {
                    unrecorded.push((to, frame));
                }
            }
            Output::Answer(id, answer) => answers.push((id, answer)),
        };
        let turn = self
            .control
            .turn(&mut self.engine, inputs, local_health, emit);
        let events = turn.map_err(Stop::of_engine)?;

        discard(events.poisoned_state);
        if events.has_given_way {
            warn!(
                "this leader has lost the other server and its own network, so it gives way: check its cable"
            );
        }
        if let Some(to) = events.refused_leader_target {
            warn!(%to, "this leader hands over, because its peers cannot open new connections with it");
        }
        let node = self.engine.replica().node();
        self.recording
            .record(|it| it.record_turn(node, events.is_timeout, &unrecorded));
        if let Some(change) = events.leader_change {
            let sentence = change.to_string();
            info!("{sentence}");
            self.recording
                .record(|it| it.record(node, EventKind::Note, Some(&sentence)));
        }
        if !self.recording.is_partitioned() {
            for (to, frame) in unrecorded {
                send(to, frame);
            }
        }
        Ok(answers)
    }

    fn start_connectivity_check(&mut self, now_ms: u64) {
        if self.control.witness_policy_mut().wants_check() {
            let mut servers = self.engine.replica().servers();
            let peer = servers.find_map(|id| self.network.links.address(id.get()));
            self.connectivity.begin(peer, now_ms);
        }
    }
}
