//! [`ControlPlane`]: everything without I/O that a server does around its [`Engine`]. This API is unstable.
//!
//! `raftbare-server` and the simulator both run their engines through it, so the simulator tests the steps that a server
//! takes, in the same order. Firmware and the npm package call the engine directly, and do not contain this module.
//!
//! May import `witness`, `maintenance` and the modules below them.

use raftbare::replica::{Payload, Problem, Trouble};
use raftbare::{Node, NodeId};

use crate::driver::Stop;
use crate::engine::{self, Engine, Output, Packet, Proposal, Rejection};
use crate::maintenance::Maintenance;
use crate::maintenance::consistency_check::ConsistencyCheck;
use crate::maintenance::diagnostics::{Diagnostics, LeaderChange, Times};
use crate::maintenance::witness_policy::WitnessPolicy;
use crate::peer_frame::PeerFrame;
use crate::raw::RawMachine;
use crate::state::replicated::Replicated;

mod commit_notice;
mod fault_tolerance;
mod handover;
mod quorum_probe;
mod refused_leader;
mod stores;
mod term;

pub use crate::maintenance::timing::Timing;
pub use fault_tolerance::{Admission, FaultTolerance, LocalHealth};
pub use handover::Departure;
pub use quorum_probe::{Leadership, QuorumContact, Subscribers};

use commit_notice::CommitNotice;
use fault_tolerance::ToleranceTracker;
use handover::Handover;
use quorum_probe::QuorumProbe;
use refused_leader::RefusedLeader;
use stores::{Durability, Stores};

/// The steps of a server around its engine.
///
/// A runtime repeats this loop:
///
/// 1. Pass frames to [`on_frame`](Self::on_frame), and all other inputs to the engine.
/// 2. Replace the state, if a donor's state has arrived for an adoption or a resync.
/// 3. Call [`turn`](Self::turn).
/// 4. Store the verdicts of the [consistency check](Self::consistency_check), and then start the engine's jobs.
/// 5. Publish the status, with the [`problems`](Self::problems). Only then deliver the responses of the turn, so that a
///    caller finds the effects of its request in the status.
/// 6. Wait for an input, or until the [`deadline`](Self::deadline).
#[derive(Debug)]
pub struct ControlPlane {
    diagnostics: Diagnostics,
    maintenance: Maintenance,
    witness_policy: WitnessPolicy,
    commit_notice: CommitNotice,
    tolerance: ToleranceTracker,
    quorum_probe: QuorumProbe,
    refused_leader: RefusedLeader,
    stores: Stores,
    /// The last index of the log at the start, until this node has applied it.
    replays_to: Option<u64>,
    /// Set from the start of a graceful shutdown on. A shutdown cannot be cancelled. It waits for elections, so
    /// its times are on the slow clock of [`Timing`].
    handover: Option<Handover>,
}

/// The part of a runtime that keeps the state in a database. Other runtimes pass `&mut ()`.
pub trait DatabaseFrames<M, P> {
    /// Returns whether the engine may receive this packet now. The runtime can hold back a snapshot until it has copied the
    /// database, and deliver that packet later.
    fn accepts_packet(&mut self, _engine: &Engine<M, P>, _packet: &[u8]) -> bool {
        true
    }

    /// Handles the body of a [`PeerFrame::TableChecksums`].
    fn on_table_checksums(&mut self, _body: &[u8]) {}
}

impl<M, P> DatabaseFrames<M, P> for () {}

/// What a runtime has observed before a turn.
#[derive(Debug, Clone, Copy)]
pub struct TurnInputs {
    /// The time on the engine's clock. Read it after the last input: [`Leadership::since_ms`] relies on that.
    pub now_ms: u64,
    /// The times that tell a paused process from a busy thread.
    pub times: Times,
    /// Who waits for the results of the quorum probe.
    pub subscribers: Subscribers,
}

/// What has happened in a turn, besides its outputs.
#[derive(Debug)]
pub struct TurnEvents<M> {
    /// A leader change to log: once when it is new, and again if its cause arrives later.
    pub leader_change: Option<LeaderChange>,
    /// Whether this leader has given way, because it has lost its network.
    pub has_given_way: bool,
    /// The target of a leadership transfer that this node has begun, because its peers refuse it.
    pub refused_leader_target: Option<NodeId>,
    /// Whether the engine's turn began with a timeout.
    pub is_timeout: bool,
    /// The state that a rebuild has replaced. Dropping it can be slow.
    pub poisoned_state: Option<Replicated<M>>,
}

