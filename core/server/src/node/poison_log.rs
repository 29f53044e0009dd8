//! [`PoisonLog`]: logs the command at which apply has halted.

use raftbare_service::StateMachine;
use raftbare_service::engine::{Engine, Stall};
use tracing::{debug, error};

use crate::machine_type::{describe_command, variant_of_command};
use crate::storage::log::Payload;

#[derive(Default)]
pub(super) struct PoisonLog {
    /// The halt at the last step, so that each halt is logged once.
    last_stall: Option<Stall>,
}

impl PoisonLog {
    /// Call this before each turn, in which the recovery can already end the halt.
    pub(super) fn step<M: StateMachine>(&mut self, engine: &Engine<M, Payload>) {
        if self.last_stall == engine.stall() {
            return;
        }
        self.last_stall = engine.stall();
        if let Some(Stall { index, .. }) = self.last_stall
            && let Some((session, bytes)) = engine.stalled_command()
        {
            let variant = variant_of_command::<M>(bytes);
            error!(index, session, variant, "cannot apply a command");
            // The content can be a secret, such as a password.
            debug!(index, command = %describe_command::<M>(bytes), "the content of that command");
        }
    }
}
