//! [`LoggedMaintenance`]: runs the engine's maintenance steps between turns, and logs poison commands.

use raftbare::replica::Problem;
use raftbare_service::StateMachine;
use raftbare_service::engine::{ConsistencyCheck, Engine, Maintenance, PoisonRecovery, Stall};
use tracing::error;

use crate::cluster::problem_table::MAY_BE_ACKNOWLEDGED;
use crate::machine_type::describe_command;
use crate::storage::log::Payload;
use crate::util::tasks::discard;

/// [`Maintenance`] with logging. New steps belong there, so that the simulator runs them too.
pub(crate) struct LoggedMaintenance {
    pub(super) steps: Maintenance,
    /// The halted apply that was logged last, so that each is logged once.
    logged_stall: Option<Stall>,
}

impl LoggedMaintenance {
    pub(crate) fn new(poison_recovery: PoisonRecovery) -> Self {
        Self {
            steps: Maintenance::new(poison_recovery),
            logged_stall: None,
        }
    }

    pub(super) fn check(&mut self) -> &mut ConsistencyCheck {
        self.steps.consistency_check_mut()
    }

    /// Call this before each turn.
    pub(crate) fn step<M: StateMachine + Send>(
        &mut self,
        engine: &mut Engine<M, Payload>,
        now_ms: u64,
    ) {
        self.log_poison_command(engine);
        discard(self.steps.step(engine, now_ms));
    }

    pub(crate) fn problems<M: StateMachine>(
        &self,
        engine: &Engine<M, Payload>,
    ) -> impl Iterator<Item = Problem> {
        let trouble = MAY_BE_ACKNOWLEDGED;
        let skip_blocker = self.steps.poison_recovery().skip_blocker(engine);
        let doubt = skip_blocker.map(|node| Problem::Troubled { node, trouble });
        self.steps.consistency_check().problems().chain(doubt)
    }

    /// Logs the command at which apply has halted, once for each halt.
    fn log_poison_command<M: StateMachine>(&mut self, engine: &Engine<M, Payload>) {
        if std::mem::replace(&mut self.logged_stall, engine.stall()) != self.logged_stall
            && let Some((Stall { index, .. }, (session, bytes))) =
                self.logged_stall.zip(engine.stalled_command())
        {
            let command = describe_command::<M>(bytes);
            error!(index, session, %command, "cannot apply a command");
        }
    }
}
