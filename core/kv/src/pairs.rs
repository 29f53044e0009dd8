//! [`Pairs`]: the replicated state machine.
//!
//! Imports nothing from this crate.

use std::collections::BTreeMap;

use raftbare_server::{Context, StateMachine};
use serde::{Deserialize, Serialize};

/// The keys and their values.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pairs(pub BTreeMap<String, String>);

/// A command that modifies one key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Write {
    Put {
        key: String,
        value: String,
    },
    Delete {
        key: String,
    },
    /// Compare-and-swap: sets the value if the current value equals `expected`. `None` expects the key to be absent.
    Cas {
        key: String,
        expected: Option<String>,
        value: String,
    },
}

/// The result of a command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// A session was opened, with this session ID.
    Opened(u64),
    /// The write was applied.
    Done,
    /// The compare-and-swap failed. Holds the current value.
    NotAsExpected(Option<String>),
    /// The session has a write with a higher sequence number, so the client no longer waits for this write. It was not
    /// applied now.
    Overtaken,
    /// The session does not exist, or has expired. An earlier attempt of the write may or may not have been applied.
    NoSession,
}

impl StateMachine for Pairs {
    /// `None` is a no-op that opens a client's session.
    type Command = Option<Write>;
    type Answer = Outcome;
    const SERVICE_NAME: &str = "raftbare-kv";

    fn apply(&mut self, write: Option<Write>, _: &Context) -> Outcome {
        write.map_or(Outcome::Done, |write| self.write(write))
    }
}

impl Pairs {
    pub(crate) fn write(&mut self, write: Write) -> Outcome {
        match write {
            Write::Put { key, value } => drop(self.0.insert(key, value)),
            Write::Delete { key } => drop(self.0.remove(&key)),
            Write::Cas {
                key,
                expected,
                value,
            } => {
                let present = self.0.get(&key);
                if present != expected.as_ref() {
                    return Outcome::NotAsExpected(present.cloned());
                }
                self.0.insert(key, value);
            }
        }
        Outcome::Done
    }
}
