//! [`Upkeep`]: runs the engine's maintenance steps between turns, and logs poison commands.

use std::ops::{Deref, DerefMut};

use raftbare::replica::{Problem, Trouble};
use raftbare_service::StateMachine;
use raftbare_service::engine::{Engine, Healing, Maintenance, Stall, describe, read_command};
use tracing::error;

use crate::storage::log::Payload;
use crate::util::tasks::discard;

const MAY_BE_ACKNOWLEDGED: Trouble = Trouble::new(
    "cannot rule out that the command which panics was acknowledged, so the cluster does not skip it: install the earlier \
     binary, or a corrected one",
);

/// [`Maintenance`] with logging. New steps belong there, so that the simulator runs them too.
pub(crate) struct Upkeep {
    maintenance: Maintenance,
    /// The halted apply that was logged last, so that each is logged once.
    named: Option<Stall>,
}

impl Upkeep {
    pub(crate) fn new(healing: Healing) -> Self {
        Self {
            maintenance: Maintenance::new(healing),
            named: None,
        }
    }

    /// Call this before each turn.
    pub(crate) fn step<M: StateMachine + Send>(
        &mut self,
        engine: &mut Engine<M, Payload>,
        now_ms: u64,
    ) {
        self.name_command(engine);
        discard(self.maintenance.step(engine, now_ms));
    }

    pub(crate) fn problems<M: StateMachine>(
        &self,
        engine: &Engine<M, Payload>,
    ) -> impl Iterator<Item = Problem> {
        let trouble = MAY_BE_ACKNOWLEDGED;
        let doubter = self.healing.doubter(engine);
        let doubt = doubter.map(|node| Problem::Troubled { node, trouble });
        self.comparing.problems().chain(doubt)
    }

    /// Logs the command at which apply has halted, if that is news.
    fn name_command<M: StateMachine>(&mut self, engine: &Engine<M, Payload>) {
        if std::mem::replace(&mut self.named, engine.stall()) != self.named
            && let Some((Stall { index, .. }, (session, bytes))) =
                self.named.zip(engine.stalled_command())
        {
            let command =
                read_command::<M>(bytes).map_or_else(|_| describe(&bytes), |it| describe(&it));
            error!(index, session, %command, "cannot apply a command");
        }
    }
}

impl Deref for Upkeep {
    type Target = Maintenance;

    fn deref(&self) -> &Maintenance {
        &self.maintenance
    }
}

impl DerefMut for Upkeep {
    fn deref_mut(&mut self) -> &mut Maintenance {
        &mut self.maintenance
    }
}