/// The admission control of a server. It rejects no command, but can let all of them wait.
struct Intake {
    is_open: bool,
}

impl<M, P> engine::Admission<M, P> for Intake {
    fn judge(&mut self, _: &Proposal<'_, M, P>) -> Result<(), Rejection> {
        Ok(())
    }

    fn is_open(&self) -> bool {
        self.is_open
    }
}

impl ControlPlane {
    /// The node prevents the automatic skip of a poison command.
    pub const SKIP_BLOCKED: Trouble = Trouble::new(
        "cannot rule out that the command which panics was acknowledged, so the cluster does not skip it",
    );
    /// All connectivity checks of this leader have failed in its term.
    pub const CHECK_FAILS: Trouble = Trouble::new(
        "leads although its connectivity check fails, and will not give way if it loses its network. Its cable or its \
         `connectivity_check` is at fault",
    );
    /// The voters that still have a store are not a majority, so the leader admits no command.
    pub const NOT_DURABLE: Trouble =
        Trouble::new("refuses commands, because too many voters have lost their stores");

    /// How often a node checks during a graceful shutdown whether it can stop.
    const SHUTDOWN_POLL_MS: u64 = 20;

    /// Creates the control plane of a node that has just restarted, at time 0 of its clock. `seed` must differ at each start.
    ///
    /// Call this before a bootstrap, so that the history of leader changes shows a single node taking the lead.
    #[must_use]
    pub fn new(
        node: &Node,
        maintenance: Maintenance,
        witness_policy: WitnessPolicy,
        seed: u64,
    ) -> Self {
        Self {
            diagnostics: Diagnostics::new(node, 0),
            replays_to: Some(node.log().last_position().index.get()),
            maintenance,
            witness_policy,
            commit_notice: CommitNotice::default(),
            tolerance: ToleranceTracker::new(seed),
            quorum_probe: QuorumProbe::default(),
            refused_leader: RefusedLeader::default(),
            stores: Stores::default(),
            handover: None,
        }
    }

    /// Passes a frame from a peer to its receiver. Returns whether that was the engine.
    pub fn on_frame<M: RawMachine, P: Payload>(
        &mut self,
        engine: &mut Engine<M, P>,
        database: &mut (impl DatabaseFrames<M, P> + ?Sized),
        from: NodeId,
        bytes: &[u8],
        now_ms: u64,
    ) -> bool {
        // Any frame shows that its sender is alive, even one of an unknown kind.
        self.diagnostics.on_bytes(from);
        self.witness_policy.on_packet(from, now_ms);
        let check = self.maintenance.consistency_check_mut();
        match PeerFrame::decode(bytes) {
            PeerFrame::Health(body) => self.diagnostics.on_report(from, body),
            PeerFrame::FaultTolerance(body) => {
                if let Some(lacks_store) = self.tolerance.on_report(from, body, now_ms) {
                    self.stores.record(from, lacks_store);
                }
            }
            PeerFrame::TableChecksums(body) => database.on_table_checksums(body),
            PeerFrame::Announcement(_) => check.on_packet(engine, from, bytes),
            PeerFrame::Engine(packet) => {
                // The check must learn that a snapshot is arriving, even if the database holds that snapshot back.
                check.on_packet(engine, from, packet);
                if database.accepts_packet(engine, packet) {
                    engine.receive_with(&mut self.intake(engine), from, packet, now_ms);
                    return true;
                }
            }
        }
        false
    }

    /// Call this when more bytes of an incomplete frame have arrived. On a slow link, they stand in for a heartbeat.
    pub fn on_partial_frame<M: RawMachine, P: Payload>(
        &mut self,
        engine: &mut Engine<M, P>,
        from: NodeId,
        now_ms: u64,
    ) {
        self.diagnostics.on_packet(from, &[]);
        self.witness_policy.on_packet(from, now_ms);
        engine.replica_mut().handle_partial_envelope(from);
    }

