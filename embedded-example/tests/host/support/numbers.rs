//! A state machine for tests: a list, which shows what was lost or repeated.

use raftbare_embedded::{Context, StateMachine};
use serde::{Deserialize, Serialize};

/// All numbers in the order in which they came.
#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Numbers(pub(crate) Vec<u32>);

impl StateMachine for Numbers {
    type Command = u32;
    type Answer = usize;

    fn apply(&mut self, number: u32, _context: &Context) -> usize {
        self.0.push(number);
        self.0.len()
    }
}
