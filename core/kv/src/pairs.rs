//! [`Pairs`]: the state machine.

use std::collections::BTreeMap;

use raftbare_server::{Context, StateMachine};
use serde::{Deserialize, Serialize};

/// The keys and their values.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pairs(pub BTreeMap<String, String>);

/// A change of the pairs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Write {
    Put {
        key: String,
        value: String,
    },
    Delete {
        key: String,
    },
    /// Sets the value if the present one is as expected. `None`: if the key does not exist.
    Cas {
        key: String,
        expected: Option<String>,
        value: String,
    },
}

/// The result of a command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    Opened(u64),
    Done,
    /// The value was another one, this.
    NotAsExpected(Option<String>),
    /// The client has written something newer since, so it does not wait for this write. It is not done.
    Overtaken,
    /// The session does not exist, or has expired. Nobody knows whether the write was done before.
    NoSession,
}

impl StateMachine for Pairs {
    /// `None` changes nothing. It opens the session of a client.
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
