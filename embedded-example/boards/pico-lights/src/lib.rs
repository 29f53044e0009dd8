//! The state machine of `lights`, with the encoding of the presses that this firmware has stored since its first release.
#![no_std]

use raftbare_embedded::{Context, StateMachine};
use serde::{Deserialize, Serialize};

/// Whether the lights are on.
#[derive(Default, Clone, Serialize, Deserialize)]
pub struct Lights(pub bool);

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(from = "Press", into = "Press")]
pub enum Command {
    Toggle,
}

/// A stored command. It has no bytes, so no enum can read it.
#[derive(Serialize, Deserialize)]
struct Press;

impl From<Press> for Command {
    fn from(Press: Press) -> Self {
        Self::Toggle
    }
}

impl From<Command> for Press {
    fn from(Command::Toggle: Command) -> Self {
        Self
    }
}

impl StateMachine for Lights {
    type Command = Command;
    type Answer = ();

    fn apply(&mut self, Command::Toggle: Command, _context: &Context) {
        self.0 = !self.0;
    }
}