    /// Runs one turn, and passes its outputs to `emit`. After an error, the node must not continue.
    ///
    /// `local_health` is called only when a report is due, about five times a second.
    pub fn turn<M: RawMachine + Default, P: Payload>(
        &mut self,
        engine: &mut Engine<M, P>,
        inputs: TurnInputs,
        local_health: impl FnOnce() -> LocalHealth,
        mut emit: impl FnMut(Output<'_, P>),
    ) -> Result<TurnEvents<M>, Stop> {
        let now_ms = inputs.now_ms;

        // 1. The diagnostics come first. They must see a halted state or a transfer before maintenance ends either.
        let leader_change = self.diagnostics.step(engine, now_ms, inputs.times);

        // 2. Maintenance proposes entries, starts transfers and queues frames, which should all leave in this turn.
        let poisoned_state = self.maintenance.step(engine, now_ms);

        // 3. The policy limits what the witness may acknowledge, before the engine sends the witness anything.
        let has_given_way = self.witness_policy.step(engine, now_ms);

        // 4. The notice follows the policy, because a leader that has given way sends none.
        self.commit_notice.step(engine.replica_mut(), now_ms);

        // 5. The engine fires its timers, applies commands and emits. The runtime never sees the reads of the probe.
        let is_timeout = engine.is_timer_due(now_ms);
        let mut intake = self.intake(engine);
        let probe = &mut self.quorum_probe;
        engine.outputs_with(&mut intake, now_ms, |output| match output {
            Output::Answer(id, answer) if probe.awaits(id) => probe.on_answer(answer.is_ok()),
            output => emit(output),
        })?;

        // 6. The assessment follows the engine, whose timers can have changed the leader. The status then shows no result
        //    of an earlier term.
        let mut refused_leader_target = None;
        if self.tolerance.is_due(engine.replica(), now_ms) {
            let local = local_health();
            let own = engine.replica().node().id();
            self.stores.record(own, local.lacks_store);
            let is_refused = local.admission != Admission::Accepted;
            let report = self
                .tolerance
                .step(engine, local, &self.diagnostics, now_ms);
            for to in engine.replica().servers() {
                emit(Output::Send(to, Packet::Frame(report.clone())));
            }
            refused_leader_target = self.step_refused_leader(engine, is_refused, now_ms);
        }

        // 7. The probe comes last, so that it confirms only a term that has survived this turn. A new read makes the next
        //    turn due at once.
        self.quorum_probe.step(engine, inputs.subscribers, now_ms);

        Ok(TurnEvents {
            leader_change,
            has_given_way,
            refused_leader_target,
            is_timeout,
            poisoned_state,
        })
    }

    /// Decides whether commands may enter the log.
    ///
    /// A node without peers stops at a stored command that it cannot read. If it had logged a command of its own types by then,
    /// the previous binary would stop at that one.
    fn intake<M: RawMachine, P: Payload>(&mut self, engine: &Engine<M, P>) -> Intake {
        self.replays_to.take_if(|last| *last <= engine.applied());
        let is_alone = engine.replica().node().peers().next().is_none();
        let is_durable = self.stores.durability(engine.replica()) == Durability::Durable;
        Intake {
            is_open: is_durable && !(is_alone && self.replays_to.is_some()),
        }
    }

    fn step_refused_leader<M: RawMachine, P: Payload>(
        &mut self,
        engine: &mut Engine<M, P>,
        is_refused: bool,
        now_ms: u64,
    ) -> Option<NodeId> {
        let own = engine.replica().node().id();
        let check = self.maintenance.consistency_check();
        let is_sound = |&node: &NodeId| {
            let trouble = ConsistencyCheck::DIVERGED;
            let diverged = Problem::Troubled { node, trouble };
            check.verdicts(own).all(|problem| problem != diverged)
        };
        let successors = self.tolerance.accepted_servers(own, now_ms);
        let successors = successors.filter(is_sound);
        // The pause between attempts must outlast a transfer.
        let slow_ms = Timing::of(engine).slow_clock(now_ms);
        self.refused_leader
            .step(engine.replica_mut(), is_refused, successors, slow_ms)
    }

    /// Returns when the next turn is due, if no input arrives earlier. That is at most 100 ms after the last turn.
    pub fn deadline<M: RawMachine, P: Payload>(&self, engine: &Engine<M, P>, now_ms: u64) -> u64 {
        let shutdown_ms = match self.handover {
            Some(_) => now_ms.saturating_add(Self::SHUTDOWN_POLL_MS),
            None => u64::MAX,
        };
        engine
            .deadline(now_ms)
            .min(self.diagnostics.deadline())
            .min(self.commit_notice.deadline())
            .min(shutdown_ms)
    }

    /// Returns the problems of the engine and of these steps. Those of the [replica](raftbare::replica::Replica::problems)
    /// are not among them.
    pub fn problems<M: RawMachine, P: Payload>(
        &self,
        engine: &Engine<M, P>,
    ) -> impl Iterator<Item = Problem> {
        let own = engine.replica().node().id();
        let check = self.consistency_check();
        let troubled = |node, trouble| Problem::Troubled { node, trouble };
        let skip_blocker = self.maintenance.poison_recovery().skip_blocker(engine);
        let check_fails = self.witness_policy.ignores_check();
        let is_not_durable = self.stores.durability(engine.replica()) == Durability::Lost;
        engine
            .problems()
            .chain(check.problems())
            .chain(skip_blocker.map(|node| troubled(node, Self::SKIP_BLOCKED)))
            .chain(check.verdicts(own))
            .chain(self.diagnostics.problems())
            .chain(engine.rollback_problems())
            .chain(check_fails.then(|| troubled(own, Self::CHECK_FAILS)))
            .chain(is_not_durable.then(|| troubled(own, Self::NOT_DURABLE)))
    }

    /// Begins a graceful shutdown, unless one is in progress.
    pub fn begin_shutdown<M: RawMachine, P: Payload>(
        &mut self,
        engine: &Engine<M, P>,
        now_ms: u64,
    ) {
        self.diagnostics.on_shutdown();
        if self.handover.is_none() {
            let has_successor = self.fault_tolerance().survives_any_loss();
            let slow_ms = Timing::of(engine).slow_clock(now_ms);
            self.handover = Some(Handover::begin(engine.replica(), has_successor, slow_ms));
        }
    }

    /// Returns whether a graceful shutdown has begun.
    #[must_use]
    pub fn is_shutting_down(&self) -> bool {
        self.handover.is_some()
    }

    /// Advances a graceful shutdown. Returns how the node leaves, if it can stop now. Call this before each turn.
    pub fn poll_shutdown<M: RawMachine, P: Payload>(
        &mut self,
        engine: &mut Engine<M, P>,
        now_ms: u64,
    ) -> Option<Departure> {
        let handover = self.handover.as_mut()?;
        let slow_ms = Timing::of(engine).slow_clock(now_ms);
        let is_refused = |id| self.tolerance.is_refused(id);
        handover.poll(engine.replica_mut(), &is_refused, slow_ms)
    }

    /// Returns whether the cluster would survive the next failure.
    #[must_use]
    pub fn fault_tolerance(&self) -> &FaultTolerance {
        self.tolerance.tolerance()
    }

    /// Returns whether this node has lacked a committed entry for over a second, according to the leader.
    #[must_use]
    pub fn is_lagging(&self) -> bool {
        self.tolerance.is_lagging()
    }

    /// Returns the results of the quorum probe.
    #[must_use]
    pub fn quorum_contact(&self) -> QuorumContact {
        self.quorum_probe.contact()
    }

    /// Returns the diagnostics, for the history of leader changes.
    #[must_use]
    pub fn diagnostics(&self) -> &Diagnostics {
        &self.diagnostics
    }

    /// Returns the consistency check, for its verdicts.
    #[must_use]
    pub fn consistency_check(&self) -> &ConsistencyCheck {
        self.maintenance.consistency_check()
    }

    /// Returns the consistency check, to record checksums and to resync.
    pub fn consistency_check_mut(&mut self) -> &mut ConsistencyCheck {
        self.maintenance.consistency_check_mut()
    }

    /// Returns the maintenance steps, to change their limits.
    pub fn maintenance_mut(&mut self) -> &mut Maintenance {
        &mut self.maintenance
    }

    /// Returns the witness policy, which asks the runtime for connectivity checks.
    pub fn witness_policy_mut(&mut self) -> &mut WitnessPolicy {
        &mut self.witness_policy
    }
}
