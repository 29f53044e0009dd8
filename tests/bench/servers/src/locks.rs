//! [`Locks`]: the state machine of the example `locks`, for its clients.

use std::collections::BTreeMap;

use raftbare_server::{Context, StateMachine};
use serde::{Deserialize, Serialize};

pub(crate) const ADDRESSES: [&str; 3] = ["127.0.0.1:7101", "127.0.0.1:7102", "127.0.0.1:7103"];

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Locks(pub(crate) BTreeMap<String, String>);

impl StateMachine for Locks {
    type Command = (String, String);
    type Answer = bool;
    const SERVICE_NAME: &str = "locks";

    fn apply(&mut self, (lock, owner): (String, String), _: &Context) -> bool {
        *self.0.entry(lock).or_insert_with(|| owner.clone()) == owner
    }
}
