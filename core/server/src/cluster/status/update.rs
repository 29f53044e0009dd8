//! Refreshes a [`Status`] from the node's engine. Each function returns whether subscribers must be notified.

use raftbare::NodeId;
use raftbare::replica::{Payload, Problem, Replica};
use raftbare_service::StateMachine;
use raftbare_service::control_plane::ControlPlane;
use raftbare_service::engine::Engine;

use super::problem_kind::kind_of;
use super::{Member, Status};
use crate::cluster::problem_table::Kind;
use crate::cluster::witness_links::WitnessLinks;
use crate::net::links::Links;

/// The parts of a node, besides its engine, that its status describes.
pub(crate) struct Sources<'a> {
    pub(crate) control: &'a ControlPlane,
    pub(crate) links: &'a Links,
    pub(crate) witness_links: &'a WitnessLinks,
    /// Whether an address can have changed since the last update.
    pub(crate) has_new_addresses: bool,
}

impl Status {
    /// Returns whether the status has the engine's role, term, leader, versions and skipped commands.
    pub(crate) fn matches<M: StateMachine, P: Payload>(&self, engine: &Engine<M, P>) -> bool {
        let node = engine.replica().node();
        self.role == node.role()
            && self.term == node.current_term().get()
            && self.leader == node.leader_id().map(NodeId::get)
            && self.version >= engine.replicated().version()
            && self.is_upgrade_held == engine.is_upgrade_held()
            && self.has_skipped_commands_of(engine)
    }

    /// A state that is being rebuilt has not reached all its skips yet, so the status keeps its list.
    fn has_skipped_commands_of<M: StateMachine, P: Payload>(&self, engine: &Engine<M, P>) -> bool {
        let published = self.skipped_commands.iter().copied();
        engine.is_rebuilding() || engine.replicated().skipped().eq(published)
    }

    /// Refreshes what each write changes: the applied index, the last entry and the lags.
    pub(crate) fn update_indexes<M: StateMachine, P: Payload>(
        &mut self,
        engine: &Engine<M, P>,
    ) -> bool {
        let last = engine.replica().node().log().last_position();
        self.last_entry = (last.term.get(), last.index.get());
        // The applied index goes back while the state is rebuilt, but the published index must not.
        let applied = engine.applied().max(self.applied);
        let mut has_changed = set(&mut self.applied, applied);
        for member in &mut self.members {
            has_changed |= set(
                &mut member.lag,
                lag(engine.replica(), NodeId::new(member.id)),
            );
        }
        has_changed
    }

    /// Refreshes everything, and removes what the watchdog has added.
    pub(crate) fn update<M: StateMachine, P: Payload>(
        &mut self,
        engine: &Engine<M, P>,
        sources: &Sources<'_>,
        problems: Vec<Problem>,
    ) -> bool {
        debug_assert!(
            problems.iter().all(|it| kind_of(*it) != Kind::Other),
            "one of these problems needs a row in the table: {problems:?}"
        );
        let node = engine.replica().node();
        let config = node.config();
        let mut has_changed = !self.matches(engine);
        self.id = node.id().get();
        self.role = node.role();
        self.term = node.current_term().get();
        self.leader = node.leader_id().map(NodeId::get);
        // Like the applied index, the version goes back during a rebuild.
        self.version = engine.replicated().version().max(self.version);
        self.binary_version = M::VERSION;
        self.is_upgrade_held = engine.is_upgrade_held();
        if !self.has_skipped_commands_of(engine) {
            self.skipped_commands = engine.replicated().skipped().collect();
        }
        self.has_vote = config.voters.contains(&node.id());
        self.new_voters = config.new_voters.iter().map(|id| id.get()).collect();
        self.long_command = None;

        has_changed |= self.update_members(engine.replica(), sources);
        has_changed |= self.update_indexes(engine);
        has_changed |= self.update_from_control_plane(sources.control);
        has_changed |= set(&mut self.problems, problems);
        has_changed
    }

    /// Refreshes the members, without their lags.
    fn update_members<P: Payload>(&mut self, replica: &Replica<P>, sources: &Sources<'_>) -> bool {
        let config = replica.node().config();
        let listed = self.members.iter().map(|member| NodeId::new(member.id));
        let mut has_changed = sources.has_new_addresses || !config.unique_nodes().eq(listed);
        if has_changed {
            let new_member = |id: NodeId| Member {
                id: id.get(),
                address: match sources.witness_links.get(id.get()) {
                    Some((endpoint, _)) => endpoint.to_string(),
                    None => sources.links.address(id.get()).unwrap_or_default(),
                },
                is_witness: replica.is_witness(id),
                lag: None,
                equal_at: 0,
                is_voter: false,
                writes_left: None,
            };
            self.members = config.unique_nodes().map(new_member).collect();
        }
        for member in &mut self.members {
            let id = NodeId::new(member.id);
            let witness = sources.witness_links.get(member.id);
            let writes_left = witness.and_then(|(_, report)| report.writes_left);
            member.equal_at = sources.control.consistency_check().equal_at(id);
            has_changed |= set(&mut member.is_voter, config.voters.contains(&id));
            has_changed |= set(&mut member.writes_left, writes_left);
        }
        has_changed
    }

    fn update_from_control_plane(&mut self, control: &ControlPlane) -> bool {
        let mut has_changed = set(&mut self.is_lagging, control.is_lagging());
        if self.fault_tolerance != *control.fault_tolerance() {
            self.fault_tolerance = control.fault_tolerance().clone();
            has_changed = true;
        }
        let history = control.diagnostics().history();
        if !history.changes().eq(self.leader_changes.iter().copied()) {
            self.leader_changes = history.changes().collect();
            has_changed = true;
        }
        has_changed
    }
}

/// See [`Member::lag`].
fn lag<P: Payload>(replica: &Replica<P>, id: NodeId) -> Option<u64> {
    let node = replica.node();
    if id == node.id() {
        return node.role().is_leader().then_some(0);
    }
    let stored = node.match_index(id).filter(|_| !replica.is_witness(id))?;
    Some(
        node.log()
            .last_position()
            .index
            .get()
            .saturating_sub(stored.get()),
    )
}

/// Sets a field. Returns whether it had another value.
fn set<T: PartialEq>(field: &mut T, value: T) -> bool {
    let has_changed = *field != value;
    *field = value;
    has_changed
}
