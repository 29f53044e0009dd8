//! [`Pairs`]: the replicated state machine, with its commands and queries.
//!
//! Imports nothing from this crate.

use std::collections::BTreeMap;
use std::ops::Bound;

use raftbare_server::{Context, Queries, StateMachine};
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

/// The result of a command. Stored sessions have these variants by position, so those of old releases keep their places.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// Only in [old logs](crate::v1): a session was opened, with this session ID.
    Opened(u64),
    /// The write was applied.
    Done,
    /// The compare-and-swap failed. Holds the current value.
    NotAsExpected(Option<String>),
    /// Only in old logs: the session has a write with a higher sequence number.
    Overtaken,
    /// Only in old logs: the session does not exist.
    NoSession,
}

/// A question about the pairs. It does not enter the log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Query {
    /// Asks for the value of this key.
    Get(String),
    /// Asks for the keys that begin with this prefix.
    List(String),
}

/// The result of a query.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Found {
    Value(Option<String>),
    /// In ascending order.
    Keys(Vec<String>),
}

impl StateMachine for Pairs {
    /// `None` changes nothing. Stored logs have it, and JSON shows no `Option`.
    type Command = Option<Write>;
    type Answer = Outcome;
    const SERVICE_NAME: &str = "raftbare-kv";
    /// Version 0 keeps 20,000 sessions, however young. From version 1 on, sessions expire as in any service.
    const VERSION: u32 = 1;

    fn apply(&mut self, write: Option<Write>, _: &Context) -> Outcome {
        write.map_or(Outcome::Done, |write| self.write(write))
    }
}

impl Queries for Pairs {
    type Query = Query;
    type Found = Found;

    fn find(&self, query: Query) -> Found {
        match query {
            Query::Get(key) => Found::Value(self.0.get(&key).cloned()),
            Query::List(prefix) => {
                let later = (Bound::Included(prefix.as_str()), Bound::Unbounded);
                let keys = self.0.range::<str, _>(later).map(|(key, _)| key);
                Found::Keys(
                    keys.take_while(|key| key.starts_with(&prefix))
                        .cloned()
                        .collect(),
                )
            }
        }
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
