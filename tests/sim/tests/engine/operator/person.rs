//! How the operator gets advice, and decides its conditions.
//!
//! The operator knows only what a person on the spot knows: whether a process runs, whether a volume still exists, which
//! cluster is wanted, and what the developers say about a command or a state.

use raftbare::LogPosition;
use raftbare_server::doctor::{Condition, Diagnosis, Health, Step};
use raftbare_server::remedy::Action;

use super::actions::{Order, Outcome};
use super::ledger::{FATAL, is_damaged};
use super::world::{BOARD, World, machine_at};

impl World {
    /// Visits the next machine, and does what it says. Returns whether there was any advice.
    pub(super) fn follow_advice(&mut self) -> bool {
        if !self.servers().any(|it| {
            self.is_up(it) && self.is_wanted(it) && !self.links(it).membership.members().is_empty()
        }) {
            // This is what the doctor says when it cannot connect.
            self.tell("no member is running");
            for machine in self.servers_where(|it| !self.is_up(it)) {
                self.act(Order::new(Action::Start, machine));
            }
        }
        let speaking = self.servers_where(|it| {
            self.is_up(it) || self.setup.reads_status && self.machines[it].stop.is_some()
        });
        self.visits += 1;
        let Some(&machine) = speaking.get(self.visits % speaking.len().max(1)) else {
            return true;
        };
        if !self.is_up(machine) {
            self.follow_stop(machine);
            return true;
        }
        match self.setup.reads_status {
            true => self.follow_status(machine),
            false => self.follow_doctor(machine),
        }
    }

    /// Follows the remedies of a single node. If one is impossible or changes nothing, the manual says to run the doctor.
    fn follow_status(&mut self, at: usize) -> bool {
        self.tell(format_args!("the status of m{at}: {}", self.summary(at)));
        let (findings, mut needs_doctor) = (self.findings(at), false);
        for remedy in findings.iter().map(|it| it.remedy) {
            self.maybe_inject_fault();
            let machine = remedy.node.map_or(Some(at), |id| self.machine_of(id));
            let order = Order {
                node: remedy.node,
                machine,
                ..Order::new(remedy.action, at)
            };
            needs_doctor |= self.act(order) != Outcome::Done || remedy.action == Action::RunDoctor;
        }
        // Before leaving, the operator runs the doctor in any case.
        let has_persisted = self.is_up(at) && self.findings(at) == findings;
        !(needs_doctor || has_persisted) || self.follow_doctor(at)
    }

    fn follow_doctor(&mut self, at: usize) -> bool {
        let Some(diagnosis) = self.doctor(at) else {
            return true;
        };
        let wanted = self.wanted;
        let steps = diagnosis
            .steps
            .iter()
            .filter(|it| self.holds(it, Outcome::Done, &diagnosis));
        for step in Vec::from_iter(steps) {
            self.maybe_inject_fault();
            // Whoever has just restored or recovered a cluster does not go on with older advice.
            if self.wanted != wanted {
                break;
            }

            let order = self.order(step, at);
            let outcome = self.act(order);
            if order.action == Action::RunDoctor && order.run_at != at {
                return self.follow_doctor(order.run_at) || diagnosis.health != Health::Healthy;
            }
            if let Some(other) = step
                .alternatives
                .iter()
                .find(|it| self.holds(it, outcome, &diagnosis))
            {
                self.act(self.order(other, at));
            }
        }
        diagnosis.health != Health::Healthy
    }

    fn target(&self, step: &Step) -> Option<usize> {
        machine_at(&step.address).or_else(|| self.machine_of(step.remedy.node?))
    }

    fn order(&self, step: &Step, at: usize) -> Order {
        Order {
            action: step.remedy.action,
            node: step.remedy.node,
            machine: self.target(step),
            run_at: step.run_at.as_deref().and_then(machine_at).unwrap_or(at),
            without_witness: step.without_witness,
        }
    }

    /// Returns whether the condition of a step holds. `outcome` is that of the step whose alternative it is.
    fn holds(&self, step: &Step, outcome: Outcome, diagnosis: &Diagnosis) -> bool {
        let Some(condition) = step.only_if else {
            return true;
        };
        let machine = self.target(step).filter(|it| *it != BOARD);
        let engine = machine.and_then(|it| self.engine(it));
        match condition {
            Condition::Running | Condition::Persists => outcome == Outcome::NoChange,
            Condition::Overdue => true,
            Condition::Lost => outcome == Outcome::Impossible,
            Condition::MajorityLost => {
                let missing = diagnosis
                    .steps
                    .iter()
                    .filter(|it| matches!(it.remedy.action, Action::Start | Action::MountVolume));
                machine.is_some_and(|it| self.is_wanted(it))
                    && missing
                        .filter_map(|it| it.remedy.node)
                        .all(|id| self.is_lost(id))
            }
            Condition::AllLost => self
                .servers()
                .filter_map(|it| self.wanted_disk(it))
                .all(|it| {
                    is_damaged(&it.snapshot) || it.stored().last_position() == LogPosition::ZERO
                }),
            // No fault starts a node twice.
            Condition::KnowsOlderCopy | Condition::NewCluster => false,
            // The operator on real nodes covers this.
            Condition::OnlyRemoved => false,
            // Simulated nodes have no database.
            Condition::NoneIntact => false,
            // Simulated nodes have no peer list.
            Condition::Decommissioned | Condition::Needed | Condition::Refused => false,
            Condition::HasPanicked => machine
                .and_then(|it| self.cluster.running(self.id(it)))
                .is_some_and(|it| it.panic.is_some()),
            Condition::NoCorrectBinary => engine
                .and_then(|it| it.stalled_command())
                .is_some_and(|it| it.1[0] == FATAL),
            Condition::VolumeMissing => {
                machine.is_some_and(|it| self.machines[it].unmounted.is_some())
            }
            Condition::Retired => self.histories[self.wanted].origin != 0,
            Condition::WrongState => engine.is_some_and(|it| it.machine().is_odd),
            Condition::RightState => engine.is_some_and(|it| !it.machine().is_odd),
            Condition::Unwanted { cluster } => !diagnosis.clusters[cluster]
                .iter()
                .filter_map(|it| machine_at(it))
                .any(|it| self.is_wanted(it)),
        }
    }

    fn is_lost(&self, id: u64) -> bool {
        match self.machine_of(id) {
            Some(BOARD) => self.is_board_lost,
            machine => machine.and_then(|it| self.wanted_disk(it)).is_none(),
        }
    }
}
