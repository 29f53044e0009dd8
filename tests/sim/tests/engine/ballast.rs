//! [`Ballast`]: the state machine of the tests that only need a load.

use raftbare_service::{Context, StateMachine};
use serde::{Deserialize, Serialize};

/// A state whose snapshot has several chunks.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Ballast(String);

impl StateMachine for Ballast {
    type Command = ();
    type Answer = ();

    fn apply(&mut self, (): (), _: &Context) {
        if self.0.is_empty() {
            self.0 = "x".repeat(2_000);
        }
    }
}
